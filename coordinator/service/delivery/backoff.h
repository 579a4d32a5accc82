// How long a failed branch waits before the next attempt.
#pragma once

#include <cstdint>

#include "coordinator/common/base/random.h"

namespace vow::services {

struct BackoffOptions {
  std::uint64_t first_ms = 50;
  std::uint64_t cap_ms = 30'000;
};

// The wait doubles with each failure up to the cap. It is drawn from its upper half, so that what failed
// together is not retried together. It is never zero or above the cap. `failures` is at least 1.
[[nodiscard]] std::uint64_t backoff_ms(const BackoffOptions& options, std::uint32_t failures, Random& random);

}  // namespace vow::services
