// Tests the order in which threads get the connection.
#include "participant-sdk/cpp/databases/sqlite/connection_queue.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

namespace vow::sqlite {
namespace {

using namespace std::chrono_literals;

ConnectionQueue::Clock::time_point from_now(std::chrono::milliseconds time) {
  return ConnectionQueue::Clock::now() + time;
}

TEST(ConnectionQueue, GrantsInFifoOrder) {
  ConnectionQueue queue;
  ASSERT_TRUE(queue.acquire_priority(from_now(0ms)));
  std::vector<std::unique_ptr<ConnectionQueue::Ticket>> tickets;
  for (int i = 0; i < 8; ++i) tickets.push_back(std::make_unique<ConnectionQueue::Ticket>(queue));
  std::mutex mutex;
  std::vector<int> order;
  std::vector<std::jthread> threads;
  for (int i = 7; i >= 0; --i) {
    threads.emplace_back([&, i] {
      EXPECT_TRUE(tickets[static_cast<std::size_t>(i)]->acquire(from_now(10'000ms)));
      {
        const std::lock_guard lock(mutex);
        order.push_back(i);
      }
      tickets[static_cast<std::size_t>(i)].reset();
      queue.release();
    });
  }
  queue.release();
  threads.clear();
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2, 3, 4, 5, 6, 7}));
}

// A poll interval so long that waiters depend on notification.
constexpr auto never = std::chrono::hours(1);

TEST(ConnectionQueue, PriorityBypassesPreparedHolder) {
  ConnectionQueue queue(never);
  queue.set_holder("branch b1");
  ConnectionQueue::Ticket first(queue);
  EXPECT_FALSE(first.acquire(from_now(0ms)));
  EXPECT_EQ(queue.wait_reason(), "it is held by branch b1");
  ASSERT_TRUE(queue.acquire_priority(from_now(0ms)));
  queue.clear_holder();
  EXPECT_FALSE(first.acquire(from_now(0ms))) << "the connection was granted twice";
  EXPECT_EQ(queue.wait_reason(), "another branch of this process is active in it");
  queue.release();
  EXPECT_TRUE(first.acquire(from_now(0ms)));
}

// Otherwise continuous work would starve recovery.
TEST(ConnectionQueue, PriorityGoesFirst) {
  ConnectionQueue queue(never);
  ConnectionQueue::Ticket active(queue);
  int priority_wins = 0;
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(active.acquire(from_now(0ms)));
    std::atomic<bool> started{false};
    std::atomic<bool> has_passed{false};
    std::jthread priority([&] {
      started = true;
      EXPECT_TRUE(queue.acquire_priority(from_now(10'000ms)));
      has_passed = true;
      queue.release();
    });
    while (!started) std::this_thread::yield();
    std::this_thread::sleep_for(1ms);  // lets the thread block, unless the machine is busy
    queue.release();
    ASSERT_TRUE(active.acquire(from_now(10'000ms)));  // immediately, as under load
    if (has_passed) ++priority_wins;
    queue.release();
    priority.join();
  }
  EXPECT_GT(priority_wins, 50);
}

TEST(ConnectionQueue, IgnoresTimedOutPriorityWaiter) {
  ConnectionQueue queue(never);
  ConnectionQueue::Ticket first(queue);
  ASSERT_TRUE(queue.acquire_priority(from_now(0ms)));
  EXPECT_FALSE(queue.acquire_priority(from_now(1ms)));
  queue.release();
  EXPECT_TRUE(first.acquire(from_now(0ms)));
}

TEST(ConnectionQueue, WakesHeadWhenHolderFinishes) {
  ConnectionQueue queue(never);
  ConnectionQueue::Ticket first(queue);
  for (int i = 0; i < 100; ++i) {  // the head is usually blocked by then
    queue.set_holder("branch b1");
    const std::jthread ends([&] { queue.clear_holder(); });
    ASSERT_TRUE(first.acquire(from_now(10'000ms))) << "the head was not notified";
    queue.release();
  }
}

TEST(ConnectionQueue, PollsWithoutNotification) {
  ConnectionQueue queue;
  queue.set_holder("another process");
  ConnectionQueue::Ticket first(queue);
  EXPECT_TRUE(first.acquire(from_now(10'000ms)));
}

TEST(ConnectionQueue, NextAdvancesWhenHeadLeaves) {
  ConnectionQueue queue;
  auto first = std::make_unique<ConnectionQueue::Ticket>(queue);
  ConnectionQueue::Ticket second(queue);
  EXPECT_FALSE(second.acquire(from_now(1ms)));
  std::jthread leaves([&] { first.reset(); });
  EXPECT_TRUE(second.acquire(from_now(10'000ms)));
}

}  // namespace
}  // namespace vow::sqlite
