// The clock by which idempotency keys expire. It follows the node's monotonic clock, and adopts a forward
// jump of the cluster's time only when clients have stopped retrying the sagas that finished before the jump.
// It outlives terms, so elections do not delay expiry.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace vow::services {

class ExpiryClock {
 public:
  // Clients retry for five minutes. A jump is adopted after one to two of these periods.
  static constexpr std::uint64_t period_ms = 360'000;

  // `time_ms` must not be ahead of the leader's term clock. Zero means that no time is known yet.
  void observe(std::uint64_t monotonic_ms, std::uint64_t time_ms) {
    if (time_ms == 0 || (period_start_ms_ && monotonic_ms < *period_start_ms_ + period_ms)) return;
    const std::int64_t offset_ms = offset(monotonic_ms, time_ms);
    offset_ms_ = period_start_ms_ ? std::max(offset_ms_, next_offset_ms_) : offset_ms;
    next_offset_ms_ = offset_ms;
    period_start_ms_ = monotonic_ms;
  }

  // Returns the time, which is at most that of the term clock. A step back is adopted immediately.
  [[nodiscard]] std::uint64_t read(std::uint64_t monotonic_ms, std::uint64_t term_clock_ms) {
    observe(monotonic_ms, term_clock_ms);
    offset_ms_ = std::min(offset_ms_, offset(monotonic_ms, term_clock_ms));
    next_offset_ms_ = std::min(next_offset_ms_, offset(monotonic_ms, term_clock_ms));
    return monotonic_ms + static_cast<std::uint64_t>(offset_ms_);
  }

 private:
  static std::int64_t offset(std::uint64_t monotonic_ms, std::uint64_t time_ms) {
    return static_cast<std::int64_t>(time_ms) - static_cast<std::int64_t>(monotonic_ms);
  }

  std::optional<std::uint64_t> period_start_ms_;
  std::int64_t offset_ms_ = 0;       // from the monotonic clock
  std::int64_t next_offset_ms_ = 0;  // as observed at the start of the period
};

}  // namespace vow::services
