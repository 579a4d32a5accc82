#include "participant-sdk/databases/postgres/session.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Every branch runs this query, so each session prepares it once, unless it is borrowed or behind a
// transaction pooler.
constexpr const char* inspect_sql =
    "select pg_catalog.current_setting('vow.branch', true), "
    "pg_catalog.current_setting('transaction_isolation') = 'serializable', "
    "pg_catalog.txid_current_if_assigned(), session_user::text || '/' || pg_catalog.current_setting('role'), "
    "pg_catalog.pg_advisory_unlock_all()";

// Captures the role and settings left by the connect function, then reverts to the login role. The role that
// prepares a transaction owns it, and all processes must use the same owner.
constexpr const char* init_sql = R"(
    select set_config('vow.user', quote_literal(session_user), false),
           set_config('vow.role', quote_literal(current_setting('role')), false),
           set_config('vow.was', session_user::text || '/' || current_setting('role'), false),
           set_config('vow.settings', (
             select coalesce(string_agg(format('select set_config(%L, %L, false); ', name, current_setting(name)), ''), '')
               from pg_catalog.pg_settings where source = 'session' and name not in
               ('synchronous_commit', 'transaction_isolation', 'transaction_read_only', 'transaction_deferrable')), false);
    set session authorization default; reset role;
    select pg_backend_pid(), (select coalesce(extract(epoch from backend_start)::text, '')
                              from pg_catalog.pg_stat_activity where pid = pg_backend_pid()),
           (select system_identifier from pg_control_system()),
           {},
           (select oid from pg_catalog.pg_database where datname = current_database()),
           current_setting('synchronous_commit'),
           set_config('synchronous_commit', case current_setting('synchronous_commit')
                      when 'remote_apply' then 'remote_apply' else 'on' end, false),
           session_user::text || '/' || current_setting('role'),
           current_setting('vow.was'), current_setting('vow.user'), current_setting('vow.role'),
           current_setting('vow.settings'))";

constexpr const char* timeline =
    "case when pg_is_in_recovery() then '0' else left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) end";

constexpr const char* login_role_sql = "set session authorization default; reset role; ";

}  // namespace

session::session(std::unique_ptr<sql::connection> conn, const options& opts)
    : connection_(std::move(conn)),
      use_prepared_statements_(opts.keep_connections && !opts.allow_transaction_pooler) {
  const auto row = run(fmt::format(init_sql, timeline)).rows.at(0);
  process_ = {sql::number(row[0]), sql::text(row[1])};
  identity_ = {static_cast<std::uint64_t>(sql::number(row[2])), std::stoull(sql::text(row[3]), nullptr, 16),
               std::stoull(sql::text(row[4]))};
  role_ = sql::text(row[7]);
  std::string to_role;
  if (row[7] != row[8]) {
    const auto set = [&](const char* scope) {
      return fmt::format("set {0}session authorization {1}; set {0}role {2}; ", scope, sql::text(row[9]),
                         sql::text(row[10]));
    };
    work_role_ = set("local ");
    to_role = set("");
  }
  std::string set_before = "reset all; " + sql::text(row[11]);
  // Keep synchronous_commit at least `conn`, regardless of later server or user settings.
  const std::string rest = (opts.session_sql.empty() ? "" : opts.session_sql + "; ") +
                           "set synchronous_commit = " + sql::text(row[6]);
  if (!opts.session_sql.empty() || !to_role.empty()) {
    try {
      run(set_before + rest);
    } catch (const sql::failure&) {
      // The login role may lack permission for settings that the other role made.
      set_before = "reset all; " + to_role + sql::text(row[11]) + login_role_sql;
      run(set_before + rest);
    }
  }
  settings_ = set_before + rest;
  release_sql_ = (opts.session_sql.empty() ? "" : set_before) + to_role;
  if (row[5] != row[6]) release_sql_ += "set synchronous_commit = " + sql::text(row[5]);
  if (use_prepared_statements_) run(std::string("prepare \"vow.inspect\" as ") + inspect_sql);
}

identity session::current_identity() {
  const std::string now = sql::text(run(fmt::format("select {}", timeline)).rows.at(0)[0]);
  return {identity_.system, std::stoull(now, nullptr, 16), identity_.database};
}

sql::error_info session::describe_error(const std::exception& cause) const {
  const auto* known = dynamic_cast<const sql::failure*>(&cause);
  sql::error_info info = known != nullptr ? known->info() : connection_->describe_error(cause);
  info.message = trimmed(std::move(info.message));
  return info;
}

session::transaction_state session::inspect() {
  const auto row = run(std::string("set constraints all immediate; ") +
                       (use_prepared_statements_ ? "execute \"vow.inspect\"" : inspect_sql))
                       .rows.at(0);
  has_other_role_ = sql::text(row[3]) != role_;
  return {sql::text(row[0]), sql::is_true(row[1]),
          row[2] ? std::optional(sql::number(row[2])) : std::nullopt};
}

void session::reset() { run("rollback; " + full_reset_sql()); }

std::string session::full_reset_sql() const {
  return login_role_sql +
         ("close all; unlisten *; select pg_advisory_unlock_all(); discard temp; discard sequences; " +
          settings_);
}

std::string session::prepare_reset_sql() const { return (has_other_role_ ? login_role_sql : "") + settings_; }

sql::query_result session::run_as_login(const std::string& sql) {
  sql::query_result result = run(login_role_sql + sql);
  if (!work_role_.empty()) run(work_role_);
  return result;
}

void session::release_to_pool() noexcept {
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
