/// @file
/// Statements on SQLite, with and without parameters.
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <sqlite3.h>

#include "vow/sql.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

namespace detail {

using statement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;

[[noreturn]] inline void fail(sqlite3* conn, int result, const std::string& message) {
  const char* const path = sqlite3_db_filename(conn, "main");
  throw_error(conn, result & 0xff, message, path == nullptr ? "" : path);
}

inline void check(sqlite3* conn, int result) {
  if (result != SQLITE_OK) fail(conn, result, sqlite3_errmsg(conn));
}

// Compiles the first statement of `sql`, and removes it from there. Returns null if there is none.
inline statement prepare_next(sqlite3* conn, std::string_view& sql) {
  sqlite3_stmt* compiled = nullptr;
  const char* rest = sql.data();
  if (!sql.empty())
    check(conn, sqlite3_prepare_v2(conn, sql.data(), static_cast<int>(sql.size()), &compiled, &rest));
  sql.remove_prefix(static_cast<std::size_t>(rest - sql.data()));
  return {compiled, sqlite3_finalize};
}

// Returns SQLite's result code. An empty string needs a pointer too, or SQLite would bind NULL.
inline int bind_argument(sqlite3_stmt* target, int index, const sql::parameter& argument) {
  const sql::parameter::value_type& value = argument.value();
  if (const auto* const integer = std::get_if<std::int64_t>(&value)) {
    return sqlite3_bind_int64(target, index, *integer);
  }
  if (const auto* const natural = std::get_if<std::uint64_t>(&value)) {
    if (!std::in_range<std::int64_t>(*natural)) return SQLITE_TOOBIG;
    return sqlite3_bind_int64(target, index, static_cast<std::int64_t>(*natural));
  }
  if (const auto* const real = std::get_if<double>(&value)) return sqlite3_bind_double(target, index, *real);
  if (const auto* const text = std::get_if<std::string_view>(&value)) {
    return sqlite3_bind_text64(target, index, text->empty() ? "" : text->data(), text->size(), nullptr,
                               SQLITE_UTF8);
  }
  if (const auto* const bytes = std::get_if<sql::parameter::bytes>(&value)) {
    if (bytes->empty()) return sqlite3_bind_zeroblob(target, index, 0);
    return sqlite3_bind_blob64(target, index, bytes->data(), bytes->size(), nullptr);
  }
  return sqlite3_bind_null(target, index);
}

inline void bind_arguments(sqlite3* conn, sqlite3_stmt* target, std::span<const sql::parameter> arguments) {
  // SQLite would take a missing argument for NULL.
  const int expected = sqlite3_bind_parameter_count(target);
  if (std::cmp_not_equal(arguments.size(), expected)) {
    fail(conn, SQLITE_RANGE,
         "expected " + std::to_string(expected) + " arguments, but got " + std::to_string(arguments.size()));
  }

  int index = 0;
  for (const sql::parameter& argument : arguments) {
    ++index;
    const int result = bind_argument(target, index, argument);
    if (result != SQLITE_OK) fail(conn, result, "argument " + std::to_string(index) + " is too large");
  }
}

inline std::vector<std::optional<std::string>> read_row(sqlite3_stmt* source) {
  std::vector<std::optional<std::string>> cells;
  for (int i = 0; i < sqlite3_column_count(source); ++i) {
    std::optional<std::string>& cell = cells.emplace_back();
    if (sqlite3_column_type(source, i) == SQLITE_NULL) continue;

    const auto* const data = static_cast<const char*>(sqlite3_column_blob(source, i));
    cell.emplace(data, data + sqlite3_column_bytes(source, i));
  }
  return cells;
}

}  // namespace detail

/// Runs statements without parameters, like sqlite3_exec(). Throws vow::error, with the reason for any
/// rejection. Pass values with execute(), never by concatenation.
///
/// @code
/// vow::sqlite::run(stock.enlist(tx), "DELETE FROM cart_item; DELETE FROM cart");
/// @endcode
inline void run(sqlite3* conn, const std::string& sql) {
  detail::check(conn, sqlite3_exec(conn, sql.c_str(), nullptr, nullptr, nullptr));
}

/// Same as the overload below, for arguments whose number is known only at run time.
inline sql::query_result execute(sqlite3* conn, std::string_view sql,
                                 std::span<const sql::parameter> arguments) {
  const detail::statement statement = detail::prepare_next(conn, sql);
  if (statement == nullptr || detail::prepare_next(conn, sql) != nullptr) {
    detail::fail(conn, SQLITE_MISUSE, "execute() takes exactly one statement");
  }
  detail::bind_arguments(conn, statement.get(), arguments);

  sql::query_result output;
  int result = sqlite3_step(statement.get());
  while (result == SQLITE_ROW) {
    output.rows.push_back(detail::read_row(statement.get()));
    result = sqlite3_step(statement.get());
  }
  if (result != SQLITE_DONE) detail::check(conn, result);

  // After a query, these counters would describe an earlier statement.
  if (sqlite3_stmt_readonly(statement.get()) == 0) {
    output.affected_rows = static_cast<std::uint64_t>(sqlite3_changes(conn));
    output.last_insert_id = static_cast<std::uint64_t>(sqlite3_last_insert_rowid(conn));
  }
  return output;
}

/// Runs one statement whose `?` placeholders are bound to `arguments`, and returns its rows as strings. Throws
/// vow::error, with the reason for any rejection.
///
/// @code
/// const auto found = vow::sqlite::execute(stock.enlist(tx), "SELECT quantity FROM item WHERE id = ?", id);
/// const int quantity = std::stoi(found.rows.at(0).at(0).value());
/// @endcode
template <class... Arguments>
  requires(std::constructible_from<sql::parameter, const Arguments&> && ...)
sql::query_result execute(sqlite3* conn, std::string_view sql, const Arguments&... arguments) {
  const std::array<sql::parameter, sizeof...(Arguments)> bound{sql::parameter(arguments)...};
  return execute(conn, sql, std::span<const sql::parameter>(bound));
}

}  // namespace vow::sqlite
