// Thin C++ wrappers around SQLite's C API: values, statements and errors.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "participant-sdk/cpp/databases/sql/values.h"

#include "vow/sqlite/functions.h"

namespace vow::sqlite {

// The application's SQLite functions. Null until bind_library() is called.
extern const functions* api;
// Sets `api`. Throws if a different copy of SQLite is already bound.
void bind_library(const functions& library);

// An error reported by SQLite.
struct EngineError : std::runtime_error {
  EngineError(sqlite3* database, int result);
  [[nodiscard]] bool is_busy() const { return code == SQLITE_BUSY || code == SQLITE_LOCKED; }
  int code;
};

// A value in its exact storage class.
struct Value {
  int type = SQLITE_NULL;
  std::int64_t integer = 0;
  double real = 0;
  std::string bytes = {};  // text or blob content

  bool operator==(const Value&) const = default;
  [[nodiscard]] static Value from_sqlite(sqlite3_value* source);
};
using Row = std::vector<Value>;

using sql::sql_quote;

// A connection with a cache of the adapter's prepared statements, most of which take longer to compile than
// to run. The application's statements are not cached.
class Engine {
 public:
  explicit Engine(sqlite3* conn) : conn_(conn) {}
  ~Engine() { clear_cache(); }
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  operator sqlite3*() const { return conn_; }  // NOLINT(google-explicit-constructor): for SQLite's functions
  [[nodiscard]] sqlite3_stmt* acquire(std::string_view sql);
  void release(sqlite3_stmt* stmt) noexcept;
  // Finalizes all cached statements. Must be called before the connection is closed.
  void clear_cache() noexcept;

 private:
  static constexpr std::size_t max_cached = 200;  // each table needs several

  sqlite3* const conn_;
  std::unordered_map<std::string, sqlite3_stmt*> cache_;  // keyed by SQL; null while in use
};

class Statement {
 public:
  Statement(sqlite3* database, std::string_view sql);
  Statement(Engine& conn, std::string_view sql)
      : database_(conn), cache_owner_(&conn), stmt_(conn.acquire(sql)) {}
  ~Statement();
  Statement(const Statement&) = delete;
  Statement& operator=(const Statement&) = delete;

  Statement& bind(int index, std::int64_t integer);
  Statement& bind(int index, std::string_view text);
  Statement& bind(int index, const Value& cell);
  Statement& bind_blob(int index, std::string_view bytes);
  Statement& bind_all(const Row& values, int first_index = 1);

  // Advances to the next row. Returns false when there are no more rows.
  bool step();
  void run();
  // Returns SQLite's result code.
  [[nodiscard]] int try_run();
  void reset();

  [[nodiscard]] int columns() const { return api->column_count(stmt_); }
  [[nodiscard]] std::int64_t integer(int index) const;
  [[nodiscard]] bool is_null(int index) const;
  [[nodiscard]] std::string text(int index) const;
  [[nodiscard]] std::string blob(int index) const;
  [[nodiscard]] Row current_row() const;

 private:
  Statement& checked(int result);
  [[nodiscard]] std::string bytes(const void* data, int index) const;

  sqlite3* database_;
  Engine* cache_owner_ = nullptr;
  sqlite3_stmt* stmt_;
};

// Runs one or more statements, and discards their rows.
void run_script(sqlite3* database, const std::string& sql);
// Runs a single statement and returns all its rows.
[[nodiscard]] sql::query_result query_all(sqlite3* database, const std::string& sql);

// These return the first column of the first row. `conn` is a sqlite3* or an engine.
[[nodiscard]] std::int64_t query_integer(auto& conn, std::string_view query) {
  Statement stmt(conn, query);
  return stmt.step() ? stmt.integer(0) : 0;
}
[[nodiscard]] std::string query_text(auto& conn, std::string_view query) {
  Statement stmt(conn, query);
  return stmt.step() ? stmt.text(0) : std::string();
}

// Resets all running statements, including the application's, which could prevent a transaction from ending.
void reset_statements(sqlite3* conn);

}  // namespace vow::sqlite
