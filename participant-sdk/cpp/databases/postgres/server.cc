#include "participant-sdk/cpp/databases/postgres/server.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/scope_exit.h"
#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/postgres/check.h"
#include "participant-sdk/cpp/databases/postgres/xa_branch.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t recovery_lock = 0x766f772e'72656376;  // "vow.recv"
constexpr std::chrono::milliseconds phase_two_backoff{20};

std::string phase_two_statement(bool is_commit) {
  return is_commit ? "commit prepared" : "rollback prepared";
}

// Throws unless a repetition of phase two may succeed soon.
void throw_if_permanent(const sql::error_info& cause, const preparation& id, bool is_commit) {
  const std::string statement = phase_two_statement(is_commit);
  if (cause.sqlstate == "42501") throw failures::not_permitted(id, statement, cause.message);
  if (cause.sqlstate == "0A000") throw failures::wrong_database(id, statement, cause.message);

  const bool is_busy = cause.sqlstate == "55000";  // by a concurrent session
  if (!is_busy && !is_retryable(cause)) throw failures::phase_two_failed(id, statement, cause.message);
}

}  // namespace

std::unique_ptr<database> open(sql::connect_function connect, options opts) {
  auto created = std::make_unique<Server>(std::move(connect), std::move(opts));
  created->set_up();
  return created;
}

Server::Server(sql::connect_function connect, options opts)
    : options_(std::move(opts)), connections_(std::move(connect), options_) {}

void Server::set_up() {
  connections_.require_new_connections();

  // The error lists the problems of prepared transactions too, so that one restart of the server can fix them all.
  const std::vector<finding> found = check(connections_.connect(), options_);
  for (const finding& item : found) {
    if (item.level == severity::error && !prevents_only_prepare(item)) throw_if_unusable(found);
    if (item.code == codes::database_proxy_or_pooler)
      startup_warnings_.push_back(item);  // a pooler without phase_two_connect
  }
  can_prepare_ = std::ranges::none_of(found, prevents_only_prepare);

  connections_.require_one_database();
  records_.require_marker_tables();
  if (can_prepare_) {
    records_.detect_table();
  } else {
    records_.create_table();  // A branch can commit only in one phase, which needs the table.
  }
}

void Server::require_prepared_transactions() {
  if (can_prepare_) return;

  // Check again each time, because the operator may have followed the remedy.
  std::vector<finding> found;
  with_session("checking the configuration", [&](Session& conn) { found = check(conn, options_); });
  if (std::ranges::any_of(found, prevents_only_prepare)) throw_if_unusable(found);
  can_prepare_ = true;
}

std::unique_ptr<branch> Server::begin(const begin_request& request) {
  if (request.is_two_phase && request.mode == access_mode::read_write) require_prepared_transactions();

  Lease conn = connections_.acquire_for_branch(request);
  begin_transaction(conn, request);
  try {
    return std::make_unique<XaBranch>(*this, request, std::move(conn));
  } catch (const sql::failure& cause) {
    throw failures::begin_failed.retryable_if(is_retryable(cause.info()))(request.id, cause.what());
  }
}

void Server::begin_transaction(Lease& conn, const begin_request& request) {
  const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(
      request.deadline - std::chrono::steady_clock::now());
  try {
    connections_.first_use(conn, [&](Session& session) {
      if (request.deadline != sql::Instant::max()) session.set_deadline(request.deadline);
      session.begin(request.id, std::min(remaining, options_.lock_timeout), request.mode);
    });
  } catch (const sql::failure& cause) {
    throw failures::begin_failed.retryable_if(is_retryable(cause.info()))(request.id, cause.what());
  }
}

void Server::finish(const preparation& id, bool is_commit) {
  const auto probe = [&](const std::string& sql) {
    sql::query_result result;
    connections_.with_control([&](Session& conn) { result = conn.run_replicated(conn.durable_sql() + sql); });
    return result;
  };

  retry_phase_two(id, is_commit, [&] {
    const bool is_acknowledged = send_decision(id, is_commit);
    if (!is_acknowledged) records_.confirm_missing(id, is_commit, probe);
  });
}

bool Server::finish_listed(const preparation& id, bool is_commit) {
  bool is_finished = false;
  retry_phase_two(id, is_commit, [&] { is_finished = send_decision(id, is_commit); });
  return is_finished;
}

bool Server::send_decision(const preparation& id, bool is_commit) {
  sql::validate_name(id);
  bool is_acknowledged = false;
  try {
    connections_.with_control([&](Session& conn) {
      conn.run_replicated(fmt::format("{} '{}'", phase_two_statement(is_commit), id.name()));
      // Do not trust a commit through a pooler: its backend may have synchronous_commit off, or it may hide
      // the warning about a cancelled wait, so the standbys may lack the commit. The caller then updates the
      // branch's marker, which waits for them.
      is_acknowledged = !is_commit || !conn.is_behind_pooler();
    });
  } catch (const sql::failure& cause) {
    if (cause.info().sqlstate != "42704") throw;  // undefined_object: the branch is missing
  }
  return is_acknowledged;
}

void Server::retry_phase_two(const preparation& id, bool is_commit,
                             const std::function<void()>& attempt) const {
  const auto until = std::chrono::steady_clock::now() + options_.in_doubt_timeout;
  for (;;) {
    std::string problem;
    try {
      attempt();
      return;
    } catch (const sql::failure& cause) {
      throw_if_permanent(cause.info(), id, is_commit);
      problem = cause.what();
    } catch (const error& cause) {
      if (!cause.retryable()) throw;
      problem = sdk::without_retry_advice(cause);
    }

    if (std::chrono::steady_clock::now() >= until) {
      throw failures::phase_two_failed(id, phase_two_statement(is_commit), problem);
    }
    std::this_thread::sleep_for(phase_two_backoff);
  }
}

void Server::with_session(const std::string& operation, const std::function<void(Session& conn)>& use) {
  try {
    connections_.with_control(use);
  } catch (const sql::failure& cause) {
    // A missing privilege, object or schema stays missing.
    const std::string& state = cause.info().sqlstate;
    if (state.starts_with("42") || state == "3F000") throw failures::query_rejected(operation, cause.what());
    throw failures::query_failed(operation, cause.what());
  }
}

sql::query_result Server::read(const std::string& operation, const std::string& query) {
  sql::query_result found;
  with_session(operation, [&](Session& conn) { found = conn.run(query); });
  return found;
}

// Uses statement_timestamp() because clock_timestamp() would differ for each row.
std::vector<database::prepared_branch> Server::list_prepared() {
  // A process that has never been allowed to list branches prepares none, and its scans must still find barrier rows.
  if (!can_prepare_) {
    const sql::query_result allowed = read(
        "checking the privileges", "select has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')");
    if (!sql::is_true(allowed.rows.at(0).at(0))) return {};
  }

  const sql::query_result listed = read("listing prepared transactions", R"(
      select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
        from pg_catalog.pg_prepared_xacts
       where database = current_database() and left(gid, 4) = 'vow.' order by prepared)");

  std::vector<prepared_branch> branches;
  for (const auto& row : listed.rows) {
    preparation id;
    if (!preparation::parse(sql::text(row[0]), id)) continue;
    branches.push_back({id, std::chrono::milliseconds(sql::number(row[1]))});
  }
  return branches;
}

bool Server::try_run_exclusive(const std::function<void()>& task) {
  Lease conn = connections_.acquire_control();
  bool has_lock = false;
  try {
    connections_.first_use(conn, [&](Session& session) {
      const auto result = session.run(fmt::format(
          "begin isolation level read committed; set local idle_in_transaction_session_timeout = 0; "
          "select pg_try_advisory_xact_lock({})",
          recovery_lock));
      has_lock = sql::is_true(result.rows.at(0)[0]);
    });
  } catch (const sql::failure& cause) {
    throw failures::query_failed("acquiring the recovery lock", cause.what());
  }

  const ScopeExit unlock([&] {
    if (conn->try_rollback()) conn.release();
  });
  if (has_lock) task();
  return has_lock;
}

// Calls the function behind pg_stat_activity, because planning the view's joins costs more than the rest.
std::vector<std::int64_t> Server::blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                   std::chrono::milliseconds min_wait) {
  const std::string query = fmt::format(
      "select pid from pg_catalog.pg_stat_get_activity(null) "
      "where wait_event_type = 'Lock' and pid in ({}) "
      "and query_start < clock_timestamp() - interval '{} ms'",
      fmt::join(sessions, ","), min_wait.count());
  return sql::numbers(connections_.run(query));
}

void Server::interrupt(std::int64_t session) {
  (void)connections_.run(fmt::format("select pg_cancel_backend({})", session));
}

std::vector<finding> Server::diagnose() { return postgres::diagnose(connections_.connect(), options_); }

}  // namespace vow::postgres
