/// @file
/// Statements with parameters on MariaDB and MySQL.
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "vow/mysql/api.h"
#include "vow/mysql/options.h"
#include "vow/sql.h"

namespace vow::mysql {

namespace detail {

[[noreturn]] inline void fail(MYSQL_STMT* statement, std::string_view sql, const std::string& operation) {
  const sql::error_info cause{::mysql_stmt_sqlstate(statement), ::mysql_stmt_errno(statement),
                              ::mysql_stmt_error(statement)};
  throw_error(report_error(statement->mysql, cause, sql), operation);
}

inline std::string describe(std::string_view sql) { return "\"" + std::string(sql.substr(0, 200)) + "\""; }

// Returns a binding that points into `argument`. The driver only reads through it.
inline MYSQL_BIND bind_argument(const sql::parameter& argument) {
  MYSQL_BIND binding{};
  const auto point_to = [&](enum_field_types type, const void* data, std::size_t size) {
    binding.buffer_type = type;
    binding.buffer = const_cast<void*>(size == 0 ? "" : data);
    binding.buffer_length = static_cast<unsigned long>(size);
  };

  const sql::parameter::value_type& value = argument.value();
  if (const auto* const integer = std::get_if<std::int64_t>(&value)) {
    point_to(MYSQL_TYPE_LONGLONG, integer, sizeof(*integer));
  } else if (const auto* const natural = std::get_if<std::uint64_t>(&value)) {
    point_to(MYSQL_TYPE_LONGLONG, natural, sizeof(*natural));
    binding.is_unsigned = true;
  } else if (const auto* const real = std::get_if<double>(&value)) {
    point_to(MYSQL_TYPE_DOUBLE, real, sizeof(*real));
  } else if (const auto* const text = std::get_if<std::string_view>(&value)) {
    point_to(MYSQL_TYPE_STRING, text->data(), text->size());
  } else if (const auto* const bytes = std::get_if<sql::parameter::bytes>(&value)) {
    point_to(MYSQL_TYPE_BLOB, bytes->data(), bytes->size());
  } else {
    binding.buffer_type = MYSQL_TYPE_NULL;
  }
  return binding;
}

// A prepared statement that runs once.
class statement {
 public:
  statement(MYSQL* conn, std::string_view sql) : sql_(sql), handle_(::mysql_stmt_init(conn)) {
    if (handle_ == nullptr) throw std::bad_alloc();
    check(::mysql_stmt_prepare(get(), sql.data(), static_cast<unsigned long>(sql.size())));
  }

  sql::query_result execute(std::span<const sql::parameter> arguments) {
    require_count(arguments.size());
    std::vector<MYSQL_BIND> bindings;
    for (const sql::parameter& argument : arguments) bindings.push_back(bind_argument(argument));
    if (!bindings.empty()) check(::mysql_stmt_bind_param(get(), bindings.data()));
    check(::mysql_stmt_execute(get()));

    sql::query_result output;
    if (!has_result_set()) {
      output.affected_rows = ::mysql_stmt_affected_rows(get());
      output.last_insert_id = ::mysql_stmt_insert_id(get());
    } else {
      fetch_rows(output);
    }

    skip_further_results();
    return output;
  }

 private:
  struct closer {
    void operator()(MYSQL_STMT* handle) const { (void)::mysql_stmt_close(handle); }
  };
  // The buffer for one column of the current row.
  struct column {
    // Holds any number or time, because the driver rounds a floating-point number to the buffer's size.
    std::array<char, 512> prefix{};
    unsigned long length = 0;
    std::remove_pointer_t<decltype(MYSQL_BIND::is_null)> is_null{};
  };

  [[nodiscard]] MYSQL_STMT* get() const { return handle_.get(); }
  [[nodiscard]] bool has_result_set() const { return ::mysql_stmt_field_count(get()) != 0; }
  void check(int status) const {
    if (status != 0) fail(get(), sql_, describe(sql_));
  }

  // The driver would read past the end of the bindings.
  void require_count(std::size_t arguments) const {
    const std::size_t expected = ::mysql_stmt_param_count(get());
    if (arguments == expected) return;

    constexpr unsigned wrong_arguments = 1210;
    const std::string message =
        "expected " + std::to_string(expected) + " arguments, but got " + std::to_string(arguments);
    throw_error({"HY000", wrong_arguments, message}, describe(sql_));
  }

  void fetch_rows(sql::query_result& output) {
    columns_.resize(::mysql_stmt_field_count(get()));
    std::vector<MYSQL_BIND> bindings;
    for (column& target : columns_) {
      MYSQL_BIND& binding = bindings.emplace_back(text_binding(target.prefix));
      binding.length = &target.length;
      binding.is_null = &target.is_null;
    }
    check(::mysql_stmt_bind_result(get(), bindings.data()));
    check(::mysql_stmt_store_result(get()));

    for (int status = ::mysql_stmt_fetch(get()); status != MYSQL_NO_DATA;
         status = ::mysql_stmt_fetch(get())) {
      if (status != MYSQL_DATA_TRUNCATED) check(status);
      auto& cells = output.rows.emplace_back();
      for (unsigned i = 0; i < columns_.size(); ++i) cells.push_back(read_cell(i));
    }
  }

  [[nodiscard]] std::optional<std::string> read_cell(unsigned index) const {
    const column& source = columns_[index];
    if (source.is_null) return std::nullopt;
    if (source.length <= source.prefix.size()) return std::string(source.prefix.data(), source.length);

    std::string whole(source.length, '\0');
    MYSQL_BIND binding = text_binding(whole);
    check(::mysql_stmt_fetch_column(get(), &binding, index, 0));
    return whole;
  }

  [[nodiscard]] static MYSQL_BIND text_binding(std::span<char> buffer) {
    MYSQL_BIND binding{};
    binding.buffer_type = MYSQL_TYPE_STRING;
    binding.buffer = buffer.data();
    binding.buffer_length = static_cast<unsigned long>(buffer.size());
    return binding;
  }

  // A procedure returns several results, and may fail after the first.
  void skip_further_results() const {
    constexpr int no_more_results = -1;
    for (;;) {
      // Recent versions of MariaDB's driver report an error if there is no result set to free.
      if (has_result_set()) check(::mysql_stmt_free_result(get()));

      const int status = ::mysql_stmt_next_result(get());
      if (status == no_more_results) return;
      check(status);
      if (has_result_set()) check(::mysql_stmt_store_result(get()));
    }
  }

  const std::string_view sql_;
  std::vector<column> columns_;  // must outlive the handle, which points into it
  const std::unique_ptr<MYSQL_STMT, closer> handle_;
};

}  // namespace detail

/// Throws the vow::error for a prepared statement that has failed. Call it from your own wrapper of
/// `mysql_stmt_execute()` before the statement is closed. Closing it clears the connection's error, after which
/// client::run() cannot tell that a deadlock or a lock timeout is transient. If the statement has `NOWAIT`,
/// pass its SQL as `operation`.
///
/// @code
/// if (mysql_stmt_execute(statement) != 0) vow::mysql::throw_error(statement);
/// @endcode
[[noreturn]] inline void throw_error(MYSQL_STMT* statement,
                                     const std::string& operation = "a prepared statement") {
  detail::fail(statement, operation, operation);
}

/// Same as the overload below, for arguments whose number is known only at run time.
inline sql::query_result execute(MYSQL* conn, std::string_view sql,
                                 std::span<const sql::parameter> arguments) {
  return detail::statement(conn, sql).execute(arguments);
}

/// Runs one statement whose `?` placeholders are bound to `arguments`, and returns its rows as strings. Takes
/// two round trips. Throws vow::error, which is retryable after a deadlock or a lock timeout.
///
/// @code
/// const auto id = vow::mysql::execute(db, "INSERT INTO payment (owner, cents) VALUES (?, ?)", owner, cents)
///                     .last_insert_id;
/// @endcode
template <class... Arguments>
  requires(std::constructible_from<sql::parameter, const Arguments&> && ...)
sql::query_result execute(MYSQL* conn, std::string_view sql, const Arguments&... arguments) {
  const std::array<sql::parameter, sizeof...(Arguments)> bound{sql::parameter(arguments)...};
  return execute(conn, sql, std::span<const sql::parameter>(bound));
}

}  // namespace vow::mysql
