#include "participant-sdk/cpp/databases/postgres/session.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Captures the role and settings left by the connect function, then reverts to the login role.
constexpr const char* init_sql = R"(
    select set_config('vow.was', session_user::text || '/' || current_setting('role'), true),
           set_config('vow.user', quote_literal(session_user), true),
           set_config('vow.role', quote_literal(current_setting('role')), true),
           set_config('vow.settings', (
             select coalesce(string_agg(format('select set_config(%L, %L, false); ', name, current_setting(name)), ''), '')
               from pg_catalog.pg_settings where {} and source = 'session' and name not in
               ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')), true);
    set session authorization default; reset role;
    select current_setting('vow.was') <> session_user::text || '/' || current_setting('role'),
           current_setting('vow.user'), current_setting('vow.role'), current_setting('vow.settings'),
           current_setting('synchronous_commit'), pg_backend_pid(), pg_is_in_recovery(), ({}))";

// The result of init_sql.
struct InitialState {
  bool has_work_role;        // the connect function has left the login role
  std::string work_user;     // a quoted literal
  std::string work_role;     // a quoted literal
  std::string settings_sql;  // restores the settings of the connect function
  std::string synchronous_commit;
  std::int64_t backend_pid;
  bool is_standby;
  bool is_writable;
};

InitialState parse_initial_state(const sql::query_result& result) {
  const auto& row = result.rows.at(0);
  return {.has_work_role = sql::is_true(row[0]),
          .work_user = sql::text(row[1]),
          .work_role = sql::text(row[2]),
          .settings_sql = sql::text(row[3]),
          .synchronous_commit = sql::text(row[4]),
          .backend_pid = sql::number(row[5]),
          .is_standby = sql::is_true(row[6]),
          .is_writable = sql::is_true(row[7])};
}

constexpr const char* login_role_sql = "set session authorization default; reset role; ";

}  // namespace

Session::Session(std::unique_ptr<sql::connection> conn, sql::Watchdog& watchdog, sql::Role role,
                 const options& opts)
    : sql::Session(std::move(conn), watchdog, role, opts.lock_timeout), options_(opts) {
  const InitialState initial =
      parse_initial_state(run(fmt::format(init_sql, opts.reset_session, writable_query)));
  if (initial.is_standby) throw std::runtime_error("the server is a standby");
  was_writable_ = initial.is_writable;

  // Detect a pooler by the PID in its handshake, which it makes up.
  backend_pid_ = initial.backend_pid;
  is_behind_pooler_ = driver().session_id() != backend_pid_;

  // Build the statements that restore the role and the settings of the connect function.
  if (initial.has_work_role) {
    constexpr const char* switch_role = "set {0}session authorization {1}; set {0}role {2}; ";
    work_role_ = fmt::format(switch_role, "local ", initial.work_user, initial.work_role);
    release_sql_ = fmt::format(switch_role, "", initial.work_user, initial.work_role);
  }
  if (opts.reset_session && role == sql::Role::work) set_reset_sql(initial.settings_sql);

  // Make commits wait for the standbys. A control session gets these settings permanently, because COMMIT
  // PREPARED must be alone in its request and cannot follow a SET LOCAL.
  constexpr const char* durable = "set {0}synchronous_commit = {1}; set {0}client_min_messages = warning; ";
  const char* const level = initial.synchronous_commit == "remote_apply" ? "remote_apply" : "on";
  durable_sql_ = fmt::format(durable, "local ", level);
  if (role == sql::Role::control && !is_behind_pooler_) {
    run(fmt::format(durable, "", level) + "set statement_timeout = 0; set lock_timeout = 2000");
  }
}

// The reset keeps prepared statements, which libpqxx relies on.
void Session::set_reset_sql(const std::string& initial_settings) {
  const std::string clear =
      std::string(login_role_sql) + "select pg_advisory_unlock_all(); discard sequences; reset all; ";
  reset_sql_ = clear + initial_settings;
  try {
    if (!work_role_.empty()) run(reset_sql_);
  } catch (const sql::failure&) {
    // The login role may lack permission for settings that the other role made.
    reset_sql_ = clear + release_sql_ + initial_settings + login_role_sql;
  }
}

sql::query_result Session::run_replicated(const std::string& sql) {
  std::string notices;
  sql::query_result result = run(sql, &notices);

  // Treat a cancelled wait for the standbys as a failure, because a failover can lose the write. Recognize
  // the warning by the name of its source function, which unlike its text is never localized.
  if (notices.find("SyncRepWaitForLSN") != std::string::npos)
    throw sql::failure({.sqlstate = "57014", .message = "the wait for a synchronous standby was cancelled"});
  return result;
}

sql::query_result Session::run_as_login(const std::string& sql) {
  sql::query_result result = run(login_role_sql + sql);
  if (!work_role_.empty()) run(work_role_);
  return result;
}

void Session::begin(const preparation& id, std::chrono::milliseconds lock_timeout, access_mode mode) {
  static constexpr const char* levels[] = {"", " isolation level read committed",
                                           " isolation level repeatable read",
                                           " isolation level serializable"};

  // A lock_timeout of 0 would disable the timeout.
  std::string sql = fmt::format(
      "begin{}{}; set local lock_timeout = {}; ", levels[static_cast<int>(options_.isolation)],
      mode == access_mode::read_only ? " read only" : "", std::max<std::int64_t>(1, lock_timeout.count()));
  if (!options_.session_sql.empty()) sql += options_.session_sql + "; ";

  witness_.clear();
  if (!id.is_barrier() && mode == access_mode::read_write) {
    ++begun_branches_;
    witness_ = fmt::format("{}/{}", id.nonce, begun_branches_);
    sql += fmt::format("set vow.witness = '{}'; ", witness_);
  }
  sql += fmt::format("set local vow.nonce = '{}'; {}", id.nonce, work_role_);

  // Query the PID, which changes behind a pooler. A read-only transaction needs the query too: after its
  // first one, the application can no longer make it writable.
  if (is_behind_pooler_ || mode == access_mode::read_only) sql += "select pg_catalog.pg_backend_pid()";
  const sql::query_result result = run(sql);
  if (!result.rows.empty()) backend_pid_ = sql::number(result.rows[0].at(0));
}

// PREPARE rejects UNLISTEN, and a transaction that can be prepared has left none of these objects.
std::string Session::full_reset_sql() const {
  return reset_sql_.empty() ? "" : reset_sql_ + "close all; unlisten *; discard temp; ";
}

std::string Session::prepare_sql(const preparation& id) const {
  return fmt::format("{}{}prepare transaction '{}'", reset_sql_, durable_sql_, id.name());
}

std::string Session::commit_sql() const { return full_reset_sql() + durable_sql_ + "commit"; }

bool Session::try_rollback() noexcept {
  was_committed_by_application_ = false;
  try {
    end_work();
    clear_deadline();

    // The reset erases the witness, so it comes second. Behind a pooler, only a transaction keeps both requests on
    // the same backend.
    const bool resets = !reset_sql_.empty();
    const sql::query_result witness = run(fmt::format(
        "rollback; {}select pg_catalog.current_setting('vow.witness', true)", resets ? "begin; " : ""));
    was_committed_by_application_ = !witness_.empty() && witness.rows.at(0).at(0) == witness_;
    if (resets) run(full_reset_sql() + "commit");
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

error Session::connect_error(const std::string& message) { return failures::connect_failed(message); }
error Session::pool_error(std::size_t in_use, std::chrono::milliseconds /*waited*/) {
  return failures::pool_exhausted(in_use);
}

bool Session::is_lost(const sql::error_info& cause) {
  return cause.connection_lost || cause.sqlstate.starts_with("08") || cause.sqlstate.starts_with("57P") ||
         cause.sqlstate == "40003";
}

bool is_outcome_unknown(const sql::error_info& cause) {
  return Session::is_lost(cause) || cause.sqlstate.empty() || cause.sqlstate.starts_with("57");
}

bool is_nonce_missing(const sql::error_info& cause) {
  const auto mentions = [&](const char* word) { return cause.message.find(word) != std::string::npos; };
  return (cause.sqlstate == "22P02" && mentions("bigint")) ||
         (cause.sqlstate == "42704" && mentions("vow.nonce"));
}

bool is_retryable(const sql::error_info& cause) {
  // The classes are connection, rollback, insufficient resources, operator intervention and system errors.
  for (const char* kind : {"08", "40", "53", "57", "58"})
    if (cause.sqlstate.starts_with(kind)) return true;
  return cause.connection_lost || cause.sqlstate == "55P03" || is_read_only(cause);
}

}  // namespace vow::postgres
