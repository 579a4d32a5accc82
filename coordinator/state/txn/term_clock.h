// The clock by which a leader judges deadlines. It starts no lower than the last stamp in the log and then
// runs with the machine's monotonic clock. So it never goes back within a term, whatever happens to the wall
// clock, and hardly ever from one term to the next.
#pragma once

#include <algorithm>
#include <cstdint>

#include "coordinator/common/base/clock_reading.h"

namespace vow::txn {

using vow::Moment;

class TermClock {
 public:
  // A leader hands over if its wall clock has moved away from the term clock by more than this since the term
  // began. If the term had to begin ahead of the wall clock, that distance does not count: the next term
  // would have to begin there too, and every leader would hand over again.
  static constexpr std::uint64_t drift_ms_max = 5'000;

  TermClock(Moment now, std::uint64_t last_stamp_ms)
      : started_at_ms_(now.monotonic_ms),
        start_ms_(std::max(now.wall_ms, last_stamp_ms)),
        ahead_ms_(start_ms_ - now.wall_ms) {}

  [[nodiscard]] std::uint64_t now_ms(std::uint64_t monotonic_ms) const {
    return start_ms_ + (monotonic_ms - std::min(monotonic_ms, started_at_ms_));
  }
  [[nodiscard]] bool is_off(Moment now) const {
    const std::uint64_t ours = now_ms(now.monotonic_ms);
    const std::uint64_t expected = now.wall_ms + ahead_ms_;
    return std::max(ours, expected) - std::min(ours, expected) > drift_ms_max;
  }

 private:
  std::uint64_t started_at_ms_;
  std::uint64_t start_ms_;
  std::uint64_t ahead_ms_;  // of the wall clock, at the start
};

}  // namespace vow::txn
