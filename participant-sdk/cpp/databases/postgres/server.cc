#include "participant-sdk/cpp/databases/postgres/server.h"

#include <algorithm>
#include <optional>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/databases/postgres/begin.h"
#include "participant-sdk/cpp/databases/postgres/check.h"
#include "participant-sdk/cpp/databases/postgres/nonce.h"
#include "participant-sdk/cpp/databases/postgres/xa_branch.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/scope_exit.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t recovery_lock = 0x766f772e'72656376;  // "vow.recv"

std::string phase_two_statement(bool is_commit) {
  return is_commit ? "commit prepared" : "rollback prepared";
}

// Handles a prepared transaction that the server did not find. Returns an error unless the branch already has
// the requested outcome. A branch lost in a failover counts as rolled back.
std::optional<error> check_missing_branch(Session& conn, bool is_commit, const preparation& id,
                                          const Identity* origin) {
  const auto status = conn.run("select " + status_sql(id)).rows.at(0)[0];
  const Identity current = conn.current_identity();
  const bool is_origin = origin != nullptr ? *origin == current : was_prepared_at(current, id);
  if (is_origin && status == (is_commit ? "aborted" : "committed"))
    return failures::outcome_mismatch(id, phase_two_statement(is_commit),
                                      is_commit ? "rolled back" : "committed");
  if (!is_commit || (is_origin && status == "committed")) return std::nullopt;
  return failures::branch_missing(
      id, is_origin ? "the server no longer knows its outcome"
                    : "it was not prepared on the current server (" + current.text() + ")");
}

// Waits until synchronous standbys have all earlier commits, by committing a WAL record after them. Returns
// false if the branch is prepared again, because a failover came first.
bool await_standbys(Session& conn, const preparation& id) {
  const std::string query = fmt::format(
      "select case when current_setting('synchronous_standby_names') <> '' then "
      "pg_logical_emit_message(true, 'vow', '') end, "
      "exists (select from pg_catalog.pg_prepared_xacts where gid = '{}')",
      id.name());
  return !sql::is_true(conn.run_replicated(conn.durable_sql() + query).rows.at(0)[1]);
}

// Otherwise recovery would find no branches, and a lost one-phase commit would be looked up in the wrong table.
void throw_if_databases_differ(Server& owner) {
  Server::Lease work = owner.acquire(Server::Purpose::work);
  const Identity expected = work->identity();
  work.release();
  Server::Lease phase_two = owner.acquire();
  const Identity found = phase_two->identity();
  phase_two.release();
  if (found != expected)
    throw failures::misconfigured(
        fmt::format("options::phase_two_connect leads to {} instead of {}", found.text(), expected.text()),
        "connect both functions to the same database");
}

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options opts) {
  throw_if_unusable(check(connect, opts));
  auto created = std::make_unique<Server>(std::move(connect), std::move(opts));
  if (created->config().phase_two_connect) throw_if_databases_differ(*created);
  created->records()->detect_table();
  return created;
}

Server::Server(sql::connect_function connect, options opts)
    : connect_(std::move(connect)),
      options_(std::move(opts)),
      phase_two_connect_(options_.phase_two_connect ? options_.phase_two_connect : connect_),
      sessions_(make_pool(connect_)),
      phase_two_sessions_(make_pool(phase_two_connect_)) {}

sql::Pool<Session> Server::make_pool(const sql::connect_function& connect) const {
  return {options_.max_connections, options_.keep_connections, [this, &connect] { return open(connect); },
          [this] { return failures::pool_exhausted(options_.max_connections); }};
}

std::unique_ptr<Session> Server::open(const sql::connect_function& connect) const {
  try {
    auto created = std::make_unique<Session>(connect(), options_);
    // A session on a standby would survive promotion and tag its branches with the wrong timeline.
    if (created->identity().timeline == 0) throw std::runtime_error("the server is a standby");
    return created;
  } catch (const std::exception& cause) {
    throw failures::connect_failed(trimmed(cause.what()));
  }
}

Server::Lease Server::acquire(Purpose priority, const std::stop_token& stop) {
  const auto until = std::chrono::steady_clock::now() + options_.pool_timeout;
  if (priority == Purpose::phase_two) return acquire(until);
  return sessions_.acquire(until, static_cast<std::size_t>(priority) * sessions_.reserve(), stop);
}

void Server::replace_dead(Lease& conn) {
  drop_idle();
  conn.replace();
}

std::unique_ptr<branch> Server::begin(const begin_request& request) {
  const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(
      request.deadline - std::chrono::steady_clock::now());
  Lease conn = acquire(Purpose::work, request.cancellation);
  const auto txid =
      begin_transaction(*this, conn, request.id,
                        {.lock_timeout = std::min(remaining, options_.lock_timeout),
                         .may_be_repeated = request.may_be_repeated,
                         .takes_txid = !request.name.empty() && predictor_.predicts_write(request.name)});
  return std::make_unique<XaBranch>(*this, request, std::move(conn), txid);
}

void Server::finish(bool is_commit, const preparation& id, const Identity* origin, bool may_have_standby) {
  const auto until = std::chrono::steady_clock::now() + options_.in_doubt_timeout;
  for (;;) {
    std::string problem;
    try {
      Lease conn = acquire(until);
      if (try_finish(conn, is_commit, id, origin, may_have_standby, problem)) return;
    } catch (const error& cause) {
      if (!cause.retryable()) throw;
      problem = sdk::without_retry_advice(cause);
    }
    if (std::chrono::steady_clock::now() >= until)
      throw failures::phase_two_failed(id, phase_two_statement(is_commit), problem);
    std::this_thread::sleep_for(retry_backoff);
  }
}

bool Server::try_finish(Lease& conn, bool is_commit, const preparation& id, const Identity* origin,
                        bool may_have_standby, std::string& problem) {
  try {
    // A pooler's backend may have synchronous_commit off, or hide the warning about a cancelled wait.
    bool is_replicated = !may_have_standby || !conn->is_behind_pooler();
    std::optional<error> mismatch;
    try {
      conn->run_replicated(phase_two_statement(is_commit) + " '" + id.name() + "'");
    } catch (const sql::failure& cause) {
      if (cause.info().sqlstate != "42704") throw;
      mismatch = check_missing_branch(*conn, is_commit, id, origin);
      is_replicated = false;  // an earlier commit is visible even if its wait failed
    }

    const bool is_durable = !is_commit || is_replicated || mismatch || await_standbys(*conn, id);
    conn.release();
    if (mismatch) throw *mismatch;
    problem = "a failover lost the commit";
    return is_durable;
  } catch (const sql::failure& cause) {
    const sql::error_info info = conn->describe_error(cause);
    problem = info.message;
    if (is_connection_lost(info)) return false;
    conn.release();
    if (info.sqlstate == "42501")
      throw failures::not_permitted(id, phase_two_statement(is_commit), info.message);
    if (info.sqlstate == "0A000")
      throw failures::wrong_database(id, phase_two_statement(is_commit), info.message);
    const bool is_busy = info.sqlstate == "55000";  // by a concurrent session
    if (!is_busy && !is_retryable(info))
      throw failures::phase_two_failed(id, phase_two_statement(is_commit), info.message);
    return false;
  }
}

void Server::with_session(const std::string& operation, const std::function<void(Session& conn)>& read) {
  for (Lease conn = acquire();; replace_dead(conn)) {
    try {
      read(*conn);
      return conn.release();
    } catch (const std::exception& cause) {
      const sql::error_info info = conn->describe_error(cause);
      // A missing privilege, object or schema stays missing.
      if (info.sqlstate.starts_with("42") || info.sqlstate == "3F000")
        throw failures::query_rejected(operation, info.message);
      if (!conn.is_reused() || !is_connection_lost(info))
        throw failures::query_failed(operation, info.message);
    }
  }
}

sql::query_result Server::read(const std::string& operation, const std::string& query) {
  sql::query_result found;
  with_session(operation, [&](Session& conn) { found = conn.run(query); });
  return found;
}

// Uses statement_timestamp() because clock_timestamp() would differ for each row.
std::vector<database::prepared_branch> Server::list_prepared() {
  const sql::query_result listed = read("listing prepared transactions", R"(
      select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
        from pg_catalog.pg_prepared_xacts
       where database = current_database() and left(gid, 4) = 'vow.' order by prepared)");
  std::vector<prepared_branch> branches;
  for (const auto& row : listed.rows) {
    if (preparation id; preparation::parse(sql::text(row[0]), id))
      branches.push_back({id, std::chrono::milliseconds(sql::number(row[1]))});
  }
  return branches;
}

bool Server::try_run_exclusive(const std::function<void()>& task) {
  const std::unique_ptr<Session> conn = open(phase_two_connect_);
  // Release the lock explicitly: the server takes a while to notice a closed session.
  const sdk::ScopeExit release([&] {
    try {
      conn->run("rollback");
      conn->release_to_pool();
    } catch (const std::exception&) {  // the lock ends with the session
    }
  });
  try {
    const auto result = conn->run(fmt::format(
        "begin isolation level read committed; set local idle_in_transaction_session_timeout = 0; "
        "select pg_try_advisory_xact_lock({})",
        recovery_lock));
    if (!sql::is_true(result.rows.at(0)[0])) return false;
  } catch (const sql::failure& cause) {
    throw failures::query_failed("acquiring the recovery lock", conn->describe_error(cause).message);
  }
  task();
  return true;
}

// Calls the function behind pg_stat_activity, because planning the view's joins costs more than the rest.
std::vector<std::int64_t> Server::blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                   std::chrono::milliseconds min_wait) {
  return sql::numbers(
      side_connection_.run(fmt::format("select pid from pg_catalog.pg_stat_get_activity(null) where "
                                       "wait_event_type = 'Lock' and pid in ({}) and "
                                       "query_start < clock_timestamp() - interval '{} ms'",
                                       fmt::join(sessions, ","), min_wait.count())));
}

void Server::interrupt(std::int64_t session) {
  (void)side_connection_.run(fmt::format("select pg_cancel_backend({})", session));
}

std::vector<finding> Server::diagnose() { return postgres::diagnose(connect_, options_); }

}  // namespace vow::postgres
