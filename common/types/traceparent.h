// The `traceparent` value of W3C Trace Context: version-trace_id-parent_id-flags.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace vow {

// Returns the trace id in a valid traceparent.
[[nodiscard]] inline std::string_view trace_id_of(std::string_view traceparent) {
  return traceparent.substr(3, 32);
}

// Returns `text` in version 00, which has 55 characters, or an empty string if it is malformed. A later
// version may append fields, which are dropped.
[[nodiscard]] inline std::string normalize_traceparent(std::string_view text) {
  constexpr std::string_view format = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const std::string_view known = text.substr(0, format.size());
  const auto fits = [](char c, char expected) {
    return expected == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
  };
  if (!std::ranges::equal(known, format, fits)) return {};

  // Version ff is invalid, and version 00 has no further fields.
  if (known.starts_with("ff")) return {};
  if (text != known && (known.starts_with("00") || text[known.size()] != '-')) return {};

  const auto is_zero = [](std::string_view id) {
    return id.find_first_not_of('0') == std::string_view::npos;
  };
  const std::string_view parent_id = known.substr(36, 16);
  if (is_zero(trace_id_of(known)) || is_zero(parent_id)) return {};

  return std::string("00").append(known.substr(2));
}

}  // namespace vow
