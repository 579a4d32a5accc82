// The rule by which principals share a limit (docs/operate/security/quotas.md).
#pragma once

#include <algorithm>
#include <cstddef>

namespace vow {

// Returns true if a principal that uses `own` of the `total` usage may use more of the limit `max`: it may
// use at most as much as remains free. `own` may be an overestimate.
[[nodiscard]] constexpr bool is_within_share(std::size_t own, std::size_t total, std::size_t max) {
  return std::min(own, total) + total < max;
}

// Returns how much of the limit `max` one of `sessions` sessions may use: as much as remains free, but at
// least an equal part. It applies with and without principals.
[[nodiscard]] constexpr std::size_t session_share(std::size_t total, std::size_t max, std::size_t sessions) {
  return std::max(max - std::min(max, total), max / (std::max<std::size_t>(sessions, 1) + 1));
}

}  // namespace vow
