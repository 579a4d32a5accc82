#include "common/base/backoff.h"

#include <algorithm>

namespace vow {

std::uint64_t max_backoff_ms(const BackoffOptions& options, std::uint32_t failures) {
  VOW_CHECK(failures > 0, "a backoff requires at least one failure");

  // Shift the cap down for the comparison, because shifting the delay up could overflow.
  const std::uint32_t doublings = std::min<std::uint32_t>(failures - 1, 63);
  if (options.first_ms > (options.cap_ms >> doublings)) return options.cap_ms;
  return options.first_ms << doublings;
}

std::uint64_t backoff_ms(const BackoffOptions& options, std::uint32_t failures, Random& random) {
  const std::uint64_t max_ms = std::max<std::uint64_t>(max_backoff_ms(options, failures), 1);
  return max_ms - random.below(max_ms / 2 + 1);
}

}  // namespace vow
