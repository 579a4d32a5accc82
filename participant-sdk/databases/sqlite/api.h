// Thin C++ wrappers around SQLite's C API: values, statements and errors.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "participant-sdk/databases/sql/values.h"

#include "vow/sqlite/functions.h"

namespace vow::sqlite {

// The application's SQLite functions. Null until bind_library() is called.
extern const functions* api;
// Sets `api`. Throws if a different copy of SQLite is already bound.
void use(const functions& of);

// An error reported by SQLite.
struct engine_error : std::runtime_error {
  engine_error(sqlite3* database, int result);
  [[nodiscard]] bool is_busy() const { return code == SQLITE_BUSY || code == SQLITE_LOCKED; }
  int code;
};

// A value in its exact storage class.
struct value {
  int type = SQLITE_NULL;
  std::int64_t integer = 0;
  double real = 0;
  std::string bytes = {};  // text or blob content

  bool operator==(const value&) const = default;
  [[nodiscard]] static value of(sqlite3_value* from);
};
using row = std::vector<value>;

using sql::in_quotes;

// A connection with a cache of the adapter's prepared statements, most of which take longer to compile than
// to run. The application's statements are not cached.
class engine {
 public:
  explicit engine(sqlite3* on) : on_(on) {}
  ~engine() { forget(); }
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  operator sqlite3*() const { return on_; }  // NOLINT(google-explicit-constructor): for SQLite's functions
  [[nodiscard]] sqlite3_stmt* take(std::string_view sql);
  void give_back(sqlite3_stmt* one) noexcept;
  // Finalizes all cached statements. Must be called before the connection is closed.
  void forget() noexcept;

 private:
  static constexpr std::size_t kept_max = 200;  // each table needs several

  sqlite3* const on_;
  std::unordered_map<std::string, sqlite3_stmt*> kept_;  // keyed by SQL; null while in use
};

class statement {
 public:
  statement(sqlite3* database, std::string_view sql);
  statement(engine& on, std::string_view sql) : database_(on), kept_by_(&on), is_(on.take(sql)) {}
  ~statement();
  statement(const statement&) = delete;
  statement& operator=(const statement&) = delete;

  statement& bind(int at, std::int64_t integer);
  statement& bind(int at, std::string_view text);
  statement& bind(int at, const value& of);
  statement& bind_blob(int at, std::string_view bytes);
  statement& bind_all(const row& values, int from = 1);

  // Advances to the next row. Returns false when there are no more rows.
  bool step();
  void run();
  // Returns SQLite's result code.
  [[nodiscard]] int try_run();
  void reset();

  [[nodiscard]] int columns() const { return api->column_count(is_); }
  [[nodiscard]] std::int64_t integer(int at) const;
  [[nodiscard]] bool is_null(int at) const;
  [[nodiscard]] std::string text(int at) const;
  [[nodiscard]] std::string blob(int at) const;
  [[nodiscard]] row whole() const;

 private:
  statement& checked(int result);
  [[nodiscard]] std::string bytes(const void* data, int at) const;

  sqlite3* database_;
  engine* kept_by_ = nullptr;
  sqlite3_stmt* is_;
};

void execute(sqlite3* database, const std::string& sql);
// Runs a single statement and returns all its rows.
[[nodiscard]] sql::answer answer_to(sqlite3* database, const std::string& sql);

// These return the first column of the first row. `conn` is a sqlite3* or an engine.
[[nodiscard]] std::int64_t integer_of(auto& on, std::string_view query) {
  statement asked(on, query);
  return asked.step() ? asked.integer(0) : 0;
}
[[nodiscard]] std::string text_of(auto& on, std::string_view query) {
  statement asked(on, query);
  return asked.step() ? asked.text(0) : std::string();
}

// Resets all running statements, including the application's, which could prevent a transaction from ending.
void reset_statements(sqlite3* on);

}  // namespace vow::sqlite
