// Labels of transactions and sagas, such as "order=4711". They serve only for searching, and are not unique.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"

namespace vow {

using Labels = std::vector<std::string>;

inline constexpr std::size_t max_labels = 16;
inline constexpr std::size_t max_label_bytes = 128;

// The start of the label that an SDK puts on a retried transaction. The xid of the first attempt follows.
inline constexpr std::string_view retry_label_prefix = "retry_of=";

// Returns whether `text` is a name of letters, digits, '_', '-' and '.', then '=' and a printable value.
[[nodiscard]] inline bool is_valid_label(std::string_view text) {
  constexpr std::string_view name_characters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
  const std::size_t name_end = text.find_first_not_of(name_characters);
  const bool has_name = name_end != 0 && name_end != std::string_view::npos && text[name_end] == '=';
  return has_name && text.size() <= max_label_bytes && is_printable(text);
}

// Returns whether `wanted` is one of the labels, or is empty.
[[nodiscard]] inline bool matches_label(const Labels& labels, std::string_view wanted) {
  return wanted.empty() || std::ranges::find(labels, wanted) != labels.end();
}

// Returns the xid in a retry label, or an empty string for any other label. A search for the label also
// returns the transaction with that xid, which has no such label.
[[nodiscard]] inline std::string_view first_attempt_xid(std::string_view label) {
  return label.starts_with(retry_label_prefix) ? label.substr(retry_label_prefix.size()) : std::string_view();
}

// Returns an upper estimate of the memory that the labels own.
[[nodiscard]] inline std::size_t label_bytes(const Labels& labels) {
  std::size_t bytes = 0;
  for (const std::string& label : labels) bytes += label.size() + 2 * sizeof(std::string);
  return bytes;
}

}  // namespace vow
