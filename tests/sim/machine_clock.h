// The clocks of one machine. The monotonic clock drifts but never goes back; the wall clock follows true time
// plus an offset that can jump.
#pragma once

#include <cstdint>

#include "coordinator/state/txn/term_clock.h"
#include "tests/sim/world.h"

namespace vow::sim {

class MachineClock {
 public:
  // `booted_ms` is the initial reading of the monotonic clock.
  MachineClock(const World& world, std::uint64_t booted_ms)
      : world_(world), monotonic_us_(booted_ms * 1000) {}

  [[nodiscard]] txn::ClockTime now() const {
    return {.monotonic_ms = monotonic_us() / 1000,
            .wall_ms = true_ms() + static_cast<std::uint64_t>(wall_ahead_ms_)};
  }

  // Sets the rate of the monotonic clock, where 1000 is true time.
  void set_speed(std::uint64_t thousandths) {
    monotonic_us_ = monotonic_us() - world_.skipped_time;
    since_ = world_.clock.now();
    speed_ = thousandths;
  }
  void jump_monotonic(Time delta) { monotonic_us_ += delta; }
  void set_wall_ahead(std::int64_t ms) { wall_ahead_ms_ = ms; }
  // Restores the true rate and wall time. The monotonic clock keeps its accumulated drift.
  void heal() {
    set_speed(1000);
    set_wall_ahead(0);
  }

 private:
  static constexpr std::uint64_t epoch_ms = 1'700'000'000'000;  // November 2023

  [[nodiscard]] std::uint64_t true_ms() const {
    return epoch_ms + (world_.clock.now() + world_.skipped_time) / millisecond;
  }
  // World::skipped_time only grows, and applies to all clocks.
  [[nodiscard]] Time monotonic_us() const {
    return monotonic_us_ + (world_.clock.now() - since_) * speed_ / 1000 + world_.skipped_time;
  }

  const World& world_;
  Time monotonic_us_ = 0;
  Time since_ = 0;
  std::uint64_t speed_ = 1000;
  std::int64_t wall_ahead_ms_ = 0;
};

}  // namespace vow::sim
