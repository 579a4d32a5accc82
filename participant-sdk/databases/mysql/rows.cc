// SQL dialect and row requests for MariaDB and MySQL.
#include "participant-sdk/databases/mysql/server.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::mysql {

const sql::dialect dialect{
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

bool execute_row_request(session& conn, const std::string& version_column, const row_request& request) {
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

}  // namespace vow::mysql
