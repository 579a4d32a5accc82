#include "coordinator/state/txn/term_clock.h"

#include <gtest/gtest.h>

namespace vow::txn {
namespace {

constexpr std::uint64_t wall_ms = 1'700'000'000'000;

TEST(TermClockTest, StartsAtWallClock) {
  const TermClock clock({.monotonic_ms = 500, .wall_ms = wall_ms}, wall_ms - 40);
  EXPECT_EQ(clock.now_ms(500), wall_ms);
}

TEST(TermClockTest, StartsNoLowerThanLastTimestamp) {
  const TermClock clock({.monotonic_ms = 500, .wall_ms = wall_ms}, wall_ms + 9'000);
  EXPECT_EQ(clock.now_ms(500), wall_ms + 9'000);
}

TEST(TermClockTest, FollowsMonotonicClock) {
  const TermClock clock({.monotonic_ms = 500, .wall_ms = wall_ms}, 0);
  EXPECT_EQ(clock.now_ms(1'500), wall_ms + 1'000);
}

TEST(TermClockTest, NeverGoesBack) {
  const TermClock clock({.monotonic_ms = 500, .wall_ms = wall_ms}, 0);
  EXPECT_EQ(clock.now_ms(0), wall_ms) << "even if the monotonic clock does";
}

TEST(TermClockTest, DetectsDriftOverFiveSeconds) {
  const TermClock clock({.monotonic_ms = 0, .wall_ms = wall_ms}, 0);
  const auto drifts_at = [&](std::int64_t ms) {
    return clock.has_drifted(
        {.monotonic_ms = 100'000, .wall_ms = wall_ms + 100'000 + static_cast<std::uint64_t>(ms)});
  };
  EXPECT_FALSE(drifts_at(0));
  EXPECT_FALSE(drifts_at(5'000));
  EXPECT_FALSE(drifts_at(-5'000));
  EXPECT_TRUE(drifts_at(5'001));
  EXPECT_TRUE(drifts_at(-5'001));
}

// The next leader would start with the same offset, so leadership would never stabilize.
TEST(TermClockTest, InitialOffsetIsNotDrift) {
  const TermClock clock({.monotonic_ms = 0, .wall_ms = wall_ms}, wall_ms + 60'000);
  EXPECT_FALSE(clock.has_drifted({.monotonic_ms = 100'000, .wall_ms = wall_ms + 100'000}));
  EXPECT_TRUE(clock.has_drifted({.monotonic_ms = 100'000, .wall_ms = wall_ms + 105'001}));
  EXPECT_TRUE(clock.has_drifted({.monotonic_ms = 100'000, .wall_ms = wall_ms + 94'999}));
}

}  // namespace
}  // namespace vow::txn
