#include "cli/recovery/old_sessions.h"

#include <map>
#include <stdexcept>
#include <string_view>
#include <thread>

#include <fmt/format.h>

#include "database-tools/participant_database.h"

namespace vow::cli {
namespace {

// Descriptions of sessions, by a key that identifies the session's current transaction or statement.
using BusySessions = std::map<std::string, std::string>;

// Every role can read pg_locks, in which each running transaction holds its virtual ID. The statement of
// another role is hidden, so any transaction of such a role counts. Background workers have no role.
BusySessions list_postgres_sessions(ParticipantDatabase& database) {
  const sql::query_result found = database.query(R"(
      select a.pid, l.virtualtransaction, a.usename, coalesce(a.state, 'disabled') = 'disabled', left(a.query, 90)
        from pg_catalog.pg_stat_activity a
        join pg_catalog.pg_locks l on l.pid = a.pid and l.virtualxid = l.virtualtransaction
       where a.datname = current_database() and a.pid <> pg_backend_pid() and a.usename is not null
         and (coalesce(a.state, 'disabled') = 'disabled' or a.query ~* 'commit\s+prepared' or a.pid in (
              select pid from pg_catalog.pg_locks
               where relation = to_regclass('vow_branch')::oid and mode = 'RowExclusiveLock')))");

  BusySessions sessions;
  for (const auto& row : found.rows) {
    const std::string pid = sql::text(row.at(0));
    const std::string activity = sql::is_true(row.at(3))
                                     ? "a transaction that this role cannot see without pg_read_all_stats"
                                     : fmt::format("a transaction (`{}`)", sql::text(row.at(4)));
    sessions[pid + " " + sql::text(row.at(1))] = fmt::format(
        "session {0} of {1} is still running {2}, which may commit a branch; wait, or end it with "
        "`select pg_terminate_backend({0})`",
        pid, sql::text(row.at(2)), activity);
  }
  return sessions;
}

std::string describe_mysql_session(std::string_view id, std::string_view activity) {
  return fmt::format(
      "session {0} is still running {1}, which may commit a branch; wait, or end it with `KILL {0}`", id,
      activity);
}

// Returns the text between `prefix` and the next comma, or an empty string.
std::string_view field_after(std::string_view text, std::string_view prefix) {
  const std::size_t at = text.find(prefix);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + prefix.size());
  return text.substr(0, text.find(','));
}

// Reads the monitor's output, because innodb_trx is a cache that stays stale while other sessions poll it.
std::string read_innodb_status(ParticipantDatabase& database) {
  constexpr unsigned missing_privilege = 1227;
  std::string status;
  try {
    status = sql::text(database.query("SHOW ENGINE INNODB STATUS").rows.at(0).at(2));
  } catch (const sql::failure& cause) {
    if (cause.info().code != missing_privilege) throw;
    throw std::runtime_error("this user cannot see other sessions; run `GRANT PROCESS ON *.* TO` the user");
  }

  if (status.find("... truncated...") != std::string::npos) {
    throw std::runtime_error("InnoDB has too many transactions to list them all; reduce the load");
  }
  return status;
}

// Lists the sessions of the whole server, because a session can change its default database.
BusySessions list_mysql_sessions(ParticipantDatabase& database) {
  BusySessions sessions;

  // A transaction that has written and has a session is a local one, or a prepared branch on MariaDB.
  constexpr std::string_view header = "\n---TRANSACTION ";
  const std::string status = read_innodb_status(database);
  for (std::size_t at = status.find(header); at != std::string::npos;) {
    const std::size_t next = status.find(header, at + 1);
    const std::string_view entry = std::string_view(status).substr(at, next - at);
    at = next;

    std::string_view id = field_after(entry, "\nMariaDB thread id ");
    if (id.empty()) id = field_after(entry, "\nMySQL thread id ");
    const bool has_written = entry.find("undo log entries") != std::string_view::npos;
    if (id.empty() || !has_written) continue;

    const bool is_prepared = entry.find("(PREPARED)") != std::string_view::npos;
    sessions[std::string(field_after(entry, header))] =
        describe_mysql_session(id, is_prepared ? "a prepared transaction" : "a transaction");
  }

  // A detached branch has no session even while it commits.
  const sql::query_result committing = database.query(
      "SELECT id, LEFT(info, 120) FROM information_schema.processlist "
      "WHERE id <> CONNECTION_ID() AND info LIKE '%XA COMMIT%'");
  for (const auto& row : committing.rows) {
    const std::string id = sql::text(row.at(0));
    const std::string statement = sql::text(row.at(1));
    sessions[fmt::format("{} {}", id, statement)] =
        describe_mysql_session(id, fmt::format("`{}`", statement));
  }
  return sessions;
}

BusySessions list_busy_sessions(ParticipantDatabase& database) {
  switch (database.kind()) {
    case DatabaseUrl::Kind::postgres:
      return list_postgres_sessions(database);
    case DatabaseUrl::Kind::mysql:
      return list_mysql_sessions(database);
    case DatabaseUrl::Kind::sqlite:
      break;  // a commit ends with its process
  }
  return {};
}

}  // namespace

std::vector<std::string> wait_for_old_sessions(ParticipantDatabase& database,
                                               std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds poll_interval{50};
  const auto deadline = std::chrono::steady_clock::now() + timeout;

  BusySessions remaining = list_busy_sessions(database);
  while (!remaining.empty() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(poll_interval);
    const BusySessions current = list_busy_sessions(database);
    std::erase_if(remaining, [&](const auto& session) { return !current.contains(session.first); });
  }

  std::vector<std::string> descriptions;
  for (auto& [key, description] : remaining) descriptions.push_back(std::move(description));
  return descriptions;
}

}  // namespace vow::cli
