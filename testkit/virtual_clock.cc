#include "testkit/virtual_clock.h"

#include "coordinator/service/coordinator_loop.h"

namespace vow::testing {

void VirtualClock::advance(std::chrono::milliseconds time) {
  const std::lock_guard lock(mutex_);
  jumps_.emplace_back(SteadyClock::now(), time);
  offset_ms_ += time.count();
}

std::chrono::milliseconds VirtualClock::adjust_age(std::chrono::milliseconds age) const {
  const std::lock_guard lock(mutex_);
  const SteadyClock::time_point since = SteadyClock::now() - age;
  for (const auto& [at, time] : jumps_) {
    if (at >= since) age += time;
  }
  return age;
}

txn::ClockTime VirtualClock::moment() const {
  txn::ClockTime now = services::read_clocks();
  const auto offset = static_cast<std::uint64_t>(offset_ms_);
  now.monotonic_ms += offset;
  now.wall_ms += offset;
  return now;
}

}  // namespace vow::testing
