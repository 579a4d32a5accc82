#include "participant-sdk/databases/postgres/server.h"

#include <algorithm>
#include <optional>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/databases/postgres/begin.h"
#include "participant-sdk/databases/postgres/check.h"
#include "participant-sdk/databases/postgres/nonce.h"
#include "participant-sdk/databases/postgres/xa_branch.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/scope_exit.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t recovery_lock = 0x766f772e'72656376;  // "vow.recv"

std::string phase_two_statement(bool is_commit) {
  return is_commit ? "commit prepared" : "rollback prepared";
}

// Handles a prepared transaction that the server did not find. Returns an error unless the branch already has
// the requested outcome. A branch lost in a failover counts as rolled back.
std::optional<error> check_missing_branch(session& conn, bool is_commit, const preparation& id,
                                          const identity* origin) {
  const auto status = conn.run("select " + status_sql(id)).rows.at(0)[0];
  const identity current = conn.current_identity();
  const bool is_origin = origin != nullptr ? *origin == current : was_prepared_at(current, id);
  if (is_origin && status == (is_commit ? "aborted" : "committed"))
    return failures::outcome_mismatch(id, phase_two_statement(is_commit),
                                      is_commit ? "rolled back" : "committed");
  if (!is_commit || (is_origin && status == "committed")) return std::nullopt;
  return failures::branch_missing(
      id, is_origin ? "the server no longer knows its outcome"
                    : "it was not prepared on the current server (" + current.text() + ")");
}

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options opts) {
  throw_if_unusable(check(connect, opts));
  auto created = std::make_unique<server>(std::move(connect), std::move(opts));
  created->records()->detect_table();
  return created;
}

server::server(sql::connect_function connect, options opts)
    : connect_(std::move(connect)),
      options_(std::move(opts)),
      sessions_(
          options_.max_connections, options_.keep_connections, [this] { return open(); },
          [this] { return failures::pool_exhausted(options_.max_connections); }) {}

std::unique_ptr<session> server::open() const {
  try {
    auto created = std::make_unique<session>(connect_(), options_);
    // A session on a standby would survive promotion and tag its branches with the wrong timeline.
    if (created->identity().timeline == 0) throw std::runtime_error("the server is a standby");
    return created;
  } catch (const std::exception& cause) {
    throw failures::connect_failed(trimmed(cause.what()));
  }
}

server::lease server::acquire(purpose priority, const std::stop_token& stop) {
  const auto until = std::chrono::steady_clock::now() + options_.connection_timeout;
  return sessions_.acquire(until, static_cast<std::size_t>(priority) * sessions_.reserve(), stop);
}

void server::replace_dead(lease& conn) {
  sessions_.drop_idle();
  conn.replace();
}

std::unique_ptr<branch> server::begin(const begin_request& request) {
  const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(
      request.deadline - std::chrono::steady_clock::now());
  lease conn = acquire(purpose::work, request.cancellation);
  begin_transaction(*this, conn, request.id, std::min(remaining, options_.lock_timeout),
                    request.may_be_repeated);
  return std::make_unique<xa_branch>(*this, request, std::move(conn));
}

void server::finish(bool is_commit, const preparation& id, const identity* origin) {
  const auto until = std::chrono::steady_clock::now() + options_.in_doubt_timeout;
  for (;;) {
    std::string problem;
    try {
      lease conn = acquire(until);
      if (try_finish(conn, is_commit, id, origin, problem)) return;
    } catch (const error& cause) {
      if (!cause.retryable()) throw;
      problem = sdk::without_retry_advice(cause);
    }
    if (std::chrono::steady_clock::now() >= until)
      throw failures::phase_two_failed(id, phase_two_statement(is_commit), problem);
    std::this_thread::sleep_for(retry_backoff);
  }
}

bool server::try_finish(lease& conn, bool is_commit, const preparation& id, const identity* origin,
                        std::string& problem) {
  try {
    std::optional<error> mismatch;
    try {
      conn->run(phase_two_statement(is_commit) + " '" + id.name() + "'");
    } catch (const sql::failure& cause) {
      if (cause.info().sqlstate != "42704") throw;
      mismatch = check_missing_branch(*conn, is_commit, id, origin);
    }
    conn.release();
    if (mismatch) throw *mismatch;
    return true;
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

void server::with_session(const std::string& operation, const std::function<void(session& conn)>& read) {
  for (lease conn = acquire();; replace_dead(conn)) {
    try {
      read(*conn);
      return conn.release();
    } catch (const std::exception& cause) {
      const sql::error_info info = conn->describe_error(cause);
      if (!conn.is_reused() || !is_connection_lost(info))
        throw failures::query_failed(operation, info.message);
    }
  }
}

sql::query_result server::read(const std::string& operation, const std::string& query) {
  sql::query_result found;
  with_session(operation, [&](session& conn) { found = conn.run(query); });
  return found;
}

// Uses statement_timestamp() because clock_timestamp() would differ for each row.
std::vector<database::prepared_branch> server::list_prepared() {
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

bool server::try_run_exclusive(const std::function<void()>& task) {
  const std::unique_ptr<session> conn = open();
  try {
    const auto result = conn->run(fmt::format("select pg_try_advisory_lock({})", recovery_lock));
    if (!sql::is_true(result.rows.at(0)[0])) {
      conn->release_to_pool();
      return false;
    }
  } catch (const sql::failure& cause) {
    throw failures::query_failed("acquiring the recovery lock", conn->describe_error(cause).message);
  }
  // Release the lock explicitly: the server takes a while to notice a closed session.
  const sdk::ScopeExit release([&] {
    try {
      conn->run(fmt::format("select pg_advisory_unlock({})", recovery_lock));
      conn->release_to_pool();
    } catch (const std::exception&) {  // the lock ends with the session
    }
  });
  task();
  return true;
}

std::vector<std::int64_t> server::blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                   std::chrono::milliseconds min_wait) {
  return sql::numbers(side_connection_.run(fmt::format(
      "select pid from pg_catalog.pg_stat_activity where wait_event_type = 'Lock' and pid in ({}) and "
      "query_start < clock_timestamp() - interval '{} ms'",
      fmt::join(sessions, ","), min_wait.count())));
}

void server::interrupt(std::int64_t session) {
  (void)side_connection_.run(fmt::format("select pg_cancel_backend({})", session));
}

std::vector<finding> server::diagnose() { return postgres::diagnose(connect_, options_); }

}  // namespace vow::postgres
