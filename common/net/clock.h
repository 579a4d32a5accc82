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
// Several times cheaper than steady_ms(), but may lag by a few milliseconds. Do not compare the two.
[[nodiscard]] inline std::uint64_t coarse_ms() { return clock_ms(CLOCK_MONOTONIC_COARSE); }

}  // namespace vow::net
