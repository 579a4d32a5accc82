#include "participant-sdk/databases/postgres/session.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Every branch runs this query, so each session prepares it once, unless it is borrowed or behind a
// transaction pooler.
constexpr const char* inspection =
    "select pg_catalog.current_setting('vow.branch', true), "
    "pg_catalog.current_setting('transaction_isolation') = 'serializable', "
    "pg_catalog.txid_current_if_assigned(), session_user::text || '/' || pg_catalog.current_setting('role'), "
    "pg_catalog.pg_advisory_unlock_all()";

// Captures the role and settings left by the connect function, then reverts to the login role. The role that
// prepares a transaction owns it, and all processes must use the same owner.
constexpr const char* introduction = R"(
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

constexpr const char* own_role = "set session authorization default; reset role; ";

}  // namespace

session::session(std::unique_ptr<sql::connection> on, const options& how)
    : connection_(std::move(on)), may_plan_(how.keep_connections && !how.allow_transaction_pooler) {
  const auto row = run(fmt::format(introduction, timeline)).rows.at(0);
  process_ = {sql::number(row[0]), sql::text(row[1])};
  identity_ = {static_cast<std::uint64_t>(sql::number(row[2])), std::stoull(sql::text(row[3]), nullptr, 16),
               std::stoull(sql::text(row[4]))};
  role_ = sql::text(row[7]);
  std::string to_role;
  if (row[7] != row[8]) {
    const auto set = [&](const char* how_long) {
      return fmt::format("set {0}session authorization {1}; set {0}role {2}; ", how_long, sql::text(row[9]),
                         sql::text(row[10]));
    };
    work_role_ = set("local ");
    to_role = set("");
  }
  std::string set_before = "reset all; " + sql::text(row[11]);
  // Keep synchronous_commit at least `on`, regardless of later server or user settings.
  const std::string rest = (how.session_sql.empty() ? "" : how.session_sql + "; ") +
                           "set synchronous_commit = " + sql::text(row[6]);
  if (!how.session_sql.empty() || !to_role.empty()) {
    try {
      run(set_before + rest);
    } catch (const sql::failure&) {
      // The login role may lack permission for settings that the other role made.
      set_before = "reset all; " + to_role + sql::text(row[11]) + own_role;
      run(set_before + rest);
    }
  }
  settings_ = set_before + rest;
  at_last_ = (how.session_sql.empty() ? "" : set_before) + to_role;
  if (row[5] != row[6]) at_last_ += "set synchronous_commit = " + sql::text(row[5]);
  if (may_plan_) run(std::string("prepare \"vow.inspect\" as ") + inspection);
}

identity session::identity_now() {
  const std::string now = sql::text(run(fmt::format("select {}", timeline)).rows.at(0)[0]);
  return {identity_.system, std::stoull(now, nullptr, 16), identity_.database};
}

sql::problem session::problem_of(const std::exception& why) const {
  const auto* known = dynamic_cast<const sql::failure*>(&why);
  sql::problem is = known != nullptr ? known->about() : connection_->problem_of(why);
  is.words = trimmed(std::move(is.words));
  return is;
}

session::end_of_work session::inspect() {
  const auto row = run(std::string("set constraints all immediate; ") +
                       (may_plan_ ? "execute \"vow.inspect\"" : inspection))
                       .rows.at(0);
  has_other_role_ = sql::text(row[3]) != role_;
  return {sql::text(row[0]), sql::is_true(row[1]),
          row[2] ? std::optional(sql::number(row[2])) : std::nullopt};
}

void session::renew() { run("rollback; " + all_as_new()); }

std::string session::all_as_new() const {
  return own_role +
         ("close all; unlisten *; select pg_advisory_unlock_all(); discard temp; discard sequences; " +
          settings_);
}

std::string session::as_new() const { return (has_other_role_ ? own_role : "") + settings_; }

sql::answer session::run_as_login(const std::string& sql) {
  sql::answer all = run(own_role + sql);
  if (!work_role_.empty()) run(work_role_);
  return all;
}

void session::hand_back() noexcept {
  try {
    if (!at_last_.empty()) run(at_last_);
    connection_->hand_back();
  } catch (const std::exception&) {
    // The connection is closed instead.
  }
}

std::string trimmed(std::string words) {
  while (!words.empty() && (words.back() == '\n' || words.back() == ' ')) words.pop_back();
  return words;
}

bool is_lost(const sql::problem& why) {
  return why.connection_lost || why.sqlstate.starts_with("08") || why.sqlstate.starts_with("57P") ||
         why.sqlstate == "40003";
}

bool leaves_doubt(const sql::problem& why) {
  return is_lost(why) || why.sqlstate.empty() || why.sqlstate.starts_with("57");
}

bool is_passing(const sql::problem& why) {
  for (const char* kind : {"08", "40", "53", "57", "58"})
    if (why.sqlstate.starts_with(kind)) return true;
  return why.sqlstate == "55P03";
}

}  // namespace vow::postgres
