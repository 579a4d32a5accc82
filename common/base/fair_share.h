// The rule by which principals share a limit: each may use at most as much as remains free
// (docs/operate/security/quotas.md). The owner of a limit counts its usage, and applies the rule with these
// functions.
#pragma once

#include <algorithm>
#include <cstddef>

namespace vow {

// Returns how much of the limit `max` remains free. The `total` usage may exceed the limit.
[[nodiscard]] constexpr std::size_t free_capacity(std::size_t total, std::size_t max) {
  return max - std::min(total, max);
}

// Returns true if a client may use more of the limit `max`. `weighted` is its usage times a weight, and may
// exceed the `total`. Alone, a client of weight w gets 1 / (1 + w) of the limit.
[[nodiscard]] constexpr bool is_within_weighted_share(std::size_t weighted, std::size_t total,
                                                      std::size_t max) {
  return weighted < free_capacity(total, max);
}

// Returns true if a principal that uses `own` of the `total` usage may use more of the limit `max`. `own` may
// be an overestimate.
[[nodiscard]] constexpr bool is_within_share(std::size_t own, std::size_t total, std::size_t max) {
  return is_within_weighted_share(std::min(own, total), total, max);
}

// Returns how much of the limit `max` one of `sessions` sessions may use: as much as remains free, but at
// least an equal part. It applies with and without principals.
[[nodiscard]] constexpr std::size_t session_share(std::size_t total, std::size_t max, std::size_t sessions) {
  return std::max(free_capacity(total, max), max / (std::max<std::size_t>(sessions, 1) + 1));
}

}  // namespace vow
