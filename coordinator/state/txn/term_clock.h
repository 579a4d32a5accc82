// The clock that a leader uses for deadlines. It starts no lower than the last timestamp in the log and then
// follows the monotonic clock. It therefore never goes back within a term, whatever the wall clock does, and
// rarely between terms.
#pragma once

#include <algorithm>
#include <cstdint>

#include "coordinator/common/base/clock_reading.h"

namespace vow::txn {

using vow::Moment;

class TermClock {
 public:
  // A leader transfers leadership if its wall clock drifts further than this from the term clock. An initial
  // offset does not count: the next term would start with the same offset, and every leader would step down
  // in turn.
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
  std::uint64_t ahead_ms_;  // initial offset from the wall clock
};

}  // namespace vow::txn
