// Exponential backoff with jitter.
#pragma once

#include <cstdint>

#include "common/base/random.h"

namespace vow {

struct BackoffOptions {
  std::uint64_t first_ms = 50;
  std::uint64_t cap_ms = 30'000;
};

// Returns the delay after `failures` consecutive failures (at least 1), without jitter: `first_ms`, doubled
// for each further failure, and at most `cap_ms`.
[[nodiscard]] std::uint64_t max_backoff_ms(const BackoffOptions& options, std::uint32_t failures);

// Returns a random delay between half of max_backoff_ms() and all of it, so that operations that failed
// together are not retried together. The delay is at least 1 ms.
[[nodiscard]] std::uint64_t backoff_ms(const BackoffOptions& options, std::uint32_t failures, Random& random);

}  // namespace vow
