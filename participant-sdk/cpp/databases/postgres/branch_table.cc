#include "participant-sdk/cpp/databases/postgres/branch_table.h"

#include <cstdint>

#include <fmt/format.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Must never change: all SDK versions share this lock.
constexpr std::int64_t create_table_lock = 0x766f772e'6d616b65;  // "vow.make"

error local_transaction_error(const preparation& id, const sql::error_info& cause) {
  return failures::local_transaction_failed.retryable_if(is_retryable(cause))(id, cause.message);
}

// Throws unless the transaction is intact. Deferred triggers are the application's work, so they have no
// timeout.
void check_transaction(Session& conn, const preparation& id) {
  conn.set_deadline(sql::Instant::max());
  const auto found =
      conn.run(Session::after_work_sql + std::string("select pg_catalog.current_setting('vow.nonce', true)"));
  conn.clear_deadline();
  if (found.rows.at(0)[0] != std::to_string(id.nonce)) throw failures::ended_by_application(id);
}

void commit(Session& conn, const preparation& id, bool has_written) {
  check_transaction(conn, id);
  try {
    conn.commit(conn.commit_sql(), has_written);
  } catch (const sql::failure& cause) {
    const sql::error_info info = conn.describe_error(cause);
    if (is_outcome_unknown(info)) throw failures::local_commit_in_doubt(id, info.message);
    throw local_transaction_error(id, info);
  }
}

// Returns the table's schema, or an empty string if the table is missing.
std::string find_schema(Session& conn, std::string_view name) {
  const auto found = conn.run(fmt::format(
      "select nspname from pg_catalog.pg_class t join pg_catalog.pg_namespace n on n.oid = relnamespace "
      "where t.oid = to_regclass('{}')::oid",
      name));
  return found.rows.empty() ? std::string() : sql::text(found.rows[0].at(0));
}

}  // namespace

// Checks for the table first, because a role with access to it may lack the CREATE privilege. The lock is
// needed because concurrent CREATE TABLE statements can fail despite IF NOT EXISTS.
std::string create_if_missing(Session& conn, std::string_view name, std::string_view statement) {
  std::string schema = find_schema(conn, name);
  if (!schema.empty()) return schema;

  // Let the loser of a race fail at its first statement. CREATE INDEX would wait for the winner's branches,
  // even with IF NOT EXISTS.
  constexpr std::string_view condition = "if not exists ";
  std::string strict(statement);
  strict.erase(strict.find(condition), condition.size());

  try {
    conn.run(fmt::format("select pg_advisory_xact_lock({}); {}", create_table_lock, strict));
  } catch (const sql::failure& cause) {
    // Another process or a migration may have won.
    if (Session::is_lost(cause.info()) || find_schema(conn, name).empty()) throw;
  }
  return find_schema(conn, name);
}

std::string RecordStore::create(const sql::TableSchema& schema) {
  std::string location;
  server_.with_session(fmt::format("creating the table {}", schema.name), [&](Session& conn) {
    location = create_if_missing(conn, schema.name, schema.postgres);
  });
  return fmt::format("{}.{}", sql::sql_quote(location), schema.name);
}

// A request that has not been granted counts too, because later statements queue behind it.
bool RecordStore::is_locked(const sql::TableSchema& schema) {
  const std::string query = fmt::format(
      "select 1 from pg_catalog.pg_locks where relation = to_regclass('{}')::oid "
      "and database = (select oid from pg_catalog.pg_database where datname = current_database()) "
      "and mode in ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')",
      schema.name);
  return !server_.read(fmt::format("looking up the locks of {}", schema.name), query).rows.empty();
}

void RecordStore::read_role(identity& found) {
  const sql::query_result role = server_.read(
      "reading the role", "select rolname, rolsuper from pg_catalog.pg_roles where rolname = current_user");

  const auto& row = role.rows.at(0);
  found.role = sql::text(row.at(0));
  found.is_superuser = sql::is_true(row.at(1));
}

const char* RecordStore::writable_query() const { return Session::writable_query; }

void RecordStore::create_table() {
  create(sql::branch_schema);
  detect_table();
}

void RecordStore::detect_table() {
  const sql::query_result found = server_.read("looking up the table vow_branch", R"(
      select quote_ident(nspname) || '.vow_branch' from pg_catalog.pg_class t
        join pg_catalog.pg_namespace n on n.oid = relnamespace
       where t.oid = to_regclass('vow_branch')::oid and has_table_privilege(t.oid, 'select')
         and has_table_privilege(t.oid, 'insert') and has_table_privilege(t.oid, 'update')
         and has_table_privilege(t.oid, 'delete'))");
  const std::lock_guard lock(mutex_);
  table_ = found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
}

std::string RecordStore::branch_table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

void RecordStore::transact(const preparation& id, const transaction& work) {
  Server::Lease conn = server_.connections().acquire_for_action();
  server_.begin_transaction(conn, {.id = id, .deadline = sql::Instant::max()});

  // Roll back on failure, and release the connection to the pool. A lease that is not released closes its
  // connection. That is needed after a read-only error: earlier work may have made the session read-only, and
  // it would then fail every retry.
  bool is_committed = false;
  bool must_close = false;
  const ScopeExit end([&] {
    if (must_close) return;
    const bool is_clean = is_committed || conn->try_rollback();
    if (is_clean) conn.release();
  });

  // Access vow_branch under the login role, because the application's role may lack the privileges.
  const auto run = [&](const std::string& sql) { return conn->run_as_login(sql); };

  // Row requests concern the application's tables, so they keep its role. Their errors pass through the
  // callback, which may catch or replace them, so a read-only error must be noted here.
  const auto access_row = [&](const row_request& request) {
    try {
      return server_.execute_row_request(*conn, request);
    } catch (const sql::failure& cause) {
      const sql::error_info info = conn->describe_error(cause);
      if (is_read_only(info)) must_close = true;
      if (is_retryable(info)) throw local_transaction_error(id, info);
      throw;
    }
  };

  try {
    // If the table was not detected, use its plain name, so that the server finds it or reports the cause.
    sql::RecordRows rows(run, dialect, table_exists() ? branch_table() : "vow_branch", access_row);
    work(conn->begin_work(), rows);
    commit(*conn, id, rows.has_written());
    is_committed = true;
  } catch (const error&) {
    throw;  // already translated
  } catch (const std::exception& cause) {
    const sql::error_info info = conn->describe_error(cause);
    if (is_read_only(info)) must_close = true;

    // Translate the failures of the SDK's statements, and the retryable ones of the application's. Its other
    // exceptions pass unchanged.
    const bool is_sdk_statement = dynamic_cast<const sql::failure*>(&cause) != nullptr;
    if (is_sdk_statement || is_retryable(info)) throw local_transaction_error(id, info);
    throw;
  }
}

void RecordStore::with_table(const std::string& operation, const TableUse& use) {
  use_table(operation, use, /*is_replicated=*/false);
}

void RecordStore::with_replicated_table(const std::string& operation, const TableUse& use) {
  use_table(operation, use, /*is_replicated=*/true);
}

// Behind a pooler, another client may have left a search_path that hides the table. Temporary tables come
// first unless pg_temp is listed.
std::string RecordStore::search_path_sql() const {
  const std::string name = branch_table();
  return name.empty() ? "" : "set local search_path = " + name.substr(0, name.rfind('.')) + ", pg_temp; ";
}

void RecordStore::use_table(const std::string& operation, const TableUse& use, bool is_replicated) {
  const std::string path = search_path_sql();

  server_.with_session(operation, [&](Session& conn) {
    try {
      use([&](const std::string& sql) {
        return is_replicated ? conn.run_replicated(conn.durable_sql() + path + sql) : conn.run(path + sql);
      });
    } catch (const sql::failure& cause) {
      if (cause.info().sqlstate != "42P01") throw;  // undefined_table
    }
  });
}

void RecordStore::if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) {
  server_.with_session(fmt::format("scanning {}", schema.name), [&](Session& conn) {
    const std::string location = find_schema(conn, schema.name);
    if (location.empty()) return;

    // Behind a pooler, the session has no lock timeout of its own.
    const auto run = [&](const std::string& sql) {
      return conn.run("set local lock_timeout = 2000; " + sql);
    };
    use(run, fmt::format("{}.{}", sql::sql_quote(location), schema.name));
  });
}

}  // namespace vow::postgres
