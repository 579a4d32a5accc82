// Tests the turns of clients in the loop's task queue, in virtual time.
#include "coordinator/node/task_queue.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace vow::node {
namespace {

class TaskQueueTest : public ::testing::Test {
 protected:
  // Adds a task whose steps each take a millisecond, and record their label.
  void push(const TaskOrigin& origin, char label, int steps, std::size_t request_bytes = 0) {
    queue.push(origin, [this, label, steps, request_bytes]() mutable {
      ++now_ms;
      executed += label;
      --steps;
      return TaskProgress{.request_bytes = request_bytes, .is_finished = steps == 0};
    });
  }
  // Returns the labels of the steps of one iteration.
  std::string run(bool is_throttled = false) {
    executed.clear();
    queue.run(is_throttled);
    return executed;
  }

  std::uint64_t now_ms = 0;
  std::string executed;
  TaskQueue queue{5, [this] { return now_ms; }};
};

TEST_F(TaskQueueTest, YieldsWithinTaskAndKeepsOrderOfConnection) {
  push({"client"}, 'a', 7);
  push({"client"}, 'b', 2);
  EXPECT_EQ(run(), "aaaaa");
  EXPECT_FALSE(queue.empty());
  EXPECT_EQ(run(), "aabb");
  EXPECT_TRUE(queue.empty());
}

TEST_F(TaskQueueTest, BacklogDelaysAnotherClientByOneSlice) {
  push({"attacker"}, 'a', 1'000);
  push({"victim"}, 'v', 2);
  EXPECT_EQ(run(), "aaaaa");
  EXPECT_EQ(run(), "vvaaaaa");
}

TEST_F(TaskQueueTest, BacklogDelaysAnotherConnectionByOneStep) {
  push({"proxy", 1}, 'a', 1'000);
  push({"proxy", 2}, 'v', 1);
  push({"proxy", 2}, 'w', 1);
  EXPECT_EQ(run(), "avawa");
}

TEST_F(TaskQueueTest, ConnectionsShareTurnOfTheirClient) {
  for (std::uint64_t connection = 0; connection < 100; ++connection) push({"attacker", connection}, 'a', 10);
  push({"victim"}, 'v', 5);
  EXPECT_EQ(run(), "aaaaa");
  EXPECT_EQ(run(), "vvvvv");
}

TEST_F(TaskQueueTest, EveryTurnHasWholeSlice) {
  push({"attacker"}, 'a', 4);
  push({"victim"}, 'v', 9);
  EXPECT_EQ(run(), "aaaavvvvv");
}

TEST_F(TaskQueueTest, LargeRequestSkipsTurnsWhileApplyingIsBehind) {
  constexpr std::size_t three_turns = 3 * TaskQueue::throttled_turn_bytes;
  push({"attacker"}, 'a', 1, three_turns);
  EXPECT_EQ(run(/*is_throttled=*/true), "a");

  // The debt outlasts the client's tasks.
  push({"attacker"}, 'a', 4, three_turns);
  for (const char* expected : {"v", "v", "va"}) {
    push({"victim"}, 'v', 1, 1'000);
    std::string labels = run(/*is_throttled=*/true);
    std::ranges::sort(labels, std::greater());
    EXPECT_EQ(labels, expected);
  }

  EXPECT_EQ(run(), "aaa");
}

}  // namespace
}  // namespace vow::node
