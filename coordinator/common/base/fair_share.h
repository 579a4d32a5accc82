// The rule by which principals share a limit (docs/security/quotas.md).
#pragma once

#include <algorithm>
#include <cstddef>

namespace vow {

// Returns true if a principal that uses `own` of the `total` usage may use more of the limit `max`: it may use at most as
// much as remains free. `own` may be an overestimate.
[[nodiscard]] constexpr bool is_within_share(std::size_t own, std::size_t total, std::size_t max) {
  return std::min(own, total) + total < max;
}

}  // namespace vow
