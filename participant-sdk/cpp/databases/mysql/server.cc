#include "participant-sdk/cpp/databases/mysql/server.h"

#include <cstdint>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/mysql/xa_branch.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {
namespace {

// Calls `use` with a session like those of the application's work, even if the server is read-only.
void with_trial_session(Server& owner, const std::function<void(Session& conn)>& use) {
  const auto conn = owner.connections().open(sql::Role::work, /*must_be_writable=*/false);
  try {
    // The checks read whole result sets, and may be slow on a server with many tables.
    conn->set_deadline(std::chrono::steady_clock::now() + std::chrono::minutes(1));
    conn->run("SET autocommit = 1, @vow_limit = @@sql_select_limit, sql_select_limit = 18446744073709551615");
    use(*conn);
    conn->run("SET sql_select_limit = @vow_limit, @vow_limit = NULL");
  } catch (const sql::failure& cause) {
    throw to_error(cause.info(), "checking the configuration");
  }
  conn->release_to_pool();
}

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options opts) {
  auto created = std::make_unique<Server>(std::move(connect), std::move(opts));
  created->connections().require_new_connections();
  with_trial_session(*created, [&](Session& conn) {
    throw_if_unusable(check(conn, created->config()), created->config(), conn.initial_database());
  });

  created->connections().require_one_database();
  created->records()->require_marker_tables();
  created->records()->detect_table();
  return created;
}

Server::Server(sql::connect_function connect, options opts)
    : options_(std::move(opts)), connections_(std::move(connect), options_) {}

std::unique_ptr<branch> Server::begin(const begin_request& request) {
  const std::string start = "XA START " + xa_name(request.id);
  Lease conn = connections_.acquire_for_branch(request);

  try {
    connections_.first_use(conn, [&](Session& session) {
      if (!session.is_mariadb() && !session.detaches_at_prepare()) {
        throw failures::does_not_detach(request.id);
      }
      session.set_deadline(request.deadline);
      if (request.mode == access_mode::read_only) session.run("SET TRANSACTION READ ONLY");
      session.run(start);
    });
  } catch (const sql::failure& cause) {
    throw to_error(cause.info(), "XA START of " + request.id.name(), request.id.xid);
  }

  return std::make_unique<XaBranch>(*this, std::move(conn), request);
}

void Server::recycle(Lease conn) const {
  const bool is_clean = !options_.reset_session || conn->reset();
  if (is_clean) conn.release();
}

void Server::with_session(const std::string& operation, const std::function<void(Session& conn)>& use) {
  try {
    connections_.with_control(use);
  } catch (const sql::failure& cause) {
    throw to_error(cause.info(), operation);
  }
}

std::vector<database::prepared_branch> Server::list_prepared() {
  std::vector<preparation> prepared;
  with_session("XA RECOVER", [&](Session& conn) { prepared = list_prepared_branches(conn); });
  return ages_.observe(prepared, std::chrono::steady_clock::now());
}

bool Server::try_run_exclusive(const std::function<void()>& task) {
  bool has_lock = false;
  with_session("acquiring the recovery lock", [&](Session& conn) {
    // Hash the database name, because MySQL limits lock names to 64 characters.
    const std::string lock = "vow.recovery." + std::to_string(sql::fnv1a(conn.initial_database()));
    has_lock = acquire_lock(conn, lock, std::chrono::seconds(0));
    if (!has_lock) return;

    const ScopeExit unlock([&] { release_lock(conn, lock); });
    task();
  });
  return has_lock;
}

// MariaDB reports lock waits in a cached table that is never refreshed while it is polled every few
// milliseconds. Instead, any long-running statement counts as blocked while the server has at least one row
// lock wait.
std::vector<std::int64_t> Server::blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                   std::chrono::milliseconds min_wait) {
  constexpr const char* on_mariadb =
      "SELECT id FROM information_schema.processlist WHERE id IN ({}) AND command = 'Query' AND "
      "time_ms > {} AND (SELECT variable_value FROM information_schema.global_status WHERE "
      "variable_name = 'Innodb_row_lock_current_waits') > 0";
  constexpr const char* on_mysql =
      "SELECT DISTINCT t.processlist_id FROM performance_schema.data_lock_waits w JOIN "
      "performance_schema.threads t ON t.thread_id = w.requesting_thread_id JOIN "
      "performance_schema.events_statements_current s ON s.thread_id = t.thread_id "
      "WHERE t.processlist_id IN ({}) AND s.timer_wait > {}000000000";

  sql::query_result blocked;
  connections_.with_control([&](Session& conn) {
    const char* const query = conn.is_mariadb() ? on_mariadb : on_mysql;
    blocked = conn.run(fmt::format(fmt::runtime(query), fmt::join(sessions, ","), min_wait.count()));
  });
  return sql::numbers(blocked);
}

void Server::interrupt(std::int64_t session) {
  (void)connections_.run(fmt::format("KILL QUERY {}", session));
}

std::vector<finding> Server::diagnose() {
  std::vector<finding> findings;
  with_trial_session(*this, [&](Session& conn) { findings = mysql::diagnose(conn, options_); });
  return findings;
}

}  // namespace vow::mysql
