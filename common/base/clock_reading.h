// A simultaneous reading of the monotonic clock and the wall clock.
#pragma once

#include <cstdint>

namespace vow {

struct ClockTime {
  std::uint64_t monotonic_ms = 0;
  std::uint64_t wall_ms = 0;  // since the Unix epoch; may jump
};

}  // namespace vow
