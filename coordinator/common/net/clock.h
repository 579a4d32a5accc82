// Monotonic time in milliseconds.
#pragma once

#include <cstdint>
#include <ctime>

namespace vow::net {

[[nodiscard]] inline std::uint64_t clock_ms(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1000 + static_cast<std::uint64_t>(now.tv_nsec) / 1'000'000;
}
[[nodiscard]] inline std::uint64_t steady_ms() { return clock_ms(CLOCK_MONOTONIC); }
// Several times cheaper, but sometimes a few milliseconds behind. Never compare it with steady_ms().
[[nodiscard]] inline std::uint64_t coarse_ms() { return clock_ms(CLOCK_MONOTONIC_COARSE); }

}  // namespace vow::net
