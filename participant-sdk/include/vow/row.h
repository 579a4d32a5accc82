/// @file
/// How a row is named, for the locks and checks of resource.h: by its table, and by what the columns of its key hold.
#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace vow {

/// A number or a text. The database compares a text with columns of any type, such as "2026-01-31 12:00" with a time.
class column_value {
 public:
  /// Whichever it is given.
  column_value(std::string text) : text_(std::move(text)) {}
  /// Constructs a string value.
  column_value(const char* text) : text_(text) {}
  /// Constructs an integer value.
  template <std::integral Number>
  column_value(Number number) : text_(std::to_string(number)), is_number_(true) {}

  /// As a person would write it.
  [[nodiscard]] const std::string& text() const { return text_; }
  /// Returns whether the value is an integer.
  [[nodiscard]] bool is_number() const { return is_number_; }
  /// Compares the string representations, then the types.
  auto operator<=>(const column_value&) const = default;

 private:
  std::string text_;
  bool is_number_ = false;
};

/// The names of the key's columns, and what they hold: {{"shop", 3}, {"item", "tea"}}.
using row_key = std::map<std::string, column_value>;

/// What a transaction asks of a row beside its own statements.
struct row_request {
  /// The operation on the row.
  enum class kind : std::uint8_t {
    lock,     ///< for writing, until the transaction has ended
    keep,     ///< as it is, until then; others may do so too
    expect,   ///< as keep, if it has this version
    advance,  ///< from this version to the next one
    fence,  ///< as lock, if its token is no higher than this version, which becomes its token. A missing row is added
  };
  kind is = kind::lock;
  std::string table;  ///< a schema may stand before it: "shop.account"
  row_key key;
  column_value version = 0;  ///< for the last three kinds
  /// Returns whether the operation checks the row's version.
  [[nodiscard]] bool has_version() const { return is == kind::expect || is == kind::advance; }
};

}  // namespace vow
