// SQL dialect and row requests for MariaDB and MySQL.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/databases/mysql/server.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::mysql {

const sql::Dialect dialect{
    .now = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)",
    .text = "_utf8mb4 X'{}'",
    .bytes = "X'{}'",
    .text_to_hex = "HEX(CONVERT({} USING utf8mb4))",
    .bytes_to_hex = "HEX({})",
    .from_dual = " FROM DUAL",
    // The update locks an existing row exclusively, like find(). INSERT IGNORE would take a shared lock, and
    // two transactions that share it could not update the row. LAST_INSERT_ID reveals that the row existed;
    // the affected row count does not if the connection uses CLIENT_FOUND_ROWS.
    .on_conflict_ignore = "ON DUPLICATE KEY UPDATE state=IF(LAST_INSERT_ID(1),{}.state,NULL)",
    .quote = '`',
    .literal =
        [](const column_value& value) { return sql::substitute(dialect.text, sql::to_hex(value.text())); },
    .exclusive_lock = " for update",
    // MariaDB releases shared locks at prepare, so reads take exclusive locks too.
    .shared_lock = " for update",
    // Always modify the row: after a crash, a prepared branch keeps locks only on the rows that it changed.
    .fence_upsert = "on duplicate key update token = greatest(token, values(token)), uses = uses + 1"};

bool execute_row_request(Session& conn, const std::string& version_column, const row_request& request) {
  // MySQL may reject the DROP in a branch. It then rejects any use of that table too, or has reset the session.
  if (request.operation == row_request::kind::fence) (void)conn.try_run(conn.drop_shadow_sql("vow_fence"));
  sql::query_result found;
  auto problem = conn.try_run(sql::statement_for(request, dialect, version_column), &found);
  // The affected row count does not distinguish a higher token from an equal one.
  if (!problem && request.operation == row_request::kind::fence)
    return execute_row_request(conn, "token",
                               {row_request::kind::expect, request.table, request.key, request.version});
  if (!problem) return found.affected_rows > 0 || !found.rows.empty();
  const bool is_statement_timeout = problem->code == 1969 || problem->code == 3024;  // MariaDB, MySQL
  if (is_statement_timeout) problem->code = code::lock_wait_timeout;
  throw sql::failure(*problem);
}

// MariaDB identifies a lock's holder only by its session, which a prepared branch keeps. MySQL detaches the branch.
// InnoDB's tables are cached while other sessions poll them, so the result counts only if it shows this query.
bool Server::is_blocked_by(std::int64_t waiter, const std::string& xid,
                           const std::vector<std::int64_t>& prepared_sessions) {
  if (!is_mariadb_ || prepared_sessions.empty()) return false;
  const auto conn = open_unpooled();
  conn->run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
  const sql::query_result found =
      conn->run(fmt::format("SELECT 1 FROM information_schema.innodb_lock_waits "
                            "JOIN information_schema.innodb_trx w ON w.trx_id = requesting_trx_id "
                            "JOIN information_schema.innodb_trx h ON h.trx_id = blocking_trx_id "
                            "WHERE w.trx_mysql_thread_id = {} AND h.trx_mysql_thread_id IN ({}) AND EXISTS ("
                            "SELECT 1 FROM information_schema.innodb_trx "
                            "WHERE trx_mysql_thread_id = CONNECTION_ID() AND trx_query LIKE '%{}%')",
                            waiter, fmt::join(prepared_sessions, ","), sql::to_hex(xid)));
  conn->run("ROLLBACK");
  return !found.rows.empty();
}

}  // namespace vow::mysql
