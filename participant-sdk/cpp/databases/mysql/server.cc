#include "participant-sdk/cpp/databases/mysql/server.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/mysql/phase_two.h"
#include "participant-sdk/cpp/databases/mysql/xa_branch.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/scope_exit.h"

namespace vow::mysql {

std::unique_ptr<database> open(sql::connect_function connect, options opts) {
  auto created = std::make_unique<Server>(std::move(connect), std::move(opts));
  const auto first = created->open_unpooled();
  throw_if_unusable(check(*first, created->config()), created->config(), first->initial_database());
  // Branches on MySQL write to vow_branch; see XaBranch::keep_locks().
  if (first->server().detaches_at_prepare) {
    created->records()->create_table();
    for (const char* use : {"INSERT INTO vow_branch SELECT * FROM vow_branch WHERE 1 = 0",
                            "DELETE FROM vow_branch WHERE 1 = 0"})
      first->run(use);
  } else {
    created->records()->detect_table();
  }
  return created;
}

Server::Server(sql::connect_function connect, options opts)
    : connect_(std::move(connect)),
      options_(std::move(opts)),
      sessions_(
          options_.max_connections, options_.keep_connections, [this] { return open(); },
          [this] {
            return failures::pool_exhausted(options_.max_connections, options_.pool_timeout.count());
          }) {}

// Converts any exception from the application's connect function to vow::error.
std::unique_ptr<sql::connection> Server::call_connect() const {
  try {
    return connect_();
  } catch (const error&) {
    throw;
  } catch (const std::exception& cause) {
    throw to_error({.sqlstate = {}, .message = sdk::without_retry_advice(cause), .connection_lost = true},
                   "connecting");
  }
}

std::unique_ptr<Session> Server::open() {
  auto created = std::make_unique<Session>(call_connect());
  is_mariadb_ = created->server().is_mariadb;
  return created;
}

std::shared_ptr<Session> Server::open_unpooled() {
  auto created = open();
  created->run(setup_sql(*created, Instant::max(), "1", sql::isolation::read_committed));
  return {created.release(), [is_borrowed = !options_.keep_connections](Session* used) {
            const std::unique_ptr<Session> last(used);
            if (is_borrowed && last->reset()) last->release_to_pool();
          }};
}

std::string Server::setup_sql(const Session& conn, Instant deadline, const std::string& condition,
                              sql::isolation level, bool autocommit) const {
  auto wait = options_.lock_timeout;
  if (deadline != Instant::max()) {
    const auto remaining = deadline - std::chrono::steady_clock::now();
    wait = std::min(wait, std::chrono::duration_cast<std::chrono::milliseconds>(remaining));
  }
  const auto seconds = std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(wait).count());
  return fmt::format(
      "SET SESSION autocommit={4:d},{3},"
      "innodb_lock_wait_timeout={0},lock_wait_timeout={0},wait_timeout={1}+9223372036854775807*(NOT({2}))",
      seconds, options_.idle_timeout.count(), condition, conn.isolation_assignment(level), autocommit);
}

void Server::configure(Lease& conn, Instant deadline, sql::isolation level, bool autocommit) const {
  // Not in a compound statement, where MariaDB hides the session's sql_select_limit.
  const auto try_setup = [&] {
    return !conn->try_run(setup_sql(*conn, deadline, conn->unchanged_condition(), level, autocommit));
  };
  for (; conn.is_reused(); conn.replace()) {
    if (try_setup() || (conn->reset() && try_setup())) return;
  }
  conn->run(setup_sql(*conn, deadline, "1", level, autocommit));
}

Server::Lease Server::acquire(Instant deadline, bool autocommit) {
  Lease conn = sessions_.acquire(std::chrono::steady_clock::now() + options_.pool_timeout);
  configure(conn, deadline, sql::isolation::read_committed, autocommit);
  return conn;
}

Server::Lease Server::acquire_with_lock(const std::string& lock, Instant deadline, bool& has_lock,
                                        const preparation* start, const std::stop_token& stop) {
  // Branches leave spare connections for the action callbacks that they may wait for.
  Lease conn =
      sessions_.acquire(std::chrono::steady_clock::now() + options_.pool_timeout, sessions_.reserve(), stop);
  const auto start_sql = [&] { return "XA START " + xa_name(with_server_tag(*start, conn->server())); };
  const std::string condition =
      fmt::format("{} AND COALESCE(GET_LOCK('{}',0),0)=1", conn->unchanged_condition(), lock);
  std::vector statements{setup_sql(*conn, deadline, condition, options_.isolation)};
  if (start != nullptr) statements.push_back(start_sql());
  has_lock = !conn->try_run_all(statements);
  if (has_lock) return conn;
  configure(conn, deadline, options_.isolation);
  has_lock = acquire_lock(*conn, lock, std::chrono::seconds(0));
  if (has_lock && start != nullptr) conn->run(start_sql());
  return conn;
}

// Unless it detaches branches, MySQL lets them use temporary tables, but may not let them drop any.
void Server::recycle(Lease conn) const {
  const bool may_keep_shadows = !conn->server().is_mariadb && !conn->server().detaches_at_prepare;
  if (options_.reset_session || !options_.keep_connections || may_keep_shadows)
    return release_session(std::move(conn));
  conn->connection().end_work();
  conn.release();
}

void release_session(Server::Lease conn) {
  if (conn->reset()) conn.release();
}

// The session holds the branch's lock until the branch finishes or the session ends. It takes the lock before
// listing prepared branches: a branch that is unlisted while no other session holds its lock is not prepared
// and never will be.
std::unique_ptr<branch> Server::begin(const begin_request& request) {
  sql::validate_name(request.id);
  bool has_lock = false;
  Lease conn = acquire_with_lock(lock_name(request.id), request.deadline, has_lock,
                                 request.may_be_repeated ? nullptr : &request.id, request.cancellation);
  std::vector<preparation> prepared;
  if (request.may_be_repeated) prepared = list_prepared_branches(*conn);
  const auto found = std::find_if(prepared.begin(), prepared.end(), [&](const preparation& item) {
    return item.xid == request.id.xid && item.branch == request.id.branch;
  });
  if (found == prepared.end() && has_lock) {
    const preparation id = with_server_tag(request.id, conn->server());
    if (request.may_be_repeated) conn->run("XA START " + xa_name(id));
    return std::make_unique<XaBranch>(*this, std::move(conn), id, request);
  }
  release_session(std::move(conn));
  if (found == prepared.end()) throw failures::duplicate_request(request.id, "active in another session");
  throw already_prepared(
      failures::duplicate_request(request.id, "already prepared as " + found->name()).info(), *found);
}

void Server::commit_prepared(const preparation& id) { finish_by_name(*this, id, XaDecision::commit); }
void Server::rollback_prepared(const preparation& id) { finish_by_name(*this, id, XaDecision::rollback); }

std::vector<database::prepared_branch> Server::list_prepared() {
  const std::vector<preparation> prepared = list_prepared_branches(*open_unpooled());
  return ages_.observe(prepared, std::chrono::steady_clock::now());
}

bool Server::try_run_exclusive(const std::function<void()>& task) {
  const auto conn = open_unpooled();
  // Hash the database name, because MySQL limits lock names to 64 characters.
  const std::string lock = "vow.recovery." + std::to_string(sql::fnv1a(conn->initial_database()));
  if (!acquire_lock(*conn, lock, std::chrono::seconds(0))) return false;
  // Release the lock explicitly: the server takes a while to notice a closed session.
  const sdk::ScopeExit release([&] { release_lock(*conn, lock); });
  task();
  return true;
}

// MariaDB reports lock waits in a cached table that is never refreshed while it is polled every few
// milliseconds. Instead, any long-running statement counts as blocked while the server has at least one row
// lock wait.
std::vector<std::int64_t> Server::blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                   std::chrono::milliseconds min_wait) {
  const char* const query =
      is_mariadb_
          ? "SELECT id FROM information_schema.processlist WHERE id IN ({}) AND command = 'Query' AND "
            "time_ms > {} AND (SELECT variable_value FROM information_schema.global_status WHERE "
            "variable_name = 'Innodb_row_lock_current_waits') > 0"
          : "SELECT DISTINCT t.processlist_id FROM performance_schema.data_lock_waits w JOIN "
            "performance_schema.threads t ON t.thread_id = w.requesting_thread_id JOIN "
            "performance_schema.events_statements_current s ON s.thread_id = t.thread_id "
            "WHERE t.processlist_id IN ({}) AND s.timer_wait > {}000000000";
  return sql::numbers(
      side_connection_.run(fmt::format(fmt::runtime(query), fmt::join(sessions, ","), min_wait.count())));
}

void Server::interrupt(std::int64_t session) {
  (void)side_connection_.run(fmt::format("KILL QUERY {}", session));
}

std::vector<finding> Server::diagnose() { return mysql::diagnose(*open_unpooled(), options_); }

}  // namespace vow::mysql
