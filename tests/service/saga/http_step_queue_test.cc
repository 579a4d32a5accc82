// Tests how the limits on HTTP requests in flight are shared.
#include "coordinator/service/saga/http_step_queue.h"

#include <deque>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::services {
namespace {

class HttpStepQueueTest : public ::testing::Test {
 protected:
  using Request = HttpStepQueue::Request;
  static constexpr std::size_t overall_limit = 120;

  static sagas::Attempt attempt_at(std::uint32_t saga, std::size_t step) {
    sagas::Attempt attempt;
    attempt.saga.xid.sequence = saga;
    attempt.task.step = step;
    return attempt;
  }
  // Starts a step, and returns true if it was sent immediately.
  bool start(const std::string& principal, std::uint32_t saga, std::size_t step,
             const std::string& destination, std::size_t limit = 12) {
    const std::size_t before = in_flight_.size();
    queue_.start({attempt_at(saga, step), principal, destination, limit});
    return in_flight_.size() > before;
  }
  Request finish_oldest() {
    const Request request = in_flight_.front();
    in_flight_.pop_front();
    queue_.finish(request);
    return request;
  }

  bool can_send_ = true;
  std::deque<Request> in_flight_;
  HttpStepQueue queue_{overall_limit, [this](const Request& request) {
                         if (can_send_) in_flight_.push_back(request);
                         return can_send_;
                       }};
};

TEST_F(HttpStepQueueTest, CancelledAttemptsLeaveNothingAtASaturatedDestination) {
  ASSERT_TRUE(start("", 0, 0, "bank", 1));
  for (std::size_t step = 0; step < 3; ++step) ASSERT_FALSE(start("ann", 1, step, "bank", 1));
  ASSERT_FALSE(start("ann", 1, 0, "bank", 1)) << "replaces the first attempt";

  for (std::size_t step = 0; step < 3; ++step) {
    EXPECT_TRUE(queue_.has_waiting());
    EXPECT_TRUE(queue_.cancel(attempt_at(1, step)));
  }
  EXPECT_FALSE(queue_.has_waiting());
  EXPECT_FALSE(queue_.cancel(attempt_at(0, 0))) << "it is in flight";
}

TEST_F(HttpStepQueueTest, SagaLeavesAShareOfADestinationToItsPrincipal) {
  for (std::size_t step = 0; step < 200; ++step) start("ann", 1, step, "bank");
  EXPECT_EQ(in_flight_.size(), 4u);
  EXPECT_TRUE(start("ann", 2, 0, "bank"));
}

TEST_F(HttpStepQueueTest, PrincipalLeavesHalfOfADestination) {
  for (std::uint32_t saga = 0; saga < 200; ++saga) start("ann", saga, 0, "bank");
  EXPECT_EQ(in_flight_.size(), 6u);
  EXPECT_TRUE(start("bob", 200, 0, "bank"));
}

TEST_F(HttpStepQueueTest, SagaLeavesAShareOfADestinationThatTheOverallLimitBounds) {
  for (std::size_t step = 0; step < 200; ++step) start("", 1, step, "bank", 1'000);
  EXPECT_TRUE(start("", 2, 0, "bank", 1'000));
}

TEST_F(HttpStepQueueTest, SagaLeavesHalfOfTheOverallLimit) {
  for (std::size_t step = 0; step < 200; ++step) start("", 1, step, "host" + std::to_string(step));
  EXPECT_EQ(in_flight_.size(), overall_limit / 2);
  EXPECT_TRUE(start("", 2, 0, "bank"));
}

TEST_F(HttpStepQueueTest, PrincipalLeavesHalfOfTheOverallLimit) {
  for (std::uint32_t saga = 0; saga < 200; ++saga) start("ann", saga, 0, "host" + std::to_string(saga));
  EXPECT_EQ(in_flight_.size(), overall_limit / 2);
  EXPECT_TRUE(start("bob", 200, 0, "bank"));
}

TEST_F(HttpStepQueueTest, PrincipalsTakeTurnsAndTheirSagasKeepTheirOrder) {
  for (std::uint32_t saga = 0; saga < 10; ++saga) start(saga < 8 ? "ann" : "bob", saga, 0, "bank", 1);

  std::vector<std::uint32_t> order;
  while (!in_flight_.empty()) order.push_back(finish_oldest().attempt.saga.xid.sequence);
  EXPECT_THAT(order, ::testing::ElementsAre(0, 1, 8, 2, 9, 3, 4, 5, 6, 7));
}

TEST_F(HttpStepQueueTest, EveryWaitingRequestIsSentEventually) {
  constexpr std::uint32_t saga_count = 30;
  constexpr std::size_t steps = 20;
  for (std::uint32_t saga = 0; saga < saga_count; ++saga) {
    for (std::size_t step = 0; step < steps; ++step)
      start("p" + std::to_string(saga % 3), saga, step, "host:" + std::to_string(step * saga % 17), 3);
  }

  std::size_t finished = 0;
  for (; !in_flight_.empty(); ++finished) finish_oldest();
  EXPECT_EQ(finished, saga_count * steps);
}

TEST_F(HttpStepQueueTest, RequestsThatCannotBeSentBlockNoOthers) {
  for (std::uint32_t saga = 0; saga < 200; ++saga) start("ann", saga, 0, "host" + std::to_string(saga));

  can_send_ = false;
  finish_oldest();
  EXPECT_FALSE(queue_.has_waiting());
}

}  // namespace
}  // namespace vow::services
