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
  void set_offsets(std::int64_t local_offset, std::optional<std::int64_t> second_offset,
                   std::optional<std::int64_t> third_offset) {
    clocks.set_local({.monotonic_ms = 7'000, .wall_ms = now_ms + static_cast<std::uint64_t>(local_offset)});
    if (second_offset) clocks.observe(second, now_ms + static_cast<std::uint64_t>(*second_offset));
    if (third_offset) clocks.observe(third, now_ms + static_cast<std::uint64_t>(*third_offset));
  }
  MemberClocks clocks{self};
};

TEST_F(Clocks, UsesLocalClockWhenAllAgree) {
  set_offsets(0, 59'000, -59'000);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms);
  for (const NodeId node : voters) EXPECT_EQ(clocks.skew_ms(node, voters), std::nullopt);
}

TEST_F(Clocks, MajorityOverridesWrongLocalClock) {
  for (const std::int64_t offset : {10 * year_ms, 1'157 * year_ms, -20 * year_ms, std::int64_t{61'000}}) {
    set_offsets(offset, 0, 0);
    EXPECT_EQ(clocks.wall_ms(voters), now_ms);
    EXPECT_EQ(clocks.skew_ms(self, voters), offset);
    EXPECT_EQ(clocks.skew_ms(second, voters), std::nullopt);
  }
}

TEST_F(Clocks, IgnoresOneWrongPeer) {
  set_offsets(0, 1'157 * year_ms, 10);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms);
  EXPECT_EQ(clocks.skew_ms(second, voters), 1'157 * year_ms);
  clocks.observe(second, ~std::uint64_t{0});
  EXPECT_EQ(clocks.wall_ms(voters), now_ms) << "even for an extreme reading";
}

TEST_F(Clocks, UsesLocalClockWithoutMajority) {
  set_offsets(10 * year_ms, 0, std::nullopt);
  EXPECT_EQ(clocks.wall_ms(voters), now_ms + 10 * year_ms);
  EXPECT_EQ(clocks.skew_ms(self, voters), std::nullopt);
  EXPECT_TRUE(clocks.knows_majority(voters));
  EXPECT_FALSE(clocks.majority_agrees(voters));
  set_offsets(10 * year_ms, 0, 5 * year_ms);
  EXPECT_EQ(clocks.skew_ms(self, voters), std::nullopt) << "all clocks differ";
}

TEST_F(Clocks, ToleratesLocalClockJump) {
  set_offsets(0, 0, 0);
  clocks.set_local({.monotonic_ms = 7'000 + 5'000, .wall_ms = now_ms + 5'000 + 3'600'000});
  EXPECT_EQ(clocks.wall_ms(voters), now_ms + 5'000);
  EXPECT_EQ(clocks.skew_ms(self, voters), 3'600'000);
}

TEST_F(Clocks, LocalClockAloneIsNotAMajority) {
  set_offsets(0, std::nullopt, std::nullopt);
  EXPECT_FALSE(clocks.knows_majority(voters));
  EXPECT_TRUE(clocks.knows_majority({self})) << "except in a single-node cluster";
}

TEST_F(Clocks, AgreeWithinExactlyOneMinute) {
  for (const std::int64_t sign : {1, -1}) {
    set_offsets(sign * 60'000, 0, 0);
    EXPECT_EQ(clocks.skew_ms(self, voters), std::nullopt);
    set_offsets(sign * 60'001, 0, 0);
    EXPECT_EQ(clocks.skew_ms(self, voters), sign * 60'001);
  }
}

}  // namespace
}  // namespace vow::node
