// Tests the order in which threads get the connection.
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "participant-sdk/databases/sqlite/connection_queue.h"

namespace vow::sqlite {
namespace {

using namespace std::chrono_literals;

line::clock::time_point in(std::chrono::milliseconds time) { return line::clock::now() + time; }

TEST(ConnectionQueue, GrantsInFifoOrder) {
  line all;
  ASSERT_TRUE(all.take_between(in(0ms)));
  std::vector<std::unique_ptr<line::place>> places;
  for (int i = 0; i < 8; ++i) places.push_back(std::make_unique<line::place>(all));
  std::mutex mutex;
  std::vector<int> order;
  std::vector<std::jthread> threads;
  for (int i = 7; i >= 0; --i) {
    threads.emplace_back([&, i] {
      EXPECT_TRUE(places[static_cast<std::size_t>(i)]->take(in(10'000ms)));
      {
        const std::lock_guard lock(mutex);
        order.push_back(i);
      }
      places[static_cast<std::size_t>(i)].reset();
      all.give_back();
    });
  }
  all.give_back();
  threads.clear();
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2, 3, 4, 5, 6, 7}));
}

// A poll interval so long that waiters depend on notification.
constexpr auto never = std::chrono::hours(1);

TEST(ConnectionQueue, PriorityBypassesPreparedHolder) {
  line all(never);
  all.is_held("branch b1");
  line::place first(all);
  EXPECT_FALSE(first.take(in(0ms)));
  EXPECT_EQ(all.obstacle(), "it is held by branch b1");
  ASSERT_TRUE(all.take_between(in(0ms)));
  all.may_be_free();
  EXPECT_FALSE(first.take(in(0ms))) << "the connection was granted twice";
  EXPECT_EQ(all.obstacle(), "another branch of this process is active in it");
  all.give_back();
  EXPECT_TRUE(first.take(in(0ms)));
}

// Otherwise continuous work would starve recovery.
TEST(ConnectionQueue, PriorityGoesFirst) {
  line all(never);
  line::place at_work(all);
  int let_pass = 0;
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(at_work.take(in(0ms)));
    std::atomic<bool> is_there{false};
    std::atomic<bool> has_passed{false};
    std::jthread between([&] {
      is_there = true;
      EXPECT_TRUE(all.take_between(in(10'000ms)));
      has_passed = true;
      all.give_back();
    });
    while (!is_there) std::this_thread::yield();
    std::this_thread::sleep_for(1ms);  // lets the thread block, unless the machine is busy
    all.give_back();
    ASSERT_TRUE(at_work.take(in(10'000ms)));  // immediately, as under load
    if (has_passed) ++let_pass;
    all.give_back();
    between.join();
  }
  EXPECT_GT(let_pass, 50);
}

TEST(ConnectionQueue, IgnoresTimedOutPriorityWaiter) {
  line all(never);
  line::place first(all);
  ASSERT_TRUE(all.take_between(in(0ms)));
  EXPECT_FALSE(all.take_between(in(1ms)));
  all.give_back();
  EXPECT_TRUE(first.take(in(0ms)));
}

TEST(ConnectionQueue, WakesHeadWhenHolderFinishes) {
  line all(never);
  line::place first(all);
  for (int i = 0; i < 100; ++i) {  // the head is usually blocked by then
    all.is_held("branch b1");
    const std::jthread ends([&] { all.may_be_free(); });
    ASSERT_TRUE(first.take(in(10'000ms))) << "the head was not notified";
    all.give_back();
  }
}

TEST(ConnectionQueue, PollsWithoutNotification) {
  line all;
  all.is_held("another process");
  line::place first(all);
  EXPECT_TRUE(first.take(in(10'000ms)));
}

TEST(ConnectionQueue, NextAdvancesWhenHeadLeaves) {
  line all;
  auto first = std::make_unique<line::place>(all);
  line::place second(all);
  EXPECT_FALSE(second.take(in(1ms)));
  std::jthread leaves([&] { first.reset(); });
  EXPECT_TRUE(second.take(in(10'000ms)));
}

}  // namespace
}  // namespace vow::sqlite
