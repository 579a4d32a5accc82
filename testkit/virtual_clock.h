// The test cluster's clock: real time plus an offset that the test advances.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <utility>
#include <vector>

#include "coordinator/state/txn/term_clock.h"

namespace vow::testing {

// Thread-safe.
class VirtualClock {
 public:
  void advance(std::chrono::milliseconds time);

  // Returns the offset from the system clocks.
  [[nodiscard]] std::chrono::milliseconds offset() const { return std::chrono::milliseconds(offset_ms_); }
  // Converts an age in real time to an age by this clock.
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const;
  // Returns the current time in the coordinator's representation.
  [[nodiscard]] txn::ClockTime moment() const;

 private:
  using SteadyClock = std::chrono::steady_clock;

  std::atomic<std::int64_t> offset_ms_{0};
  mutable std::mutex mutex_;  // guards the members below
  std::vector<std::pair<SteadyClock::time_point, std::chrono::milliseconds>> jumps_;
};

}  // namespace vow::testing
