#include "participant-sdk/databases/mysql/session.h"

#include <utility>

#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/sql/values.h"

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

session::session(std::unique_ptr<sql::connection> conn) : connection_(std::move(conn)) {
  if (connection_ == nullptr) throw failures::no_connection();
  // MySQL has server_uuid and MariaDB has server_uid; both survive restarts. A clone may share the ID, so the
  // port and data directory distinguish clones on one host.
  for (const auto& row :
       run("SHOW SESSION VARIABLES WHERE Variable_name IN ('server_uuid', 'server_uid', "
           "'server_id', 'hostname', 'port', 'datadir', 'xa_detach_on_prepare', 'tx_isolation', "
           "'transaction_isolation')")
           .rows) {
    if (row.at(0) == "xa_detach_on_prepare") {
      server_.detaches_at_prepare = row.at(1) == "ON";
      detach_condition_ =
          server_.detaches_at_prepare ? " AND @@xa_detach_on_prepare" : " AND NOT @@xa_detach_on_prepare";
    } else if (sql::text(row.at(0)).ends_with("_isolation")) {
      isolation_variable_ = sql::text(row.at(0));
    } else {
      server_.identity += sql::text(row.at(0)) + "=" + sql::text(row.at(1)) + " ";
    }
  }
  const auto row =
      run("SELECT DATABASE(), VERSION(), CONNECTION_ID(), " + capture_settings_sql(isolation_variable_))
          .rows.at(0);
  initial_database_ = sql::text(row.at(0));
  id_ = sql::number(row.at(2));
  restore_sql_ = sql::text(row.at(3));
  server_.is_mariadb = sql::text(row.at(1)).find("MariaDB") != std::string::npos;
}

std::optional<sql::error_info> session::try_run(const std::string& sql, sql::query_result* out) {
  try {
    sql::query_result result = connection_->run(sql);
    if (out != nullptr) *out = std::move(result);
    return std::nullopt;
  } catch (const sql::failure& cause) {
    return cause.info();
  }
}

std::optional<sql::error_info> session::try_run(const std::string& first, const std::string& second) {
  if (server_.is_mariadb) return try_run("BEGIN NOT ATOMIC " + first + "; " + second + "; END");
  const auto problem = try_run(first);
  return problem ? problem : try_run(second);
}

sql::query_result session::run(const std::string& sql) {
  sql::query_result result;
  if (const auto problem = try_run(sql, &result)) throw to_error(*problem, "\"" + sql.substr(0, 200) + "\"");
  return result;
}

std::string session::unchanged_condition() const {
  return "COALESCE(DATABASE(),'')=x'" + sql::to_hex(initial_database_) + "'" + detach_condition_;
}

bool session::reset() {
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

std::string session::isolation_assignment(sql::isolation level) const {
  static constexpr const char* levels[] = {"", "READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE"};
  if (level == sql::isolation::server_default) return {};
  return isolation_variable_ + "='" + levels[static_cast<int>(level)] + "'";
}

}  // namespace vow::mysql
