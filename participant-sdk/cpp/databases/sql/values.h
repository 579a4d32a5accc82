// Helpers for reading query results (vow/sql.h) and for encoding values in statements.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "vow/sql.h"

namespace vow::sql {

// These conversions map NULL to an empty string, 0 and false.
[[nodiscard]] inline std::string text(const std::optional<std::string>& cell) { return cell.value_or(""); }
[[nodiscard]] inline std::int64_t number(const std::optional<std::string>& cell) {
  return cell ? std::strtoll(cell->c_str(), nullptr, 10) : 0;
}
[[nodiscard]] inline bool is_true(const std::optional<std::string>& cell) {
  return cell == "t" || cell == "1";
}

// Returns the first column as integers.
[[nodiscard]] inline std::vector<std::int64_t> numbers(const query_result& result) {
  std::vector<std::int64_t> output;
  for (const auto& row : result.rows) output.push_back(number(row.at(0)));
  return output;
}

// Returns two hexadecimal digits for each byte.
[[nodiscard]] inline std::string to_hex(std::string_view bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    text += digits[static_cast<unsigned char>(c) >> 4];
    text += digits[static_cast<unsigned char>(c) & 15];
  }
  return text;
}

// Reverses to_hex(). The digits may be in upper case.
[[nodiscard]] inline std::string from_hex(std::string_view digits) {
  const auto digit = [](char c) {
    if (c <= '9') return c - '0';
    const int lowercase = c | ' ';
    return lowercase - 'a' + 10;
  };

  std::string bytes;
  bytes.reserve(digits.size() / 2);
  for (std::size_t i = 0; i + 1 < digits.size(); i += 2) {
    bytes += static_cast<char>(digit(digits[i]) << 4 | digit(digits[i + 1]));
  }
  return bytes;
}

// Returns the FNV-1a hash. Must never change: all SDK versions must agree. `seed` chains calls.
[[nodiscard]] inline std::uint64_t fnv1a(std::string_view bytes, std::uint64_t seed = 0xcbf29ce484222325) {
  for (const char c : bytes) seed = (seed ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return seed;
}

// Quotes an identifier or string for SQL, doubling any embedded quotes.
[[nodiscard]] inline std::string sql_quote(std::string_view name, char quote = '"') {
  std::string output(1, quote);
  for (const char c : name) output.append(c == quote ? 2 : 1, c);
  return output + quote;
}

}  // namespace vow::sql
