#include "tests/sim/machine_clock.h"

#include <gtest/gtest.h>

namespace vow::sim {
namespace {

class MachineClockTest : public ::testing::Test {
 protected:
  void advance(Time time) { world.clock.run_until(world.clock.now() + time); }

  World world{draw_options(1), nullptr};
  MachineClock clock{world, 5'000};
};

TEST_F(MachineClockTest, FollowsVirtualTime) {
  const txn::ClockTime before = clock.now();
  advance(3 * second);
  EXPECT_EQ(before.monotonic_ms, 5'000u);
  EXPECT_EQ(clock.now().monotonic_ms, 8'000u);
  EXPECT_EQ(clock.now().wall_ms, before.wall_ms + 3'000);
}

TEST_F(MachineClockTest, DriftAffectsOnlyMonotonicTime) {
  const txn::ClockTime before = clock.now();
  clock.set_speed(1'030);
  advance(100 * second);
  EXPECT_EQ(clock.now().monotonic_ms, before.monotonic_ms + 103'000);
  EXPECT_EQ(clock.now().wall_ms, before.wall_ms + 100'000);
}

TEST_F(MachineClockTest, MonotonicTimeNeverGoesBack) {
  clock.set_speed(1'030);
  advance(100 * second);
  const std::uint64_t reading = clock.now().monotonic_ms;
  clock.heal();
  EXPECT_EQ(clock.now().monotonic_ms, reading);
}

TEST_F(MachineClockTest, WallJumpAffectsOnlyWallTime) {
  const txn::ClockTime before = clock.now();
  clock.set_wall_ahead(-60'000);
  EXPECT_EQ(clock.now().wall_ms, before.wall_ms - 60'000);
  EXPECT_EQ(clock.now().monotonic_ms, before.monotonic_ms);
}

TEST_F(MachineClockTest, FollowsGlobalTimeSkip) {
  const txn::ClockTime before = clock.now();
  clock.set_speed(970);
  world.skipped_time += 3'600 * second;
  EXPECT_EQ(clock.now().monotonic_ms, before.monotonic_ms + 3'600'000);
  EXPECT_EQ(clock.now().wall_ms, before.wall_ms + 3'600'000);
  clock.heal();
  EXPECT_EQ(clock.now().monotonic_ms, before.monotonic_ms + 3'600'000) << "the skip is counted once";
}

}  // namespace
}  // namespace vow::sim
