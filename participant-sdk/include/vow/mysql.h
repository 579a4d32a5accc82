/// @file
/// Adapter for MariaDB and MySQL. Each branch is an XA transaction.
///
/// @code
/// vow::mysql::resource payments{client, "payments-db",
///                               vow::mysql::connect_to({.user = "shop", .password = secret,
///                                                       .database = "shop"})};
/// client.run("pay", [&](vow::tx& tx) {
///   MYSQL* db = payments.enlist(tx);
///   vow::mysql::run(db, "UPDATE accounts SET ..."); // or use the C API
/// });
/// @endcode
///
/// The server rejects DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and similar statements in a branch. Only
/// InnoDB tables are transactional: writes to other tables are never rolled back. `vow doctor` reports such
/// tables.
///
/// Branches run at options::isolation, READ COMMITTED by default. The callbacks of an action run in separate
/// local transactions, always at READ COMMITTED.
#pragma once

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <sys/socket.h>

#include "vow/mysql/api.h"
#include "vow/mysql/options.h"
#include "vow/resource.h"
#include "vow/sql.h"

namespace vow::mysql {

/// An open connection that the application passes to Vow.
class handle {
 public:
  /// Takes ownership of the connection.
  handle(MYSQL* own) : is_(own, [](MYSQL* one) { ::mysql_close(one); }) {}
  /// Borrows a connection from the application's pool (see options::keep_connections); the deleter returns
  /// it. Vow shuts down the socket of a connection that is unfit for reuse, so the pool must validate
  /// connections, for example with mysql_ping().
  handle(std::shared_ptr<MYSQL> lent) : is_(std::move(lent)), is_lent_(true) {}

  /// Returns false if constructed from a null pointer.
  [[nodiscard]] bool is_open() const { return is_ != nullptr; }

 private:
  friend class connection;
  std::shared_ptr<MYSQL> is_;
  bool is_lent_ = false;
};

/// Implementation of sql::connection for the MariaDB and MySQL C API.
class connection final : public sql::connection {
 public:
  /// Wraps the connection and disables automatic reconnection on it.
  explicit connection(handle on) : on_(std::move(on)), handle_(on_.is_.get()) {
    ::mysql_get_option(handle_, MYSQL_OPT_RECONNECT, &reconnects_);
    const char off = 0;
    ::mysql_options(handle_, MYSQL_OPT_RECONNECT, &off);
  }
  ~connection() override {
    if (!on_.is_lent_ || !on_.is_) return;
    ::mysql_options(handle_, MYSQL_OPT_RECONNECT, &reconnects_);
#ifdef MARIADB_BASE_VERSION
    (void)::shutdown(::mysql_get_socket(handle_), SHUT_RDWR);
#else
    (void)::shutdown(handle_->net.fd, SHUT_RDWR);
#endif
  }
  /// Returns the driver's connection.
  [[nodiscard]] MYSQL* get() const { return handle_; }

  sql::answer run(const std::string& sql) override { return answer_to(handle_, sql); }
  void* begin_work() override { return handle_; }
  /// Returns the connection's last error, since the C API throws no exceptions of its own.
  [[nodiscard]] sql::problem problem_of(const std::exception&) const override { return problem_on(handle_); }
  [[nodiscard]] std::int64_t number() const override {
    return static_cast<std::int64_t>(::mysql_thread_id(handle_));
  }
  bool reset() override { return ::mysql_reset_connection(handle_) == 0; }
  void hand_back() override {
    ::mysql_options(handle_, MYSQL_OPT_RECONNECT, &reconnects_);
    on_.is_.reset();
  }
  [[nodiscard]] bool has_just_changed_rows() const override {
    const std::uint64_t changed = ::mysql_affected_rows(handle_);
    return ::mysql_field_count(handle_) == 0 && changed != 0 && changed != ~std::uint64_t{0};
  }

  /// Runs a statement on any connection. Throws sql::failure.
  [[nodiscard]] static sql::answer answer_to(MYSQL* on, const std::string& sql) {
    if (::mysql_real_query(on, sql.data(), static_cast<unsigned long>(sql.size())) != 0)
      throw sql::failure(problem_on(on));
    const std::unique_ptr<MYSQL_RES, void (*)(MYSQL_RES*)> result(::mysql_store_result(on),
                                                                  ::mysql_free_result);
    if (result == nullptr && ::mysql_field_count(on) != 0) throw sql::failure(problem_on(on));
    if (result == nullptr) return {{}, ::mysql_affected_rows(on), ::mysql_insert_id(on)};
    sql::answer all;
    while (const MYSQL_ROW row = ::mysql_fetch_row(result.get())) {
      const unsigned long* const lengths = ::mysql_fetch_lengths(result.get());
      auto& cells = all.rows.emplace_back(::mysql_num_fields(result.get()));
      for (std::size_t i = 0; i < cells.size(); ++i) {
        if (row[i] != nullptr) cells[i].emplace(row[i], lengths[i]);
      }
    }
    return all;
  }
  /// Returns the last error on a connection.
  [[nodiscard]] static sql::problem problem_on(MYSQL* on) {
    return {::mysql_sqlstate(on), ::mysql_errno(on), ::mysql_error(on)};
  }

 private:
  handle on_;
  MYSQL* const handle_;
  char reconnects_ = 0;  // the application's original setting
};

/// Basic connection settings for connect_to().
struct parameters {
  std::string host = "127.0.0.1";
  std::uint16_t port = 3306;
  std::string socket;  ///< Unix socket path; overrides host and port.
  std::string user;
  std::string password;
  std::string database;
  std::chrono::seconds connect_timeout{5};
  /// Timeout for any statement, including XA COMMIT. The connection is closed when it expires.
  std::chrono::seconds statement_timeout{60};
};

/// Function that returns an open connection or throws. Must be thread-safe. The time zone, SQL mode,
/// character set and key checks that it sets apply to every branch.
using connector = std::function<handle()>;

/// Returns a connect function that uses the given settings.
[[nodiscard]] inline std::function<MYSQL*()> connect_to(parameters where) {
  return [where = std::move(where)] {
    std::unique_ptr<MYSQL, void (*)(MYSQL*)> handle(::mysql_init(nullptr), ::mysql_close);
    const auto set = [&](mysql_option which, std::chrono::seconds time) {
      const auto seconds = static_cast<unsigned>(time.count());
      ::mysql_options(handle.get(), which, &seconds);
    };
    set(MYSQL_OPT_CONNECT_TIMEOUT, where.connect_timeout);
    set(MYSQL_OPT_READ_TIMEOUT, where.statement_timeout);
    set(MYSQL_OPT_WRITE_TIMEOUT, where.statement_timeout);
    const bool by_socket = !where.socket.empty();
    const MYSQL* const is_connected = ::mysql_real_connect(
        handle.get(), by_socket ? nullptr : where.host.c_str(), where.user.c_str(), where.password.c_str(),
        where.database.empty() ? nullptr : where.database.c_str(), where.port,
        by_socket ? where.socket.c_str() : nullptr, 0);
    if (is_connected == nullptr) {
      throw_failed(
          connection::problem_on(handle.get()),
          "connecting to " + (by_socket ? where.socket : where.host + ":" + std::to_string(where.port)));
    }
    return handle.release();
  };
}

/// Adapts a connect function for open().
[[nodiscard]] inline sql::connect_function connections(connector connect) {
  // Must run once, before any thread connects.
  static const int ready = ::mysql_library_init(0, nullptr, nullptr);
  (void)ready;
  return [connect = std::move(connect)]() -> std::unique_ptr<sql::connection> {
    handle on = connect();
    return on.is_open() ? std::make_unique<connection>(std::move(on)) : nullptr;
  };
}

/// A MariaDB or MySQL database. Thread-safe, but the connections that enlist() returns are not. Do not close
/// them.
class resource final : public resource_of<MYSQL*> {
 public:
  /// Connects to the database. Throws if it is unreachable or misconfigured; run `vow doctor` for details.
  resource(client& of, std::string name, connector connect, options with = {})
      : resource_of(of, std::move(name), open(connections(std::move(connect)), std::move(with))) {}
};

using rows = std::vector<std::vector<std::string>>;  ///< Result rows. NULL is returned as an empty string.

/// Runs a statement and returns all its rows. Throws vow::error.
inline rows run(MYSQL* on, const std::string& sql) {
  rows all;
  try {
    for (auto& row : connection::answer_to(on, sql).rows) {
      auto& cells = all.emplace_back();
      for (auto& cell : row) cells.push_back(std::move(cell).value_or(""));
    }
  } catch (const sql::failure& why) {
    throw_failed(why.about(), "\"" + sql.substr(0, 200) + "\"");
  }
  return all;
}

}  // namespace vow::mysql
