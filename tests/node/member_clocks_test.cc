#include "coordinator/node/member_clocks.h"

#include <gtest/gtest.h>

namespace vow::node {
namespace {

constexpr NodeId self{1}, second{2}, third{3};
constexpr std::uint64_t now_ms = 1'800'000'000'000;
constexpr std::int64_t year_ms = std::int64_t{365} * 24 * 3'600 * 1'000;
const std::set<NodeId> voters{self, second, third};

class Clocks : public ::testing::Test {
 protected:
  // Sets each wall clock to an offset from the true time, in milliseconds.
  void show(std::int64_t own, std::optional<std::int64_t> of_second, std::optional<std::int64_t> of_third) {
    clocks.now({.monotonic_ms = 7'000, .wall_ms = now_ms + static_cast<std::uint64_t>(own)});
    if (of_second) clocks.heard(second, now_ms + static_cast<std::uint64_t>(*of_second));
    if (of_third) clocks.heard(third, now_ms + static_cast<std::uint64_t>(*of_third));
  }
  MemberClocks clocks{self};
};

TEST_F(Clocks, UsesLocalClockWhenAllAgree) {
  show(0, 59'000, -59'000);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms);
  for (const NodeId node : voters) EXPECT_EQ(clocks.astray_ms(node, voters), std::nullopt);
}

TEST_F(Clocks, MajorityOverridesWrongLocalClock) {
  for (const std::int64_t off : {10 * year_ms, 1'157 * year_ms, -20 * year_ms, std::int64_t{61'000}}) {
    show(off, 0, 0);
    EXPECT_EQ(clocks.wall_ms(voters), now_ms);
    EXPECT_EQ(clocks.astray_ms(self, voters), off);
    EXPECT_EQ(clocks.astray_ms(second, voters), std::nullopt);
  }
}

TEST_F(Clocks, IgnoresOneWrongPeer) {
  show(0, 1'157 * year_ms, 10);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms);
  EXPECT_EQ(clocks.astray_ms(second, voters), 1'157 * year_ms);
  clocks.heard(second, ~std::uint64_t{0});
  EXPECT_EQ(clocks.wall_ms(voters), now_ms) << "even for an extreme reading";
}

TEST_F(Clocks, UsesLocalClockWithoutMajority) {
  show(10 * year_ms, 0, std::nullopt);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms + 10 * year_ms);
  EXPECT_EQ(clocks.astray_ms(self, voters), std::nullopt);
  EXPECT_TRUE(clocks.knows_most(voters));
  EXPECT_FALSE(clocks.most_agree(voters));
  show(10 * year_ms, 0, 5 * year_ms);
  EXPECT_EQ(clocks.astray_ms(self, voters), std::nullopt) << "all clocks differ";
}

TEST_F(Clocks, ToleratesLocalClockJump) {
  show(0, 0, 0);
  clocks.now({.monotonic_ms = 7'000 + 5'000, .wall_ms = now_ms + 5'000 + 3'600'000});
  EXPECT_EQ(clocks.wall_ms(voters), now_ms + 5'000);
  EXPECT_EQ(clocks.astray_ms(self, voters), 3'600'000);
}

TEST_F(Clocks, LocalClockAloneIsNotAMajority) {
  show(0, std::nullopt, std::nullopt);
  EXPECT_FALSE(clocks.knows_most(voters));
  EXPECT_TRUE(clocks.knows_most({self})) << "except in a single-node cluster";
}

TEST_F(Clocks, AgreeWithinExactlyOneMinute) {
  for (const std::int64_t sign : {1, -1}) {
    show(sign * 60'000, 0, 0);
    EXPECT_EQ(clocks.astray_ms(self, voters), std::nullopt);
    show(sign * 60'001, 0, 0);
    EXPECT_EQ(clocks.astray_ms(self, voters), sign * 60'001);
  }
}

}  // namespace
}  // namespace vow::node
