#include "participant-sdk/cpp/databases/postgres/branch_table.h"

#include <cstdint>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/begin.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/scope_exit.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t create_table_lock = 0x766f772e'6d616b65;  // "vow.make"

error local_transaction_error(const preparation& id, const sql::error_info& cause) {
  return failures::local_transaction_failed.retryable_if(is_connection_lost(cause) || is_retryable(cause))(
      id, cause.message);
}

// The commit also proves that the standbys have a row that was only found, because locking that row is a write.
void commit(Session& conn, const preparation& id) {
  const auto found = conn.run(fmt::format("select current_setting('{}', true)", marker_setting));
  if (sql::text(found.rows.at(0)[0]) != id.name()) throw failures::ended_by_application(id);
  try {
    conn.run_replicated("set constraints all immediate; " + conn.restore_sql(Session::Ending::other) +
                        "commit");
  } catch (const sql::failure& cause) {
    const sql::error_info info = conn.describe_error(cause);
    if (is_outcome_unknown(info)) throw failures::local_commit_in_doubt(id, info.message);
    throw local_transaction_error(id, info);
  }
}

}  // namespace

// Checks for the table first, because a role with access to it may lack the CREATE privilege. The lock is
// needed because concurrent CREATE TABLE statements can fail despite IF NOT EXISTS.
void create_if_missing(Session& conn, std::string_view name, std::string_view statement) {
  const auto exists = [&] {
    return sql::is_true(conn.run(fmt::format("select to_regclass('{}') is not null", name)).rows.at(0)[0]);
  };
  if (exists()) return;
  try {
    conn.run(fmt::format("select pg_advisory_xact_lock({}); {}", create_table_lock, statement));
  } catch (const sql::failure& cause) {
    // Losing the race against another role or a migration can raise an error that looks permanent.
    if (is_connection_lost(conn.describe_error(cause)) || !exists()) throw;
  }
}

void RecordStore::create_table() {
  server_.with_session("creating the table vow_branch", [](Session& conn) {
    create_if_missing(conn, "vow_branch", sql::branch_schema.postgres);
  });
  detect_table();
}

void RecordStore::detect_table() {
  const sql::query_result found = server_.read("looking up the table vow_branch", R"(
      select quote_ident(nspname) || '.vow_branch' from pg_catalog.pg_class t
        join pg_catalog.pg_namespace n on n.oid = relnamespace
       where t.oid = to_regclass('vow_branch') and has_table_privilege(t.oid, 'select')
         and has_table_privilege(t.oid, 'insert') and has_table_privilege(t.oid, 'update')
         and has_table_privilege(t.oid, 'delete'))");
  const std::lock_guard lock(mutex_);
  table_ = found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
}

std::string RecordStore::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

void RecordStore::transact(const preparation& id, const transaction& work) {
  Server::Lease conn = server_.acquire(Server::Purpose::step);
  begin_transaction(server_, conn, id, {.lock_timeout = server_.config().lock_timeout});
  bool is_committed = false;
  // Earlier work may have made the session read-only. It is then closed, or it would fail every retry.
  bool is_read_only = false;
  const sdk::ScopeExit end([&] {
    if (is_committed) return conn.release();
    if (!is_read_only) rollback_and_release(conn);
  });
  // The application may have changed the role.
  const auto run = [&](const std::string& sql) { return conn->run_as_login(sql); };
  const auto access_row = [&](const row_request& request) {
    try {
      return server_.execute_row_request(*conn, request);
    } catch (const sql::failure& cause) {
      const sql::error_info info = conn->describe_error(cause);
      if (is_connection_lost(info) || is_retryable(info)) throw local_transaction_error(id, info);
      throw;
    }
  };
  try {
    sql::RecordRows rows(run, dialect, table_exists() ? table() : "vow_branch", access_row);
    work(conn->begin_work(), rows);
    commit(*conn, id);
    conn->end_work();
    is_committed = true;
  } catch (const error&) {
    throw;
  } catch (const std::exception& cause) {
    // Report transient database errors as retryable; rethrow the application's other exceptions.
    const sql::error_info info = conn->describe_error(cause);
    is_read_only = info.sqlstate == "25006";
    const bool is_sdk_statement = dynamic_cast<const sql::failure*>(&cause) != nullptr;
    if (is_sdk_statement || is_connection_lost(info) || is_retryable(info))
      throw local_transaction_error(id, info);
    throw;
  }
}

void RecordStore::with_table(const std::string& operation, const TableUse& use) {
  // Behind a pooler, another client may have left a search_path that hides the table. Temporary tables come
  // first unless pg_temp is listed.
  const std::string name = table();
  const std::string path =
      name.empty() ? "" : "set local search_path = " + name.substr(0, name.rfind('.')) + ", pg_temp; ";
  server_.with_session(operation, [&](Session& conn) {
    try {
      use([&](const std::string& sql) { return conn.run(path + sql); });
    } catch (const sql::failure& cause) {
      if (cause.info().sqlstate != "42P01") throw;
    }
  });
}

}  // namespace vow::postgres
