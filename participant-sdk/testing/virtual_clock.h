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
  [[nodiscard]] std::chrono::milliseconds ahead() const { return std::chrono::milliseconds(ahead_ms_); }
  // Converts an age in real time to an age by this clock.
  [[nodiscard]] std::chrono::milliseconds aged(std::chrono::milliseconds age) const;
  // Returns the current time in the coordinator's representation.
  [[nodiscard]] txn::Moment moment() const;

 private:
  using Machine = std::chrono::steady_clock;

  std::atomic<std::int64_t> ahead_ms_{0};
  mutable std::mutex mutex_;  // guards the members below
  std::vector<std::pair<Machine::time_point, std::chrono::milliseconds>> jumps_;
};

}  // namespace vow::testing
