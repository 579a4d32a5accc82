// The client's clock: the system's monotonic clock plus an offset that tests control.
#pragma once

#include <chrono>
#include <condition_variable>
#include <ctime>
#include <mutex>
#include <stop_token>

#include "participant-sdk/cpp/support/test_hooks.h"

namespace vow::sdk {

using Instant = std::chrono::steady_clock::time_point;

class Clock {
 public:
  explicit Clock(const Probe* probe) : probe_(probe) {}

  [[nodiscard]] Instant now() const { return std::chrono::steady_clock::now() + offset(); }
  // Returns a time that, unlike now(), also advances during system suspend.
  [[nodiscard]] std::chrono::nanoseconds since_boot() const {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec) + offset();
  }
  // Converts a time point to the system's monotonic clock, using the current offset.
  [[nodiscard]] Instant to_steady(Instant moment) const { return moment - offset(); }
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const {
    return probe_ == nullptr ? age : probe_->adjust_age(age);
  }

  // Waits until `predicate` is true, `until` is reached or a stop is requested.
  template <class Predicate>
  void wait(std::condition_variable_any& changed, std::unique_lock<std::mutex>& lock,
            const std::stop_token& stop, Instant until, Predicate predicate) const {
    while (!predicate() && !stop.stop_requested() && now() < until) {
      const auto initial_offset = offset();
      changed.wait_until(lock, stop, until - initial_offset,
                         [&] { return predicate() || offset() != initial_offset; });
    }
  }

 private:
  [[nodiscard]] std::chrono::nanoseconds offset() const {
    return probe_ == nullptr ? std::chrono::nanoseconds(0) : probe_->offset();
  }

  const Probe* probe_;
};

}  // namespace vow::sdk
