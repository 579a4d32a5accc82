/// @file
/// A connection to a database server, as the SDK uses it. postgres.h and mysql.h implement it with the user's driver;
/// nothing else of the SDK calls one. With another driver, derive from `connection`, and give
/// postgres::open() or mysql::open() a function that makes it.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "vow/export.h"

namespace vow::sql {

/// How a branch's work in its database is kept apart from that of others.
enum class isolation : std::uint8_t { as_the_server_has_it, read_committed, repeatable_read, serializable };

/// What a statement returned. A value that is NULL is none.
struct answer {
  std::vector<std::vector<std::optional<std::string>>> rows;
  std::uint64_t changed = 0;      ///< how many rows it has changed
  std::uint64_t inserted_id = 0;  ///< MySQL's LAST_INSERT_ID; other databases: 0
};

/// What a database said against a statement.
struct problem {
  std::string sqlstate;          ///< empty: the driver does not tell
  unsigned number = 0;           ///< the database's own number; 0: it has none
  std::string words;             ///< its message
  bool connection_lost = false;  ///< the statement may have taken effect or not; the connection is unusable
};

/// Thrown for a statement that failed.
class VOW_EXPORT failure : public std::runtime_error {
 public:
  /// Its text is that of the database.
  explicit failure(problem about) : runtime_error(about.words), about_(std::move(about)) {}
  /// What the database said.
  [[nodiscard]] const problem& about() const noexcept { return about_; }

 private:
  problem about_;
};

/// Closes the connection when it is destroyed, unless it was handed back. One thread uses it at a time. It must never
/// reconnect by itself: the next statements would run outside of their transaction, and each would be committed alone.
class VOW_EXPORT connection {
 public:
  connection() = default;
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  virtual ~connection() = default;

  /// Runs a statement; several, with semicolons between, if the database takes them. Returns the answer to the
  /// last one. Throws failure.
  virtual answer run(const std::string& sql) = 0;
  /// What the program works with: a pointer to the driver's own object. It is used until end_work().
  virtual void* begin_work() = 0;
  /// Invalidates the pointer that begin_work() returned.
  virtual void end_work() {}
  /// What the database said, if the program's work threw this.
  [[nodiscard]] virtual problem problem_of(const std::exception& thrown) const = 0;
  /// By which the server named the session in its greeting.
  [[nodiscard]] virtual std::int64_t number() const = 0;
  /// Makes the session as new, if the driver has a function for that. False: it has none, or the function failed.
  virtual bool reset() { return false; }
  /// The last call, if the session is as it was when the connect function returned it: then a pool of the program's own may
  /// use the connection again.
  virtual void hand_back() {}
  /// Whether the last statement is known to have changed rows, without asking the server.
  [[nodiscard]] virtual bool has_just_changed_rows() const { return false; }
};

/// Opens a connection, or takes one from a pool; never null. Called on any thread, also on several at once.
using connect_function = std::function<std::unique_ptr<connection>()>;

}  // namespace vow::sql
