/// @file
/// MariaDB and MySQL as participants (XA): work in them commits with the rest of the transaction, or not at
/// all.
///
/// @code
/// vow::mysql::resource payments{client, "payments-db",
///                               vow::mysql::connect_to({.user = "shop", .password = secret,
///                                                       .database = "shop"})};
/// client.run("pay", [&](vow::tx& tx) {
///   MYSQL* db = payments.enlist(tx);
///   vow::mysql::run(db, "UPDATE accounts SET ..."); // or with mysql_query() and its like
/// });
/// @endcode
///
/// The server refuses changes of tables, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and their like in a branch. Tables of
/// engines other than InnoDB take no part: what is written to them stays. `vow doctor` reports them.
///
/// The steps of an action run in local transactions of their own. All work runs in READ COMMITTED, unless the options say
/// otherwise.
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

/// An open connection, for Vow.
class handle {
 public:
  /// Vow closes it.
  handle(MYSQL* own) : is_(own, [](MYSQL* one) { ::mysql_close(one); }) {}
  /// From a pool of the program's own (options::keep_connections), to which the deleter returns it. Vow breaks off a
  /// connection that is in no state to be used again, so that pool has to look, by mysql_ping() for instance.
  handle(std::shared_ptr<MYSQL> lent) : is_(std::move(lent)), is_lent_(true) {}

  /// False: it was made of a null pointer.
  [[nodiscard]] bool is_open() const { return is_ != nullptr; }

 private:
  friend class connection;
  std::shared_ptr<MYSQL> is_;
  bool is_lent_ = false;
};

/// A connection of the client library, as the SDK uses it.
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
  /// The program's work may have thrown anything, so the server's last error on the connection tells.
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
  /// The last error on a connection.
  [[nodiscard]] static sql::problem problem_on(MYSQL* on) {
    return {::mysql_sqlstate(on), ::mysql_errno(on), ::mysql_error(on)};
  }

 private:
  handle on_;
  MYSQL* const handle_;
  char reconnects_ = 0;  // as the program wanted it
};

/// For programs that need no other settings.
struct parameters {
  std::string host = "127.0.0.1";
  std::uint16_t port = 3306;
  std::string socket;  ///< a path, instead of host and port
  std::string user;
  std::string password;
  std::string database;
  std::chrono::seconds connect_timeout{5};
  /// How long any statement may take, XA COMMIT too. After that the connection is given up.
  std::chrono::seconds statement_timeout{60};
};

/// Returns an open connection. Throws if it cannot connect. Called on several threads. What it has set in the session holds
/// in every branch: time zone, SQL mode, character set, and the checks of keys.
using connector = std::function<handle()>;

/// Connects by these parameters.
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

/// The same function, as the SDK takes it.
[[nodiscard]] inline sql::connect_function connections(connector connect) {
  static const int ready = ::mysql_library_init(0, nullptr, nullptr);  // once, before threads use it
  (void)ready;
  return [connect = std::move(connect)]() -> std::unique_ptr<sql::connection> {
    handle on = connect();
    return on.is_open() ? std::make_unique<connection>(std::move(on)) : nullptr;
  };
}

/// Thread-safe; the connections it hands out are not. Do not close them.
class resource final : public resource_of<MYSQL*> {
 public:
  /// Throws if the database cannot be reached, or cannot be used as it is set up: `vow doctor` says more.
  resource(client& of, std::string name, connector connect, options with = {})
      : resource_of(of, std::move(name), open(connections(std::move(connect)), std::move(with))) {}
};

using rows = std::vector<std::vector<std::string>>;  ///< NULL is empty

/// Runs a statement and returns all its rows at once. Throws a vow::error.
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
