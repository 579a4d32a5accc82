// SQL dialect and row requests for MariaDB and MySQL.
#include <atomic>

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
    // The limit overrides the application's sql_select_limit.
    .exclusive_lock = " limit 18446744073709551615 for update",
    // MariaDB releases shared locks at prepare, so reads take exclusive locks too.
    .shared_lock = " limit 18446744073709551615 for update",
    // Always modify the row: after a crash, a prepared branch keeps locks only on the rows that it changed.
    .fence_upsert = "on duplicate key update token = greatest(token, values(token)), uses = uses + 1",
    .inbox_upsert = "on duplicate key update duplicates = duplicates + 1",
    .raise_bound =
        "INSERT INTO {0} VALUES ({1}, {2}) ON DUPLICATE KEY UPDATE deadline = GREATEST(deadline, {2})",
    .probe =
        "INSERT INTO {0} VALUES ({1}, 0, 0) "
        "ON DUPLICATE KEY UPDATE probes = probes + 1, nonce = LAST_INSERT_ID(nonce)",
    .delete_oldest = "DELETE FROM {0} WHERE {1} ORDER BY {2} LIMIT {3}"};

namespace {

// Runs a statement that may wait for a row, and returns the number of rows that it has read or changed.
std::uint64_t count_locked_rows(Session& conn, const std::string& statement) {
  try {
    const sql::query_result result = conn.run(statement);
    return result.affected_rows + result.rows.size();
  } catch (const sql::failure& cause) {
    sql::error_info info = cause.info();
    const bool is_statement_timeout = info.code == 1969 || info.code == 3024;  // MariaDB, MySQL
    if (is_statement_timeout) info.code = code::lock_wait_timeout;
    throw sql::failure(info);
  }
}

}  // namespace

bool execute_row_request(Session& conn, const std::string& version_column, const row_request& request) {
  const std::uint64_t count = count_locked_rows(conn, sql::statement_for(request, dialect, version_column));
  if (request.operation == row_request::kind::once) return count == 1;  // an update counts as two rows
  if (request.operation != row_request::kind::fence) return count > 0;

  // The affected row count does not distinguish a higher token from an equal one.
  return execute_row_request(conn, "token",
                             {row_request::kind::expect, request.table, request.key, request.version});
}

// InnoDB recovers and replicates only the locks of changed rows, so this changes an integer version and
// changes it back.
bool pin_version(Session& conn, const std::string& version_column, const row_request& request) {
  const std::string& version = request.version.text();
  const std::int64_t number = sql::number(version);
  if (std::to_string(number) != version) return execute_row_request(conn, version_column, request);

  // Unlike an increment, flipping the lowest bit cannot overflow the column.
  const std::string column = sql::sql_quote(version_column, '`');
  const std::string original = fmt::format("{} = '{}'", column, number);
  const std::string flipped = fmt::format("{} = '{}'", column, number ^ 1);
  const std::uint64_t count =
      count_locked_rows(conn, sql::update_statement(request, dialect, flipped) + " and " + original);
  if (count == 0) return false;

  const std::uint64_t restored = count_locked_rows(conn, sql::update_statement(request, dialect, original));
  if (restored != count) {
    throw sql::failure(
        {.sqlstate = "21000", .message = "the key must identify one row without the version column"});
  }
  return true;
}

// MariaDB identifies a lock's holder only by its session, which a prepared branch keeps. MySQL detaches the
// branch. InnoDB's tables are cached while other sessions poll them, so the result counts only if it shows
// this query.
bool Server::is_blocked_by(std::int64_t session, const preparation& waiter,
                           const std::vector<std::int64_t>& prepared_sessions) {
  if (prepared_sessions.empty()) return false;

  static std::atomic<std::uint64_t> query_count{0};
  const std::uint64_t query_number = ++query_count;
  const std::string query_tag = sql::to_hex(waiter.xid) + std::to_string(query_number);

  Lease conn = connections_.acquire_control();
  conn->run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
  const sql::query_result found =
      conn->run(fmt::format("SELECT 1 FROM information_schema.innodb_lock_waits "
                            "JOIN information_schema.innodb_trx w ON w.trx_id = requesting_trx_id "
                            "JOIN information_schema.innodb_trx h ON h.trx_id = blocking_trx_id "
                            "WHERE w.trx_mysql_thread_id = {} AND h.trx_mysql_thread_id IN ({}) AND EXISTS ("
                            "SELECT 1 FROM information_schema.innodb_trx "
                            "WHERE trx_mysql_thread_id = CONNECTION_ID() AND trx_query LIKE '%{}%')",
                            session, fmt::join(prepared_sessions, ","), query_tag));
  conn->run("ROLLBACK");
  conn.release();
  return !found.rows.empty();
}

}  // namespace vow::mysql
