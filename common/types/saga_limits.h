// The limits on the name and the input of a saga, which the agent checks before it starts one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace vow::sagas {

inline constexpr std::size_t max_name_bytes = 64;
inline constexpr std::size_t max_input_bytes = std::size_t{64} * 1024;

// Returns whether `text` can name a saga, a step, a signal or a service: 1 to 64 letters, digits, '-' or '_'.
[[nodiscard]] inline bool is_valid_name(std::string_view text) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
  };
  return !text.empty() && text.size() <= max_name_bytes && std::all_of(text.begin(), text.end(), is_allowed);
}

}  // namespace vow::sagas
