#include "participant-sdk/cpp/databases/mysql/binlog_tools.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/session.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {
namespace {

constexpr std::size_t max_listed_names = 4;

// The suffixes _new, _old and _del are omitted. pt-online-schema-change, which is safe, also uses the first two,
// and gh-ost leaves the third behind when it has finished. Views with these names are the guards of `vow doctor`.
constexpr const char* working_tables_query =
    "SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() "
    "AND table_type <> 'VIEW' AND ("
    "table_name LIKE '!_%!_gho' ESCAPE '!' OR table_name LIKE '!_%!_ghc' ESCAPE '!' OR "
    "table_name LIKE '!_%!_chkpnt' ESCAPE '!' OR table_name = '_spirit_checkpoint') LIMIT 1000";

// Both queries return the user and the host of each reader, and whether it is a replica. Tools register as
// replicas too, so SHOW REPLICAS proves nothing. Only a MySQL server names its replication channel.
constexpr const char* threads_query =
    "SELECT processlist_user, processlist_host, processlist_id IN (SELECT processlist_id FROM "
    "performance_schema.session_connect_attrs WHERE attr_name = '_client_replication_channel_name') "
    "FROM performance_schema.threads WHERE processlist_command LIKE 'Binlog Dump%' LIMIT 1000";
constexpr const char* processlist_query =
    "SELECT user, IF(host LIKE '%:%', LEFT(host, CHAR_LENGTH(host) - LOCATE(':', REVERSE(host))), host), 0 "
    "FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%' LIMIT 1000";

struct LogSettings {
  bool has_binary_log = false;
  bool is_mariadb = false;
  bool has_performance_schema = false;
};

LogSettings read_log_settings(const sql::RunFunction& run) {
  const auto row = run("SELECT @@log_bin, VERSION(), @@performance_schema LIMIT 1").rows.at(0);
  return {.has_binary_log = sql::is_true(row.at(0)),
          .is_mariadb = ServerVersion::parse(sql::text(row.at(1))).is_mariadb,
          .has_performance_schema = sql::is_true(row.at(2))};
}

// Returns nothing if the user lacks a privilege for the query.
std::optional<sql::query_result> run_if_permitted(const sql::RunFunction& run, const std::string& query) {
  try {
    return run(query);
  } catch (const sql::failure& cause) {
    if (!is_access_denied(cause.info())) throw;
    return std::nullopt;
  }
}

std::string summarize_names(const std::set<std::string>& names) {
  std::string text;
  std::size_t listed = 0;
  for (const std::string& name : names) {
    if (listed == max_listed_names) return text + " and " + std::to_string(names.size() - listed) + " more";
    text += (listed == 0 ? "" : ", ") + name;
    ++listed;
  }
  return text;
}

// Returns the readers from MySQL's performance schema, or nothing if that is unavailable.
std::optional<sql::query_result> list_reader_threads(const sql::RunFunction& run,
                                                     const LogSettings& settings) {
  if (settings.is_mariadb || !settings.has_performance_schema) return std::nullopt;
  return run_if_permitted(run, threads_query);
}

std::int64_t count_semi_synchronous_replicas(const sql::RunFunction& run) {
  const auto status =
      run("SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_master_clients', "
          "'Rpl_semi_sync_source_clients')");
  return status.rows.empty() ? 0 : sql::number(status.rows.at(0).at(1));
}

std::set<std::string> find_unknown_readers(const sql::RunFunction& run,
                                           const std::vector<std::string>& trusted_users) {
  const LogSettings settings = read_log_settings(run);
  if (!settings.has_binary_log) return {};

  std::optional<sql::query_result> readers = list_reader_threads(run, settings);
  if (!readers) {
    // The process list does not identify replicas, but every reader may be a semi-synchronous one.
    readers = run(processlist_query);
    if (readers->rows.empty()) return {};
    if (std::cmp_equal(readers->rows.size(), count_semi_synchronous_replicas(run))) return {};
  }

  std::set<std::string> unknown;
  for (const auto& row : readers->rows) {
    const std::string user = sql::text(row.at(0));
    const bool is_known = sql::is_true(row.at(2)) || std::ranges::count(trusted_users, user) > 0;
    if (!is_known) unknown.insert(user + "@" + sql::text(row.at(1)));
  }
  return unknown;
}

// The server admits that a table is missing only to a user who would see that table.
bool sees_all_tables(const sql::RunFunction& run) {
  try {
    return run_if_permitted(run, "SHOW CREATE TABLE _vow_missing_table").has_value();
  } catch (const sql::failure& cause) {
    if (cause.info().code != code::no_such_table) throw;
    return true;
  }
}

// Without PROCESS, the process list silently omits other users, whereas this table of InnoDB denies access.
bool sees_all_sessions(const sql::RunFunction& run) {
  return run_if_permitted(run, "SELECT COUNT(*) FROM information_schema.innodb_cmp").has_value();
}

}  // namespace

BinlogTools find_binlog_tools(const sql::RunFunction& run, const std::vector<std::string>& trusted_users) {
  std::set<std::string> tables;
  for (const auto& row : run(working_tables_query).rows) tables.insert(sql::text(row.at(0)));

  return {.working_tables = summarize_names(tables),
          .readers = summarize_names(find_unknown_readers(run, trusted_users))};
}

std::vector<finding> to_findings(const BinlogTools& tools) {
  std::vector<finding> findings;
  if (!tools.working_tables.empty()) {
    findings.push_back(
        {severity::error, codes::gh_ost_or_spirit,
         "the database has working tables of gh-ost or Spirit, whose cut-over can make rolled-back work "
         "permanent: " +
             tools.working_tables,
         "do not cut over: stop the tool, drop its tables, and use ALTER TABLE or pt-online-schema-change; "
         "see docs/operate/runbooks/change-a-schema.md"});
  }

  if (!tools.readers.empty()) {
    findings.push_back(
        {severity::warning, codes::unknown_reader_of_the_binary_log,
         "these readers of the binary log are not known to be replicas, and may apply rolled-back work: " +
             tools.readers,
         "stop each reader; or, if it is a replica or handles XA ROLLBACK, add its user to the URL as "
         "trusted_binlog_readers=USER"});
  }
  return findings;
}

std::vector<finding> check_binlog_privileges(const sql::RunFunction& run) {
  std::vector<finding> findings;
  if (!sees_all_tables(run)) {
    findings.push_back({severity::info, codes::gh_ost_or_spirit,
                        "this user sees only some tables, so gh-ost and Spirit cannot be detected",
                        "GRANT REFERENCES on the whole database TO the user, which reveals no rows"});
  }

  const LogSettings settings = read_log_settings(run);
  if (settings.has_binary_log && !list_reader_threads(run, settings) && !sees_all_sessions(run)) {
    const bool needs_process = settings.is_mariadb || !settings.has_performance_schema;
    findings.push_back(
        {severity::info, codes::unknown_reader_of_the_binary_log,
         "this user does not see other sessions, so readers of the binary log cannot be detected",
         needs_process ? "GRANT PROCESS ON *.* TO the user"
                       : "GRANT SELECT on performance_schema.threads and "
                         "performance_schema.session_connect_attrs TO the user"});
  }
  return findings;
}

}  // namespace vow::mysql
