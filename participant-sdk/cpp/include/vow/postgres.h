/// @file
/// Adapter for PostgreSQL. Each branch is a prepared transaction (PREPARE TRANSACTION).
///
/// @code
/// vow::postgres::resource orders{client, "orders-db",
///                                [] { return std::make_unique<pqxx::connection>(dsn); }};
/// client.run("place-order", [&](vow::tx& tx) {
///   pqxx::dbtransaction& db = orders.enlist(tx);
///   db.exec_params("insert into orders values ($1, $2)", id, amount);
/// });
/// @endcode
///
/// Set max_prepared_transactions on the server to at least max_connections. With its default of 0, a branch
/// that cannot commit in one phase throws misuse (VOW-5110), and all other features work.
///
/// A branch must not end its database transaction, run RESET ALL, or use temporary tables, NOTIFY, LISTEN or
/// cursors WITH HOLD. A branch that cannot be prepared is rolled back with an error that gives the cause.
/// Session state outlives the branch unless options::reset_session is set. PgBouncer in transaction mode is
/// supported; see options::phase_two_connect.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <pqxx/pqxx>
#if __has_include(<libpq-fe.h>)
#include <libpq-fe.h>
#else
#include <postgresql/libpq-fe.h>  // Debian
#endif

#include "vow/postgres/options.h"
#include "vow/resource.h"
#include "vow/sql.h"

namespace vow::postgres {

/// Function that opens a new connection on each call. Must be thread-safe. Session settings that it makes apply to every
/// branch. It may borrow the connection from the application's pool (see options::keep_connections), in which
/// case the deleter returns it. Vow closes a connection that is unfit for reuse, so the pool must validate
/// connections.
using connect_function = std::function<std::shared_ptr<pqxx::connection>()>;

class connection;

/// The libpqxx transaction of a branch or a snapshot. Vow begins and finishes it. It can be used wherever a
/// pqxx::dbtransaction is expected, including subtransactions and large objects.
class work final : public pqxx::dbtransaction {
 public:
#if PQXX_VERSION_MAJOR < 7
  /// Attaches to the connection on which the branch runs.
  explicit work(pqxx::connection& conn) : namedclass("vow::postgres::work"), dbtransaction(conn) {}
  ~work() override { End(); }
#else
  /// Attaches to the connection on which the branch runs.
  explicit work(pqxx::connection& conn) : dbtransaction(conn) { register_transaction(); }
  ~work() override { close(); }
#endif

 private:
  friend class connection;

#if PQXX_VERSION_MAJOR < 7
  void do_begin() override {}
  pqxx::result do_exec(const char sql[]) override { return direct_exec(sql); }
#endif
#if PQXX_VERSION_MAJOR < 8
  void do_commit() override { reject_commit(); }
  void do_abort() override {}
#else
  void do_commit(pqxx::sl) override { reject_commit(); }
  void do_abort(pqxx::sl) override {}
#endif

  [[noreturn]] static void reject_commit() {
    throw pqxx::usage_error(
        "commit() is not allowed on a branch or a snapshot: Vow finishes its transaction");
  }
};

/// Implementation of sql::connection for libpqxx 6.4 or later.
class connection final : public sql::connection {
 public:
  /// Wraps the connection and disables automatic reconnection on it.
  explicit connection(std::shared_ptr<pqxx::connection> conn) : conn_(std::move(conn)) {
    allow_reconnect(false);
  }
  ~connection() override {
    work_.reset();
    if (!conn_) return;
#if PQXX_VERSION_MAJOR < 7
    conn_->disconnect();
    allow_reconnect(true);
#else
    conn_->close();
#endif
  }

  sql::query_result run(const std::string& sql) override {
    try {
      return work_ ? convert(work_->exec(sql)) : run_with_libpq(sql);
    } catch (const sql::failure&) {
      throw;
    } catch (const std::exception& cause) {
      throw sql::failure(describe_error(cause));
    }
  }
  sql::query_result run_with_notices(const std::string& sql, std::string& notices) override {
    notice_collector collector(*conn_, notices);
    return run(sql);
  }
  void* begin_work() override {
    pqxx::dbtransaction* const handle = &work_.emplace(*conn_);
#if PQXX_VERSION_MAJOR < 7
    work_->Begin();
#endif
    return handle;
  }
  void end_work() override { work_.reset(); }
  [[nodiscard]] sql::error_info describe_error(const std::exception& thrown) const override {
    const bool is_lost = dynamic_cast<const pqxx::broken_connection*>(&thrown) != nullptr;
    return {.sqlstate = sqlstate_of(thrown),
            .code = 0,
            .message = thrown.what(),
            .connection_lost = is_lost || !conn_->is_open()};
  }
  [[nodiscard]] std::int64_t session_id() const override { return conn_->backendpid(); }
  [[nodiscard]] int socket() const override { return conn_->sock(); }
  void release_to_pool() override {
    allow_reconnect(true);
    conn_.reset();
  }

 private:
  // A scoped receiver of notices. Only their verbose form names the source function. errorhandler is
  // deprecated, but set_notice_handler() would replace the application's handler, which cannot be restored.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  class notice_collector final : public pqxx::errorhandler {
   public:
    notice_collector(pqxx::connection& conn, std::string& notices)
        : errorhandler(conn), conn_(conn), notices_(notices) {
      conn_.set_verbosity(verbosity::verbose);
    }
    ~notice_collector() override { conn_.set_verbosity(verbosity::normal); }

    bool operator()(const char notice[]) noexcept override {
      notices_ += notice;
      return true;
    }

   private:
#if PQXX_VERSION_MAJOR < 7
    using verbosity = pqxx::connection::error_verbosity;
#else
    using verbosity = pqxx::error_verbosity;
#endif
    pqxx::connection& conn_;
    std::string& notices_;
  };

  // Only libpqxx's class for large objects reveals the connection of libpq.
  struct libpq_access : pqxx::largeobject {
    static PGconn* connection_of(const work& transaction) {
      return static_cast<PGconn*>(raw_connection(transaction));
    }
  };
#pragma GCC diagnostic pop

  // Bypasses libpqxx, which would read the socket once or twice more to look for notifications.
  sql::query_result run_with_libpq(const std::string& sql) {
    const work exclusive(*conn_);  // throws if another transaction uses the connection
    PGconn* const raw = libpq_access::connection_of(exclusive);
    const std::unique_ptr<PGresult, void (*)(PGresult*)> result(PQexec(raw, sql.c_str()), PQclear);

    const ExecStatusType status = PQresultStatus(result.get());
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_EMPTY_QUERY)
      return convert(*result);

    const char* const sqlstate = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
    throw sql::failure({.sqlstate = sqlstate != nullptr ? sqlstate : "",
                        .code = 0,
                        .message = PQerrorMessage(raw),
                        .connection_lost = PQstatus(raw) != CONNECTION_OK});
  }
  // libpqxx 6 reconnects automatically by default.
  void allow_reconnect([[maybe_unused]] bool allow) {
#if PQXX_VERSION_MAJOR < 7
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    conn_->inhibit_reactivation(!allow);
#pragma GCC diagnostic pop
#endif
  }
  [[nodiscard]] static sql::query_result convert(const pqxx::result& source) {
    sql::query_result output;
    output.affected_rows = static_cast<std::uint64_t>(source.affected_rows());
    for (const auto& row : source) {
      auto& values = output.rows.emplace_back();
      for (const auto& field : row) {
        values.push_back(field.is_null() ? std::nullopt : std::optional<std::string>(field.c_str()));
      }
    }
    return output;
  }
  [[nodiscard]] static sql::query_result convert(PGresult& source) {
    sql::query_result output;
    output.affected_rows = std::strtoull(PQcmdTuples(&source), nullptr, 10);
    for (int row = 0; row < PQntuples(&source); ++row) {
      auto& values = output.rows.emplace_back();
      for (int column = 0; column < PQnfields(&source); ++column) {
        values.emplace_back();
        if (PQgetisnull(&source, row, column) == 0) values.back() = PQgetvalue(&source, row, column);
      }
    }
    return output;
  }
  [[nodiscard]] static std::string sqlstate_of(const std::exception& thrown) {
    // libpqxx has sent nothing, for example after abort(). The state means "function sequence error".
    if (dynamic_cast<const pqxx::usage_error*>(&thrown) != nullptr) return "HY010";

#if PQXX_VERSION_MAJOR >= 8
    const auto* failure = dynamic_cast<const pqxx::failure*>(&thrown);
    return failure != nullptr ? std::string(failure->sqlstate()) : std::string();
#else
    const auto* sql_failure = dynamic_cast<const pqxx::sql_error*>(&thrown);
    if (sql_failure != nullptr && !sql_failure->sqlstate().empty()) return sql_failure->sqlstate();

    // libpqxx 6 omits the SQLSTATE for some exception types, and some do not derive from sql_error.
    if (dynamic_cast<const pqxx::deadlock_detected*>(&thrown) != nullptr) return "40P01";
    if (dynamic_cast<const pqxx::serialization_failure*>(&thrown) != nullptr) return "40001";
    if (dynamic_cast<const pqxx::statement_completion_unknown*>(&thrown) != nullptr) return "40003";
    if (dynamic_cast<const pqxx::transaction_rollback*>(&thrown) != nullptr) return "40000";
    if (dynamic_cast<const pqxx::insufficient_privilege*>(&thrown) != nullptr) return "42501";
    if (dynamic_cast<const pqxx::feature_not_supported*>(&thrown) != nullptr) return "0A000";
    if (dynamic_cast<const pqxx::disk_full*>(&thrown) != nullptr) return "53100";
    if (dynamic_cast<const pqxx::out_of_memory*>(&thrown) != nullptr) return "53200";
    if (dynamic_cast<const pqxx::insufficient_resources*>(&thrown) != nullptr) return "53000";
    return {};
#endif
  }

  std::shared_ptr<pqxx::connection> conn_;
  std::optional<work> work_;
};

/// Adapts a connect function for open().
[[nodiscard]] inline sql::connect_function adapt(connect_function connect) {
  return [connect = std::move(connect)] {
    auto conn = connect();
    if (conn == nullptr) throw pqxx::broken_connection("the connect function returned null");
    return std::make_unique<connection>(std::move(conn));
  };
}

/// @private
struct detail::driver {
  static sql::connect_function adapt(connect_function connect) {
    return connect ? postgres::adapt(std::move(connect)) : nullptr;
  }
};

/// A PostgreSQL database. Thread-safe, but the object that enlist() returns is not.
///
/// @code
/// vow::postgres::resource orders{client, "orders-db",
///                                [] { return std::make_unique<pqxx::connection>(dsn); }};
/// @endcode
class resource final : public basic_resource<pqxx::dbtransaction&> {
 public:
  /// Connects to the database. Throws if it is unreachable or misconfigured; run `vow doctor` for details.
  resource(client& owner, std::string name, connect_function connect, options opts = {})
      : basic_resource(owner, std::move(name), open(adapt(std::move(connect)), std::move(opts))) {}
};

/// A PostgreSQL database that client::snapshot() reads. Thread-safe.
///
/// @code
/// const vow::postgres::reader billing{"orders-db", [] { return std::make_unique<pqxx::connection>(dsn); }};
/// @endcode
class reader final : public basic_reader<pqxx::dbtransaction&> {
 public:
  /// Constructs a reader. Each snapshot calls `connect`, which must lead to the primary, directly or through a
  /// pooler. It may borrow the connection from the application's pool.
  reader(resource_names resources, connect_function connect)
      : basic_reader(std::move(resources), open_reader(adapt(std::move(connect)))) {}
};

}  // namespace vow::postgres
