// The time of a cluster: the machine's time, plus what a test has let pass at once.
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

  // How far it is ahead of the machine's clocks.
  [[nodiscard]] std::chrono::milliseconds ahead() const { return std::chrono::milliseconds(ahead_ms_); }
  // Converts an age by the machine's clock into an age by this clock.
  [[nodiscard]] std::chrono::milliseconds aged(std::chrono::milliseconds age) const;
  // The present time, in the form that a coordinator needs.
  [[nodiscard]] txn::Moment moment() const;

 private:
  using Machine = std::chrono::steady_clock;

  std::atomic<std::int64_t> ahead_ms_{0};
  mutable std::mutex mutex_;  // guards what follows
  std::vector<std::pair<Machine::time_point, std::chrono::milliseconds>> jumps_;
};

}  // namespace vow::testing
