// One moment, by both clocks of a machine.
#pragma once

#include <cstdint>

namespace vow {

struct Moment {
  std::uint64_t monotonic_ms = 0;
  std::uint64_t wall_ms = 0;  // since 1970; may jump
};

}  // namespace vow
