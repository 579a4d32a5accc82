// Tests that the work in one loop iteration is bounded, regardless of the number of sessions and commands.
#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

class DeliveryBounds : public DeliveryTest {
 protected:
  static constexpr std::size_t steps = 100;
  DeliveryBounds() {
    options.steps_at_once = steps;
    restart();
  }
  static std::vector<std::string> resources(int count) {
    std::vector<std::string> names;
    for (int i = 0; i < count; ++i) names.push_back("resource-" + std::to_string(i));
    return names;
  }
  // Runs until idle and returns the number of iterations. Checks that `remaining` falls by at most the budget
  // in each.
  template <class Orphans>
  int turns_until_done(Orphans left) {
    int turns = 0;
    for (std::size_t before = left(); delivery->has_more(); before = left()) {
      (void)take();
      EXPECT_LE(before - left(), steps) << "in iteration " << turns;
      ++turns;
    }
    return turns;
  }
  std::size_t queued_at(std::uint64_t nth) { return delivery->sessions(now).at(nth).queued; }
};

TEST_F(DeliveryBounds, RemovingInstanceMovesOnlyTheLast) {
  for (std::uint64_t session = 1; session <= 5; ++session) open(session);
  delivery->close(txn::SessionNumber(1), now);
  std::vector<std::uint64_t> order;
  for (std::uint32_t i = 1; i <= 4; ++i) {
    instruct(commit_of(i));
    order.push_back(progress(i).session.value());
  }
  EXPECT_EQ(order, (std::vector<std::uint64_t>{5, 2, 3, 4}));
}

TEST_F(DeliveryBounds, ExpiresSessionsIncrementally) {
  constexpr std::size_t count = 60;
  for (std::uint64_t session = 1; session <= count; ++session) open(session, resources(10));
  now += options.session_expires_ms;
  delivery->tick(now);
  EXPECT_GE(delivery->session_count(), count - steps / 10);
  EXPECT_GE(turns_until_done([&] { return delivery->session_count() * 10; }), 5);
  EXPECT_EQ(delivery->session_count(), 0u);
  EXPECT_EQ(delivery->served_count(), 0u);
}

TEST_F(DeliveryBounds, LimitsRetainedResourcesOfLostProcesses) {
  open(1, resources(2 * Resources::unused_max));
  now += options.session_expires_ms;
  delivery->tick(now);
  EXPECT_EQ(delivery->resource_count(), Resources::unused_max);
}

TEST_F(DeliveryBounds, ReassignsOrphansIncrementally) {
  open(1, {});  // serves no resource, so the assignment limit does not apply
  open(2);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) instruct(commit_of(i, 1));
  delivery->close(txn::SessionNumber(1), now);
  EXPECT_EQ(queued_at(0), 0u);
  EXPECT_GE(turns_until_done([&] { return count - queued_at(0); }), 10);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, AssignsBacklogIncrementally) {
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) instruct(commit_of(i));
  open(1);
  EXPECT_EQ(queued_at(0), 0u);
  EXPECT_GE(turns_until_done([&] { return count - queued_at(0); }), 10);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, RetriesIncrementally) {
  open(1);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) instruct(commit_of(i, 1));
  for (const Command& command : commands(1)) report(1, failed(command, "its database is down"));
  ASSERT_EQ(queued_at(0), 0u);
  now += options.backoff.first_ms + 2 * BackoffWheel::step_ms;
  delivery->tick(now);
  EXPECT_EQ(queued_at(0), steps);
  EXPECT_GE(turns_until_done([&] { return count - queued_at(0); }), 9);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, ReassignsOverdueCommandsIncrementally) {
  open(1);
  open(2);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) instruct(commit_of(i, 1));
  ASSERT_EQ(commands(1).size(), count);
  now += options.report_timeout_ms;
  delivery->tick(now);
  EXPECT_EQ(queued_at(1), steps);
  EXPECT_GE(turns_until_done([&] { return count - queued_at(1); }), 9);
  EXPECT_EQ(queued_at(1), count);
}

TEST_F(DeliveryBounds, LimitsListedResources) {
  constexpr std::size_t each = 1'000;
  constexpr std::size_t sessions = Delivery::served_shown_max / each + 2;
  const std::vector<std::string> names = resources(each);
  for (std::uint64_t session = 1; session <= sessions; ++session) open(session, names);
  std::size_t listed = 0;
  std::size_t left_out = 0;
  for (const SessionShown& shown : delivery->sessions(now)) {
    listed += shown.serves.size();
    left_out += shown.serves_left_out;
  }
  EXPECT_EQ(listed, Delivery::served_shown_max);
  EXPECT_EQ(listed + left_out, sessions * each);
}

// For example, one resource for each short-lived pod.
TEST_F(DeliveryBounds, EvictsUnusedResources) {
  for (std::uint32_t i = 1; i <= 3'000; ++i) {
    const std::string name = "resource-" + std::to_string(i);
    open(i, {name});
    txn::Instruction instruction = commit_of(i);
    instruction.resource = name;
    instruct(instruction);
    report(i, done(commands(i).at(0)));
    delivery->close(txn::SessionNumber(i), now);
    while (delivery->has_more()) (void)take();
  }
  EXPECT_LE(delivery->resource_count(), 1'001U);
  EXPECT_GE(delivery->resource_count(), 500U) << "some are kept for diagnostics";
}

}  // namespace
}  // namespace vow::services
