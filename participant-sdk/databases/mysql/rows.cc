// SQL dialect and row requests for MariaDB and MySQL.
#include "participant-sdk/databases/mysql/server.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::mysql {

const sql::dialect dialect{
    .now = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)",
    .text = "_utf8mb4 X'{}'",
    .bytes = "X'{}'",
    .text_of = "HEX(CONVERT({} USING utf8mb4))",
    .bytes_of = "HEX({})",
    .from_no_table = " FROM DUAL",
    // The update locks an existing row exclusively, like find(). INSERT IGNORE would take a shared lock, and
    // two transactions that share it could not update the row. LAST_INSERT_ID reveals that the row existed;
    // the affected row count does not if the connection uses CLIENT_FOUND_ROWS.
    .unless_there = "ON DUPLICATE KEY UPDATE state=IF(LAST_INSERT_ID(1),{}.state,NULL)",
    .quote = '`',
    .literal = [](const column_value& of) { return sql::with(dialect.text, sql::in_hex(of.text())); },
    .locking = " for update",
    // MariaDB releases shared locks at prepare, so reads take exclusive locks too.
    .keeping = " for update",
    // Always modify the row: after a crash, a prepared branch keeps locks only on the rows that it changed.
    .raising = "on duplicate key update token = greatest(token, values(token)), uses = uses + 1"};

bool answer_row(session& on, const std::string& version_column, const row_request& about) {
  sql::answer found;
  auto problem = on.try_run(sql::statement_for(about, dialect, version_column), &found);
  // The affected row count does not distinguish a higher token from an equal one.
  if (!problem && about.is == row_request::kind::fence)
    return answer_row(on, "token", {row_request::kind::expect, about.table, about.key, about.version});
  if (!problem) return found.changed > 0 || !found.rows.empty();
  const bool is_too_slow = problem->number == 1969 || problem->number == 3024;  // MariaDB, MySQL
  if (is_too_slow) problem->number = number::lock_wait_timeout;
  throw sql::failure(*problem);
}

}  // namespace vow::mysql
