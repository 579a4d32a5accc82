// Tests that the work in one loop iteration is bounded, regardless of the number of sessions and commands.
#include <ctime>

#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

class DeliveryBounds : public DeliveryTest {
 protected:
  static constexpr std::size_t steps = 100;
  DeliveryBounds() {
    options.work_budget = steps;
    restart();
  }
  static std::vector<std::string> resources(int count) {
    std::vector<std::string> names;
    for (int i = 0; i < count; ++i) names.push_back("resource-" + std::to_string(i));
    return names;
  }
  // Runs until idle and returns the number of iterations. Checks that `remaining` falls by at most the budget
  // in each.
  template <class Remaining>
  int run_until_idle(Remaining remaining) {
    int iterations = 0;
    for (std::size_t before = remaining(); delivery->has_more(); before = remaining()) {
      (void)take();
      EXPECT_LE(before - remaining(), steps) << "in iteration " << iterations;
      ++iterations;
    }
    return iterations;
  }
  std::size_t queued_at(std::uint64_t index) { return delivery->sessions(now).at(index).queued; }
};

TEST_F(DeliveryBounds, RemovingInstanceMovesOnlyTheLast) {
  for (std::uint64_t session = 1; session <= 5; ++session) open(session);
  delivery->close(txn::SessionNumber(1), now);
  std::vector<std::uint64_t> order;
  for (std::uint32_t i = 1; i <= 4; ++i) {
    enqueue(make_commit(i));
    order.push_back(progress(i).session.value());
  }
  EXPECT_EQ(order, (std::vector<std::uint64_t>{5, 2, 3, 4}));
}

TEST_F(DeliveryBounds, ExpiresSessionsIncrementally) {
  constexpr std::size_t count = 60;
  for (std::uint64_t session = 1; session <= count; ++session) open(session, resources(10));
  now += options.session_timeout_ms;
  delivery->tick(now);
  EXPECT_GE(delivery->session_count(), count - steps / 10);
  EXPECT_GE(run_until_idle([&] { return delivery->session_count() * 10; }), 5);
  EXPECT_EQ(delivery->session_count(), 0u);
  EXPECT_EQ(delivery->served_count(), 0u);
}

TEST_F(DeliveryBounds, LimitsRetainedResourcesOfLostProcesses) {
  open(1, resources(2 * Resources::max_unused));
  now += options.session_timeout_ms;
  delivery->tick(now);
  EXPECT_EQ(delivery->resource_count(), Resources::max_unused);
}

TEST_F(DeliveryBounds, ReassignsOrphansIncrementally) {
  open(1, {});  // serves no resource, so the assignment limit does not apply
  open(2);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) enqueue(make_commit(i, 1));
  delivery->close(txn::SessionNumber(1), now);
  EXPECT_EQ(queued_at(0), 0u);
  EXPECT_GE(run_until_idle([&] { return count - queued_at(0); }), 10);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, AssignsBacklogIncrementally) {
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) enqueue(make_commit(i));
  open(1);
  EXPECT_EQ(queued_at(0), 0u);
  EXPECT_GE(run_until_idle([&] { return count - queued_at(0); }), 10);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, RetriesIncrementally) {
  open(1);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) enqueue(make_commit(i, 1));
  for (const Command& command : commands(1)) report(1, failure_report(command, "its database is down"));
  ASSERT_EQ(queued_at(0), 0u);
  now += options.backoff.first_ms + 2 * TimerWheel::bucket_ms;
  delivery->tick(now);
  EXPECT_EQ(queued_at(0), steps);
  EXPECT_GE(run_until_idle([&] { return count - queued_at(0); }), 9);
  EXPECT_EQ(queued_at(0), count);
}

TEST_F(DeliveryBounds, ReassignsOverdueCommandsIncrementally) {
  open(1);
  open(2);
  constexpr std::uint32_t count = 1'000;
  for (std::uint32_t i = 1; i <= count; ++i) enqueue(make_commit(i, 1));
  ASSERT_EQ(commands(1).size(), count);
  now += options.report_timeout_ms;
  delivery->tick(now);
  EXPECT_EQ(queued_at(1), steps);
  EXPECT_GE(run_until_idle([&] { return count - queued_at(1); }), 9);
  EXPECT_EQ(queued_at(1), count);
}

// Compares CPU times, which the load of the machine hardly affects. A scan of the transaction's commands
// would make the ratio about a thousand.
TEST_F(DeliveryBounds, CostOfACommandIsIndependentOfTheSizeOfItsTransaction) {
  constexpr std::uint32_t count = 10'000;
  const auto cpu_time = [&](std::uint32_t transactions) {
    const auto command = [&](std::uint32_t n) {
      return Command{txn::Action::rollback, make_xid(1 + n % transactions), RegisteredKey{n}, "stock"};
    };
    const std::clock_t start = std::clock();
    for (std::uint32_t n = 0; n < count; ++n)
      delivery->enqueue(command(n).xid, command(n).key, txn::Action::rollback, "stock", now);
    EXPECT_EQ(delivery->undelivered(), count);
    for (std::uint32_t n = 0; n < count; ++n) report(1, success_report(command(n)));
    EXPECT_EQ(delivery->undelivered(), 0u);
    return std::clock() - start;
  };

  const std::clock_t separate = cpu_time(count);
  EXPECT_LT(cpu_time(1), 20 * separate);
}

TEST_F(DeliveryBounds, FindsTheOtherCommandsOfATransactionAfterAnyRemoval) {
  constexpr std::uint64_t count = 5;
  for (std::uint64_t removed = 0; removed < count; ++removed) {
    for (std::uint64_t id = 0; id < count; ++id)
      delivery->enqueue(make_xid(1), RegisteredKey{id}, txn::Action::commit, "stock", now);
    delivery->cancel(make_xid(1), RegisteredKey{removed});
    for (std::uint64_t id = 0; id < count; ++id)
      EXPECT_EQ(delivery->find_progress(make_xid(1), RegisteredKey{id}).has_value(), id != removed);

    delivery->cancel(make_xid(1));
    EXPECT_EQ(delivery->undelivered(), 0u);
  }
}

TEST_F(DeliveryBounds, LimitsListedResources) {
  constexpr std::size_t per_session = 1'000;
  constexpr std::size_t sessions = Delivery::max_listed_resources / per_session + 2;
  const std::vector<std::string> names = resources(per_session);
  for (std::uint64_t session = 1; session <= sessions; ++session) open(session, names);
  std::size_t listed = 0;
  std::size_t omitted = 0;
  for (const SessionInfo& info : delivery->sessions(now)) {
    listed += info.resources.size();
    omitted += info.resources_omitted;
  }
  EXPECT_EQ(listed, Delivery::max_listed_resources);
  EXPECT_EQ(listed + omitted, sessions * per_session);
}

// For example, one resource for each short-lived pod.
TEST_F(DeliveryBounds, EvictsUnusedResources) {
  for (std::uint32_t i = 1; i <= 3'000; ++i) {
    const std::string name = "resource-" + std::to_string(i);
    open(i, {name});
    txn::Instruction instruction = make_commit(i);
    instruction.resource = name;
    enqueue(instruction);
    report(i, success_report(commands(i).at(0)));
    delivery->close(txn::SessionNumber(i), now);
    while (delivery->has_more()) (void)take();
  }
  EXPECT_LE(delivery->resource_count(), 1'001U);
  EXPECT_GE(delivery->resource_count(), 500U) << "some are kept for diagnostics";
}

}  // namespace
}  // namespace vow::services
