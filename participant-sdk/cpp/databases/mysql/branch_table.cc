#include "participant-sdk/cpp/databases/mysql/branch_table.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/error_watch.h"
#include "participant-sdk/cpp/databases/mysql/server.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"

#include "vow/action.h"

namespace vow::mysql {
namespace {

// Returns a statement runner whose errors name the branch and omit the SQL, which contains the payload.
sql::RunFunction make_runner(const preparation& id, Session& conn) {
  return [&id, &conn](const std::string& sql) {
    try {
      return conn.run(sql);
    } catch (const sql::failure& cause) {
      throw to_error(cause.info(), "accessing vow_branch for " + id.name(), id.xid);
    }
  };
}

// Returns the table's storage engine, or an empty string if the table is missing or invisible to this user.
std::string engine(Session& conn, const std::string& table) {
  const auto found =
      conn.run("SELECT engine FROM information_schema.tables WHERE table_schema=DATABASE() AND table_name='" +
               table + "'");
  return found.rows.empty() ? std::string() : sql::text(found.rows[0].at(0));
}

Server::Lease begin_local(Server& owner, const preparation& id) {
  Server::Lease conn = owner.connections().acquire_for_action();
  try {
    owner.connections().first_use(conn, [&](Session& session) {
      if (owner.config().isolation != isolation::read_committed) {
        session.run("SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
      }
      session.run("SAVEPOINT vow_work");
    });
  } catch (const sql::failure& cause) {
    throw to_error(cause.info(), "starting the local transaction of " + id.name(), id.xid);
  }
  return conn;
}

void commit(Session& conn, const preparation& id, bool has_written) {
  if (const auto problem = conn.try_run("RELEASE SAVEPOINT vow_work")) {
    if (problem->code == code::no_such_savepoint) throw failures::ended_by_application(id);
    throw to_error(*problem, "finishing the local transaction of " + id.name(), id.xid);
  }

  // Any error from COMMIT leaves the outcome unknown.
  try {
    conn.commit("COMMIT AND NO CHAIN NO RELEASE", has_written);
  } catch (const sql::failure& cause) {
    throw failures::local_commit_in_doubt(id, cause.what());
  }
}

// Returns true if the session can be reused. Without the savepoint, the application may have enabled
// autocommit. A session that earlier work has made read-only would fail every retry.
bool rollback(Session& conn) {
  const bool is_intact = !conn.try_run("RELEASE SAVEPOINT vow_work");
  const bool is_rolled_back = !conn.try_run("ROLLBACK AND NO CHAIN NO RELEASE");
  return is_intact && is_rolled_back && conn.may_write();
}

// Returns the table's database. Checks for the table first, because a user with access to it may lack the CREATE
// privilege.
std::string create_if_missing(Server& owner, const sql::TableSchema& schema) {
  const std::string name(schema.name);
  std::string location;
  owner.with_session("creating the table " + name, [&](Session& conn) {
    if (engine(conn, name).empty()) conn.run(std::string(schema.mysql));
    const std::string actual = engine(conn, name);
    if (actual != "InnoDB") throw failures::wrong_engine(name, actual, name);
    location = conn.initial_database();
  });
  return location;
}

}  // namespace

std::string Server::create_table_for(row_request::kind operation) {
  const sql::TableSchema& schema = sql::schema_for(operation);
  return fmt::format("{}.{}", create_if_missing(*this, schema), schema.name);
}

std::string RecordStore::create(const sql::TableSchema& schema) {
  const std::string location = create_if_missing(server_, schema);
  return fmt::format("{}.{}", sql::sql_quote(location, '`'), schema.name);
}

// MySQL's NOWAIT covers only row locks, and its shortest timeout for a table lock is a second. Other errors, such as
// a missing table or privilege, are left to the statement that uses the table.
bool RecordStore::is_locked(const sql::TableSchema& schema) {
  bool has_timed_out = false;
  server_.with_session(fmt::format("looking up the locks of {}", schema.name), [&](Session& conn) {
    const char* const query = conn.is_mariadb()
                                  ? "SELECT 1 FROM {} WHERE 1 = 0 FOR UPDATE NOWAIT"
                                  : "SELECT /*+ MAX_EXECUTION_TIME(200) */ 1 FROM {} WHERE 1 = 0 FOR UPDATE";
    try {
      conn.run(sql::substitute(query, schema.name));
    } catch (const sql::failure& cause) {
      if (Session::is_lost(cause.info())) throw;
      has_timed_out =
          cause.info().code == code::lock_wait_timeout || cause.info().code == code::query_timeout;
    }
  });
  return has_timed_out;
}

const char* RecordStore::writable_query() const { return Session::writable_query; }

void RecordStore::create_table() {
  create(sql::branch_schema);
  table_exists_ = true;
}

void RecordStore::detect_table() {
  server_.with_session("looking up the table vow_branch",
                       [&](Session& conn) { table_exists_ = engine(conn, "vow_branch") == "InnoDB"; });
}

void RecordStore::transact(const preparation& id, const transaction& work) {
  Server::Lease conn = begin_local(server_, id);
  bool is_committed = false;
  const ScopeExit end([&] {
    const bool is_clean = is_committed || rollback(*conn);
    if (is_clean) server_.recycle(std::move(conn));
  });

  const auto access_row = [&](const row_request& request) {
    try {
      return execute_row_request(*conn, server_.config().version_column, request);
    } catch (const sql::failure& cause) {
      if (is_retryable(cause.info())) {
        throw to_error(cause.info(), "accessing a row of " + request.table, id.xid);
      }
      throw;
    }
  };

  try {
    sql::RecordRows table(make_runner(id, *conn), dialect, conn->qualify("vow_branch"), access_row);
    void* const handle = conn->begin_work();
    const ErrorWatch watch(handle);
    work(handle, table);

    watch.note_last_error(*conn);
    if (const auto failure = watch.failure(id)) throw *failure;
    commit(*conn, id, table.has_written());
    is_committed = true;
  } catch (const error&) {
    throw;
  } catch (const refused&) {  // regardless of the connection's last error
    throw;
  } catch (const std::exception& cause) {
    // Make a transient error of the database retryable. Other exceptions of the application pass unchanged.
    const sql::error_info info = conn->describe_error(cause);
    if (!is_retryable(info)) throw;
    throw to_error(info, "the local transaction of " + id.name() + " (" + cause.what() + ")", id.xid);
  }
}

void RecordStore::with_table(const std::string& operation, const TableUse& use) {
  server_.with_session(operation, [&](Session& conn) {
    try {
      use([&](const std::string& sql) { return conn.run(sql); });
    } catch (const sql::failure& cause) {
      if (cause.info().code != code::no_such_table) throw;
    }
  });
}

void RecordStore::if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) {
  const std::string name(schema.name);
  server_.with_session("scanning " + name, [&](Session& conn) {
    if (engine(conn, name).empty()) return;
    use([&](const std::string& sql) { return conn.run(sql); }, conn.qualify(name));
  });
}

}  // namespace vow::mysql
