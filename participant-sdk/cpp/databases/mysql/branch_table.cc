#include "participant-sdk/cpp/databases/mysql/branch_table.h"

#include <utility>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/server.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/scope_exit.h"

#include "vow/action.h"

namespace vow::mysql {

std::string qualified_table(const std::string& database) {
  return database.empty() ? "vow_branch" : sql::sql_quote(database, '`') + ".vow_branch";
}

namespace {

// Returns a statement runner whose errors name the branch and omit the SQL, which contains the payload.
sql::RunFunction make_runner(const preparation& id, Session& conn) {
  return [&id, &conn](const std::string& sql) {
    sql::query_result result;
    if (const auto problem = conn.try_run(sql, &result))
      throw to_error(*problem, "accessing vow_branch for " + id.name(), id.xid);
    return result;
  };
}

// Returns the table's storage engine, or an empty string if the table is missing or invisible to this user.
std::string engine(Session& conn, const std::string& table) {
  const auto found = conn.run(
      "SELECT engine FROM information_schema.tables WHERE table_schema=DATABASE() AND "
      "table_name='" +
      table + "'");
  return found.rows.empty() ? std::string() : sql::text(found.rows[0].at(0));
}

// Any error from COMMIT leaves the outcome unknown.
void commit(Session& conn, const preparation& id) {
  // DROP succeeds only if the work has hidden vow_branch, so that the row's changes would not be durable.
  const auto problem = conn.try_run_all(
      {"RELEASE SAVEPOINT vow_work", "DROP TEMPORARY TABLE " + qualified_table(conn.initial_database())});
  if (!problem || problem->code == code::no_such_savepoint) throw failures::ended_by_application(id);
  const bool is_drop_forbidden = problem->code == 1787 || problem->code == 3748;  // by MySQL's GTID mode
  if (problem->code != code::unknown_table && !is_drop_forbidden)
    throw to_error(*problem, "finishing the local transaction of " + id.name(), id.xid);
  if (const auto commit_error = conn.try_finish({"COMMIT AND NO CHAIN NO RELEASE"}))
    throw failures::local_commit_in_doubt(id, commit_error->message);
}

// Checks for the table first, because a user with access to it may lack the CREATE privilege.
void create_if_missing(Session& conn, const std::string& name, std::string_view statement) {
  if (engine(conn, name).empty()) conn.run(std::string(statement));
  if (const std::string actual = engine(conn, name); actual != "InnoDB")
    throw failures::wrong_engine(name, actual, name);
}

}  // namespace

// Uses an unpooled connection, because the caller's branch may hold the last pooled one.
std::string Server::create_fence_table() {
  const auto conn = open_unpooled();
  create_if_missing(*conn, "vow_fence", sql::fence_schema.mysql);
  return conn->initial_database() + ".vow_fence";
}

void RecordStore::create_table() {
  Server::Lease conn = server_.acquire();
  create_if_missing(*conn, "vow_branch", sql::branch_schema.mysql);
  release_session(std::move(conn));
  table_exists_ = true;
}

void RecordStore::detect_table() {
  Server::Lease conn = server_.acquire();
  table_exists_ = engine(*conn, "vow_branch") == "InnoDB";
  release_session(std::move(conn));
}

void RecordStore::transact(const preparation& id, const transaction& work) {
  Server::Lease conn = server_.acquire(Server::Instant::max(), /*autocommit=*/false);
  bool is_committed = false;
  // The reset rolls back uncommitted work.
  const sdk::ScopeExit end(
      [&] { is_committed ? server_.recycle(std::move(conn)) : release_session(std::move(conn)); });
  if (const auto problem = conn->try_run_for_records("SAVEPOINT vow_work"))
    throw to_error(*problem, "starting the local transaction of " + id.name(), id.xid);
  const auto access_row = [&](const row_request& request) {
    try {
      return execute_row_request(*conn, server_.config().version_column, request);
    } catch (const sql::failure& cause) {
      if (is_retryable(cause.info()))
        throw to_error(cause.info(), "accessing a row of " + request.table, id.xid);
      throw;
    }
  };
  try {
    sql::RecordRows table(make_runner(id, *conn), dialect, qualified_table(conn->initial_database()),
                          access_row);
    work(conn->connection().begin_work(), table);
    commit(*conn, id);
    is_committed = true;
  } catch (const error&) {
    throw;
  } catch (const refused&) {  // regardless of the connection's last error
    throw;
  } catch (const std::exception& cause) {
    // Report transient database errors as retryable; rethrow the application's other exceptions.
    const sql::error_info info = conn->connection().describe_error(cause);
    if (!is_retryable(info)) throw;
    throw to_error(info, "the local transaction of " + id.name() + " (" + cause.what() + ")", id.xid);
  }
}

void RecordStore::with_table(const std::string& operation, const TableUse& use) {
  Server::Lease conn = server_.acquire();
  try {
    conn->connection().run(conn->drop_shadow_sql());
    use([&](const std::string& sql) { return conn->connection().run(sql); });
  } catch (const sql::failure& cause) {
    if (cause.info().code != code::no_such_table) throw to_error(cause.info(), operation);
  }
  release_session(std::move(conn));
}

}  // namespace vow::mysql
