/// @file
/// Driver-independent interface to a database connection. postgres.h and mysql.h implement it with the
/// application's driver; the SDK library calls no driver directly. To use another driver, derive from
/// `connection` and pass a factory to postgres::open() or mysql::open().
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "vow/export.h"

namespace vow::sql {

/// Isolation level of a branch in its database.
enum class isolation : std::uint8_t { server_default, read_committed, repeatable_read, serializable };

/// Result of a statement. NULL values are nullopt.
struct query_result {
  std::vector<std::vector<std::optional<std::string>>> rows;
  std::uint64_t affected_rows = 0;   ///< Number of rows changed.
  std::uint64_t last_insert_id = 0;  ///< The generated key, after an INSERT. 0 in PostgreSQL.
};

/// An argument of mysql::execute() or sqlite::execute(). It refers to a string or to bytes without copying them.
class parameter {
 public:
  using bytes = std::span<const std::byte>;
  using value_type =
      std::variant<std::nullopt_t, std::int64_t, std::uint64_t, double, std::string_view, bytes>;

  /// Constructs NULL.
  parameter(std::nullopt_t) {}
  /// Constructs an integer.
  template <std::signed_integral Number>
  parameter(Number number) : value_(static_cast<std::int64_t>(number)) {}
  /// Constructs an unsigned integer. A bool becomes 0 or 1.
  template <std::unsigned_integral Number>
  parameter(Number number) : value_(static_cast<std::uint64_t>(number)) {}
  /// Constructs a floating-point number.
  template <std::floating_point Number>
  parameter(Number number) : value_(static_cast<double>(number)) {}
  /// Constructs a string.
  parameter(std::string_view text) : value_(text) {}
  /// Constructs a string.
  parameter(const std::string& text) : value_(std::string_view(text)) {}
  /// Constructs a string, or NULL for a null pointer.
  parameter(const char* text) {
    if (text != nullptr) value_ = std::string_view(text);
  }
  /// Constructs a binary string, for example from the result of std::as_bytes().
  template <std::size_t Size>
  parameter(std::span<const std::byte, Size> data) : value_(bytes(data)) {}
  /// Constructs the optional's value, or NULL.
  template <class Value>
  parameter(const std::optional<Value>& maybe) {
    if (maybe) value_ = parameter(*maybe).value_;
  }

  /// Returns the value.
  [[nodiscard]] const value_type& value() const { return value_; }

 private:
  value_type value_ = std::nullopt;
};

/// Error reported by a database or its driver.
struct error_info {
  std::string sqlstate;          ///< Empty if the driver does not provide it.
  unsigned code = 0;             ///< Vendor error code, or 0 if there is none.
  std::string message;           ///< Error message.
  bool connection_lost = false;  ///< The connection is unusable; the statement may have taken effect.
};

/// Exception thrown when a statement fails.
class VOW_EXPORT failure : public std::runtime_error {
 public:
  /// Constructs an exception whose what() is the database's message.
  explicit failure(error_info info) : runtime_error(info.message), info_(std::move(info)) {}
  /// Returns the database's error.
  [[nodiscard]] const error_info& info() const noexcept { return info_; }

 private:
  error_info info_;
};

/// A connection to a database server. Not thread-safe. The destructor closes it unless release_to_pool() was
/// called. It must never reconnect automatically: later statements would run outside their transaction and be
/// autocommitted.
class VOW_EXPORT connection {
 public:
  connection() = default;
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  virtual ~connection() = default;

  /// Runs a statement, or several separated by semicolons if the database allows that, and returns the last
  /// result. Throws `failure`.
  virtual query_result run(const std::string& sql) = 0;
  /// Same as run(), but also appends the server's notices to `notices`, including the names of their source
  /// functions. Required for PostgreSQL, where only a notice reveals that a commit has not reached the
  /// synchronous standbys.
  virtual query_result run_with_notices([[maybe_unused]] const std::string& sql,
                                        [[maybe_unused]] std::string& notices) {
    throw failure({.sqlstate = "HYC00", .message = "the driver does not implement run_with_notices()"});
  }
  /// Runs statements that return no rows, in one round trip if the driver can. Throws the first `failure`;
  /// the statements after it may have run too.
  virtual void run_pipelined(const std::vector<std::string>& statements) {
    for (const std::string& sql : statements) run(sql);
  }
  /// Returns a pointer to the driver object that the application uses. It is valid until end_work().
  virtual void* begin_work() = 0;
  /// Invalidates the pointer that begin_work() returned.
  virtual void end_work() {}
  /// Returns the database error behind an exception that the application's work threw.
  [[nodiscard]] virtual error_info describe_error(const std::exception& thrown) const = 0;
  /// Returns the session ID that the server sent in its handshake.
  [[nodiscard]] virtual std::int64_t session_id() const = 0;
  /// Returns the descriptor of the socket, which Vow shuts down at a deadline. With -1, a frozen server
  /// blocks forever.
  [[nodiscard]] virtual int socket() const = 0;
  /// Resets the session state. Returns false if the reset fails or the driver does not support it.
  virtual bool reset() { return false; }
  /// Releases the connection for reuse by the application's pool. Called last, and only if the session is in
  /// the state in which the connect function returned it.
  virtual void release_to_pool() {}
};

/// Function that opens a connection or takes one from a pool. Must be thread-safe and must not return null.
/// Vow waits 5 s for a new connection. The function should have a timeout too, because the resource's
/// destructor waits for it.
using connect_function = std::function<std::unique_ptr<connection>()>;

/// A connect_function that also accepts the connect function of an adapter's resource, such as a
/// postgres::connect_function.
template <class Driver>
class any_connect_function : public connect_function {
 public:
  /// Constructs an empty function.
  any_connect_function(std::nullptr_t = nullptr) {}
  /// Wraps a function that returns a sql::connection.
  template <std::invocable Function>
    requires std::convertible_to<std::invoke_result_t<Function>, std::unique_ptr<connection>>
  any_connect_function(Function connect) : connect_function(std::move(connect)) {}
  /// Wraps a function that returns the driver's connection.
  template <std::invocable Function>
  any_connect_function(Function connect) : connect_function(Driver::adapt(std::move(connect))) {}
};

}  // namespace vow::sql
