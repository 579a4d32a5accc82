#include "coordinator/service/delivery/timer_wheel.h"

#include <vector>

#include <gtest/gtest.h>

namespace vow::services {
namespace {

class WheelTest : public ::testing::Test {
 protected:
  Slot add(std::uint64_t when_ms) {
    txn::Xid xid;
    xid.sequence = ++sequence;
    const Slot slot = table.add(xid, {});
    table[slot].state_time_ms = when_ms;
    wheel.add(table, slot);
    return slot;
  }
  std::vector<Slot> due_at(std::uint64_t now_ms) {
    std::vector<Slot> due;
    wheel.advance(table, now_ms, [&](Slot slot) {
      due.push_back(slot);
      return due.size() < max_due;
    });
    return due;
  }

  std::size_t max_due = 1'000;
  std::uint32_t sequence = 0;
  PendingCommandTable table;
  TimerWheel wheel{1'000};
};

TEST_F(WheelTest, ExpiresWithinOneBucket) {
  const Slot slot = add(500);
  for (std::uint64_t now = 0; now < 500; ++now) EXPECT_TRUE(due_at(now).empty()) << now;
  std::uint64_t now = 500;
  while (due_at(now).empty()) ++now;
  EXPECT_LT(now, 500 + TimerWheel::bucket_ms);
  EXPECT_EQ(wheel.size(), 0u);
  (void)slot;
}

TEST_F(WheelTest, ErasedRecordDoesNotExpire) {
  const Slot first = add(500);
  const Slot second = add(500);
  wheel.erase(table, first);
  EXPECT_EQ(due_at(1'000), std::vector{second});
}

TEST_F(WheelTest, HandlesLongGap) {
  const Slot early = add(400);
  EXPECT_TRUE(due_at(0).empty());
  // The wheel makes many revolutions between these calls.
  const Slot late = add(50'900);
  EXPECT_EQ(due_at(50'000), std::vector{early});
  EXPECT_EQ(due_at(51'000), std::vector{late});
}

TEST_F(WheelTest, ResumesAfterCallbackStops) {
  const std::vector<Slot> added{add(100), add(100), add(200), add(300)};
  max_due = 1;
  for (const Slot slot : added) EXPECT_EQ(due_at(500), std::vector{slot});
  EXPECT_TRUE(due_at(500).empty());
}

TEST_F(WheelTest, CallbackCanReschedule) {
  add(100);
  int times = 0;
  for (std::uint64_t now = 0; now < 10'000; now += 10) {
    wheel.advance(table, now, [&](Slot slot) {
      ++times;
      table[slot].state_time_ms = now + 1'000;
      wheel.add(table, slot);
      return true;
    });
  }
  EXPECT_EQ(times, 10);
  EXPECT_EQ(wheel.size(), 1u);
}

}  // namespace
}  // namespace vow::services
