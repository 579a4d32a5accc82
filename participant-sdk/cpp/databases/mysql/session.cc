#include "participant-sdk/cpp/databases/mysql/session.h"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {

namespace {

// Returns an SQL expression that yields a SET statement for the variables that a connect function may set.
std::string capture_settings_sql(const std::string& isolation_variable) {
  std::string expression = "CONCAT('SET SESSION ',";
  for (const char* variable :
       {"foreign_key_checks", "unique_checks", "sql_safe_updates", "group_concat_max_len", "autocommit",
        "innodb_lock_wait_timeout", "lock_wait_timeout", "wait_timeout"})
    expression += "'" + std::string(variable) + "=',@@" + variable + ",',',";
  for (const std::string& text :
       {std::string("time_zone"), std::string("sql_mode"), std::string("character_set_client"),
        std::string("character_set_results"), std::string("lc_time_names"), isolation_variable})
    expression.append("'").append(text).append("=',QUOTE(@@").append(text).append("),',',");
  return expression + "'collation_connection=',QUOTE(@@collation_connection))";
}

}  // namespace

Session::Session(std::unique_ptr<sql::connection> conn) : connection_(std::move(conn)) {
  if (connection_ == nullptr) throw failures::no_connection();
  std::string watched =
      "DATABASE(),@@sql_log_bin,@@sql_mode,@@sql_select_limit,@@time_zone,@@character_set_client,"
      "@@character_set_results,@@collation_connection,@@foreign_key_checks,@@unique_checks";
  // MySQL has server_uuid and MariaDB has server_uid; both survive restarts. A clone may share the ID, so the
  // port and data directory distinguish clones on one host.
  for (const auto& row :
       run("SHOW SESSION VARIABLES WHERE Variable_name IN ('server_uuid', 'server_uid', "
           "'server_id', 'hostname', 'port', 'datadir', 'xa_detach_on_prepare', 'tx_isolation', "
           "'transaction_isolation')")
           .rows) {
    if (row.at(0) == "xa_detach_on_prepare") {
      server_.detaches_at_prepare = row.at(1) == "ON";
      watched += ",@@xa_detach_on_prepare";
    } else if (sql::text(row.at(0)).ends_with("_isolation")) {
      isolation_variable_ = sql::text(row.at(0));
      initial_isolation_ = sql::text(row.at(1));
    } else {
      server_.identity += sql::text(row.at(0)) + "=" + sql::text(row.at(1)) + " ";
    }
  }
  watched += isolation_variable_ == "tx_isolation" ? ",@@tx_read_only" : ",@@transaction_read_only";
  const std::string checksum = "CRC32(CONCAT_WS(','," + watched + "))";
  const auto row = run(fmt::format("SELECT DATABASE(),VERSION(),CONNECTION_ID(),{},{}",
                                   capture_settings_sql(isolation_variable_), checksum))
                       .rows.at(0);
  // SET timestamp stops the clock that checks the deadlines in vow_branch, but not SYSDATE().
  unchanged_condition_ =
      checksum + "=" + sql::text(row.at(4)) + " AND TIMESTAMPDIFF(SECOND,NOW(),SYSDATE()) IN (0,1)";
  initial_database_ = sql::text(row.at(0));
  id_ = sql::number(row.at(2));
  restore_sql_ = sql::text(row.at(3));
  server_.is_mariadb = sql::text(row.at(1)).find("MariaDB") != std::string::npos;
}

std::optional<sql::error_info> Session::try_run(const std::string& sql, sql::query_result* out) {
  try {
    sql::query_result result = connection_->run(sql);
    if (out != nullptr) *out = std::move(result);
    return std::nullopt;
  } catch (const sql::failure& cause) {
    return cause.info();
  }
}

std::optional<sql::error_info> Session::try_run_all(const std::vector<std::string>& statements) {
  if (server_.is_mariadb)
    return try_run(fmt::format("BEGIN NOT ATOMIC {}; END", fmt::join(statements, "; ")));
  for (const std::string& statement : statements) {
    if (auto problem = try_run(statement)) return problem;
  }
  return std::nullopt;
}

std::optional<sql::error_info> Session::try_run_for_records(const std::string& sql) {
  return server_.is_mariadb ? try_run_all({drop_shadow_sql(), sql}) : try_run(sql);
}

std::optional<sql::error_info> Session::try_finish(std::vector<std::string> statements) {
  statements.emplace_back("SET SESSION autocommit=1+0*RELEASE_ALL_LOCKS()");
  return try_run_all(statements);
}

sql::query_result Session::run(const std::string& sql) {
  sql::query_result result;
  if (const auto problem = try_run(sql, &result)) throw to_error(*problem, "\"" + sql.substr(0, 200) + "\"");
  return result;
}

std::string Session::drop_shadow_sql(const char* table) const {
  if (initial_database_.empty()) return "DO 0";
  return fmt::format("DROP TEMPORARY TABLE IF EXISTS {}.{}", sql::sql_quote(initial_database_, '`'), table);
}

bool Session::reset() {
  connection_->end_work();
  if (!connection_->reset()) return false;
  // For most applications, the reset alone restores all settings.
  if (!is_reset_enough_) {
    sql::query_result now;
    if (try_run("SELECT DATABASE()," + capture_settings_sql(isolation_variable_), &now)) return false;
    if (sql::text(now.rows.at(0).at(0)) != initial_database_) return false;
    is_reset_enough_ = sql::text(now.rows.at(0).at(1)) == restore_sql_;
  }
  return *is_reset_enough_ || !try_run(restore_sql_);
}

std::string Session::isolation_assignment(sql::isolation level) const {
  static constexpr const char* levels[] = {"", "READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE"};
  const bool is_initial = level == sql::isolation::server_default;
  return isolation_variable_ + "='" +
         (is_initial ? initial_isolation_.c_str() : levels[static_cast<int>(level)]) + "'";
}

}  // namespace vow::mysql
