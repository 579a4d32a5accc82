// The clock that a leader uses for deadlines. It starts no lower than the last timestamp in the log and then
// follows the monotonic clock. It therefore never goes back within a term, whatever the wall clock does, and
// rarely between terms.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/clock_reading.h"

namespace vow::txn {

using vow::ClockTime;

class TermClock {
 public:
  // A leader transfers leadership if its wall clock drifts further than this from the term clock. An initial
  // offset does not count: the next term would start with the same offset, and every leader would step down
  // in turn.
  static constexpr std::uint64_t max_drift_ms = 5'000;

  TermClock(ClockTime now, std::uint64_t last_timestamp_ms)
      : started_at_ms_(now.monotonic_ms),
        start_ms_(std::max(now.wall_ms, last_timestamp_ms)),
        ahead_ms_(start_ms_ - now.wall_ms) {}

  [[nodiscard]] std::uint64_t now_ms(std::uint64_t monotonic_ms) const {
    return start_ms_ + (monotonic_ms - std::min(monotonic_ms, started_at_ms_));
  }
  [[nodiscard]] bool has_drifted(ClockTime now) const {
    const std::uint64_t actual = now_ms(now.monotonic_ms);
    const std::uint64_t expected = now.wall_ms + ahead_ms_;
    return std::max(actual, expected) - std::min(actual, expected) > max_drift_ms;
  }

 private:
  std::uint64_t started_at_ms_;
  std::uint64_t start_ms_;
  std::uint64_t ahead_ms_;  // initial offset from the wall clock
};

}  // namespace vow::txn
