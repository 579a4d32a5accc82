#include "tests/sim/event_queue.h"

#include <string>

#include <gmock/gmock.h>

#include "common/base/check.h"

namespace vow::sim {
namespace {

using ::testing::ElementsAre;

TEST(EventQueue, RunsEventsInTimeOrder) {
  EventQueue clock;
  std::vector<Time> order;
  for (const Time time : {30, 10, 20}) clock.at(time, [&] { order.push_back(clock.now()); });
  clock.run_until(100);
  EXPECT_THAT(order, ElementsAre(10, 20, 30));
  EXPECT_EQ(clock.now(), 100u);
  EXPECT_EQ(clock.executed(), 3u);
}

TEST(EventQueue, RunsSimultaneousEventsInSchedulingOrder) {
  EventQueue clock;
  std::string order;
  for (const char letter : {'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'})
    clock.at(5, [&order, letter] { order += letter; });
  clock.run_until(5);
  EXPECT_EQ(order, "abcdefgh");
}

TEST(EventQueue, RunsEventsScheduledByEvents) {
  EventQueue clock;
  std::vector<Time> order;
  clock.after(1, [&] { clock.after(2, [&] { order.push_back(clock.now()); }); });
  clock.run_until(10);
  EXPECT_THAT(order, ElementsAre(3));
}

TEST(EventQueue, LeavesLaterEventsPending) {
  EventQueue clock;
  bool happened = false;
  clock.at(11, [&] { happened = true; });
  clock.run_until(10);
  EXPECT_FALSE(happened);
  EXPECT_EQ(clock.size(), 1u);
  clock.run_until(11);
  EXPECT_TRUE(happened);
}

TEST(EventQueueDeathTest, RejectsEventInThePast) {
  EventQueue clock;
  clock.run_until(10);
  EXPECT_DEATH(clock.at(9, [] {}), "cannot schedule an event at 9: the time is already 10");
}

}  // namespace
}  // namespace vow::sim
