/// @file
/// Row keys and row operations for the locks, version checks and messages in resource.h.
#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace vow {

/// An integer or a string. The database converts a string to the column's type, such as "2026-01-31 12:00" to
/// a timestamp.
class column_value {
 public:
  /// Constructs a string value.
  column_value(std::string text) : text_(std::move(text)) {}
  /// Constructs a string value.
  column_value(const char* text) : text_(text) {}
  /// Constructs an integer value.
  template <std::integral Number>
  column_value(Number number) : text_(std::to_string(number)), is_number_(true) {}

  /// Returns the value as an unquoted string.
  [[nodiscard]] const std::string& text() const { return text_; }
  /// Returns whether the value is an integer.
  [[nodiscard]] bool is_number() const { return is_number_; }
  /// Compares the string representations, then the types.
  auto operator<=>(const column_value&) const = default;

 private:
  std::string text_;
  bool is_number_ = false;
};

/// A map from key columns to their values, such as {{"shop", 3}, {"item", "tea"}}.
using row_key = std::map<std::string, column_value>;

/// A lock, version check or insert of one row, which a database adapter executes.
struct row_request {
  /// The operation on the row.
  enum class kind : std::uint8_t {
    lock,         ///< takes an exclusive lock until the transaction finishes
    lock_shared,  ///< takes a shared lock until the transaction finishes
    expect,       ///< takes a shared lock if the row has `version`
    advance,      ///< increments the version if the row has `version`
    fence,        ///< locks or inserts the row and sets its token to `version`, unless the token is greater
    publish,      ///< inserts the row into vow_outbox, with `values`
    once,         ///< inserts the row into vow_inbox; the result is false if it exists
    lock_key,     ///< same as fence, for the row that stands for the key of a message
  };
  kind operation = kind::lock;
  std::string table;  ///< may be schema-qualified, as in "shop.account"
  row_key key;
  column_value version = 0;  ///< used by expect, advance and fence
  /// The other columns for publish. `payload` is binary, and the rest are text.
  std::map<std::string, std::string> values{};
  /// Returns whether the operation checks the row's version.
  [[nodiscard]] bool has_version() const { return operation == kind::expect || operation == kind::advance; }
  /// Returns whether the operation is a write of publish() or once().
  [[nodiscard]] bool is_message() const {
    return operation == kind::publish || operation == kind::once || operation == kind::lock_key;
  }
};

}  // namespace vow
