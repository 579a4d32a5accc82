#include "participant-sdk/cpp/databases/postgres/session.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Captures the role and settings left by the connect function, then reverts to the login role. The role that
// prepares a transaction owns it, and all processes must use the same owner.
constexpr const char* init_sql = R"(
    select set_config('vow.was', session_user::text || '/' || current_setting('role'), true),
           set_config('vow.user', quote_literal(session_user), true),
           set_config('vow.role', quote_literal(current_setting('role')), true),
           set_config('vow.settings', (
             select coalesce(string_agg(format('select set_config(%L, %L, false); ', name, current_setting(name)), ''), '')
               from pg_catalog.pg_settings where {} and source = 'session' and name not in
               ('synchronous_commit', 'transaction_isolation', 'transaction_read_only', 'transaction_deferrable')), true);
    set session authorization default; reset role;
    select current_setting('vow.was') <> session_user::text || '/' || current_setting('role'),
           current_setting('vow.user'), current_setting('vow.role'), current_setting('vow.settings'),
           current_setting('synchronous_commit'),
           (select string_agg(format(case source when 'session' then 'select pg_catalog.set_config(%L, %L, false); '
                                     else 'reset %I; ' end, name, current_setting(name)), '')
              from pg_catalog.pg_settings where name in ('search_path', 'statement_timeout')),
           current_setting('client_min_messages'), {})";

constexpr const char* login_role_sql = "set session authorization default; reset role; ";

}  // namespace

Session::Session(std::unique_ptr<sql::connection> conn, const options& opts) : connection_(std::move(conn)) {
  const bool resets = opts.reset_session || !opts.keep_connections;
  const auto row = run(fmt::format(init_sql, resets, location_sql)).rows.at(0);
  set_location(row);
  // A pooler makes up the PID that it sends in the handshake.
  is_behind_pooler_ = connection_->session_id() != backend_pid_;

  const auto role_sql = [&](const char* scope) {
    if (!sql::is_true(row[0])) return std::string();
    return fmt::format("set {0}session authorization {1}; set {0}role {2}; ", scope, sql::text(row[1]),
                       sql::text(row[2]));
  };
  work_role_ = role_sql("local ");
  release_sql_ = role_sql("");
  if (resets) {
    const std::string clear = "select pg_advisory_unlock_all(); discard sequences; reset all; ";
    reset_sql_ = login_role_sql + clear + sql::text(row[3]);
    try {
      if (!work_role_.empty()) run(reset_sql_);
    } catch (const sql::failure&) {
      // The login role may lack permission for settings that the other role made.
      reset_sql_ = login_role_sql + clear + role_sql("") + sql::text(row[3]);
    }
  }

  const std::string configured = sql::text(row[4]);
  const std::string durable = configured == "remote_apply" ? configured : "on";
  durable_sql_ = "set local synchronous_commit = " + durable + "; set local client_min_messages = warning; ";
  // SET and RESET need no plan, so together they cost less than one query that calls set_config().
  settings_sql_ = login_role_sql + sql::text(row[5]);
  if (is_behind_pooler_) {
    // `configured` may be what another client left on this backend, so it must not spread to the others.
    settings_sql_ += "reset synchronous_commit; " + durable_sql_;
    if (resets && !work_role_.empty()) run(settings_sql_);
    return;
  }

  // COMMIT PREPARED must be alone in its request, so it needs session settings. They also override a later
  // reload of the server's configuration.
  const bool hides_warnings = row[6] == "error";
  settings_sql_ += fmt::format("set synchronous_commit = {}; set client_min_messages = {}; ", durable,
                               hides_warnings ? "warning" : sql::text(row[6]));
  if (durable != configured) release_sql_ += "set synchronous_commit = " + configured + "; ";
  if (hides_warnings) release_sql_ += "set client_min_messages = error; ";
  if (opts.keep_connections || !release_sql_.empty()) run(settings_sql_);
}

sql::query_result Session::run_replicated(const std::string& sql) {
  std::string notices;
  sql::query_result result = connection_->run_with_notices(sql, notices);

  // Unlike the warning's text, the name of its source function is never localized.
  if (notices.find("SyncRepWaitForLSN") != std::string::npos)
    throw sql::failure({.sqlstate = "57014", .message = "the wait for a synchronous standby was cancelled"});
  return result;
}

void Session::set_location(const std::vector<std::optional<std::string>>& row) {
  const auto* columns = &row.at(row.size() - 5);
  backend_pid_ = sql::number(columns[0]);
  identity_ = {static_cast<std::uint64_t>(sql::number(columns[1])),
               std::stoull(sql::text(columns[2]), nullptr, 16), std::stoull(sql::text(columns[3]))};
  has_sync_standby_ = sql::is_true(columns[4]);
}

const Identity& Session::current_identity() {
  if (is_behind_pooler_) set_location(run(std::string("select ") + location_sql).rows.at(0));
  return identity_;
}

sql::error_info Session::describe_error(const std::exception& cause) const {
  const auto* known = dynamic_cast<const sql::failure*>(&cause);
  sql::error_info info = known != nullptr ? known->info() : connection_->describe_error(cause);
  info.message = trimmed(std::move(info.message));
  return info;
}

Session::TransactionState Session::inspect() {
  const auto row =
      run("set constraints all immediate; select pg_catalog.current_setting('vow.branch', true), "
          "pg_catalog.current_setting('transaction_isolation'), "
          "pg_catalog.txid_current_if_assigned()")
          .rows.at(0);
  return {sql::text(row[0]), sql::text(row[1]), row[2] ? std::optional(sql::number(row[2])) : std::nullopt};
}

std::string Session::restore_sql(Ending how, std::optional<std::int64_t> txid) const {
  std::string sql = reset_sql_;
  // PREPARE rejects UNLISTEN, and a transaction that can be prepared has left none of these objects.
  if (!sql.empty() && how == Ending::other) sql += "close all; unlisten *; discard temp; ";
  sql += settings_sql_;
  // Reading the undefined setting raises the error.
  if (txid)
    sql += fmt::format(
        "select case when pg_catalog.txid_current() <> {} then pg_catalog.current_setting('{}') end; ", *txid,
        transaction_ended);
  return sql;
}

sql::query_result Session::run_as_login(const std::string& sql) {
  sql::query_result result = run(login_role_sql + sql);
  if (!work_role_.empty()) run(work_role_);
  return result;
}

void Session::release_to_pool() noexcept {
  try {
    if (!release_sql_.empty()) run(release_sql_);
    connection_->release_to_pool();
  } catch (const std::exception&) {
    // The connection is closed instead.
  }
}

std::string trimmed(std::string message) {
  while (!message.empty() && (message.back() == '\n' || message.back() == ' ')) message.pop_back();
  return message;
}

bool is_connection_lost(const sql::error_info& cause) {
  return cause.connection_lost || cause.sqlstate.starts_with("08") || cause.sqlstate.starts_with("57P") ||
         cause.sqlstate == "40003";
}

bool is_outcome_unknown(const sql::error_info& cause) {
  return is_connection_lost(cause) || cause.sqlstate.empty() || cause.sqlstate.starts_with("57");
}

bool is_retryable(const sql::error_info& cause) {
  for (const char* kind : {"08", "40", "53", "57", "58"})
    if (cause.sqlstate.starts_with(kind)) return true;
  return cause.sqlstate == "55P03";
}

}  // namespace vow::postgres
