// The leader's estimate of its state against the real allocation, and the reports about the memory budget.
#include "coordinator/service/status/diagnostics.h"
#include "tests/service/coordinator_fixture.h"
#include "tests/support/heap.h"

namespace vow::services {
namespace {

class StateEstimateTest : public NodeCoordinatorTest {
 protected:
  StateEstimateTest() : NodeCoordinatorTest(without_recent_lists()) {}
  static CoordinatorOptions without_recent_lists() {
    CoordinatorOptions result;
    result.max_recent_bytes = 0;
    return result;
  }
  // The allocation includes the log, which the state quota does not cover, so this check is stricter than necessary.
  void expect_covered(const std::function<void(int)>& add) {
    if (testing::heap_bytes() == 0) GTEST_SKIP() << "the allocator has no statistics";
    const std::size_t before = testing::heap_bytes();
    for (int i = 0; i < 2'000; ++i) add(i);
    node.turn();
    node.advance(100);
    const std::size_t allocated = testing::heap_bytes() - before;
    EXPECT_LE(allocated, coordinator().status().state_bytes());
    EXPECT_GT(allocated, coordinator().status().state_bytes() / 4);
  }
};

TEST_F(StateEstimateTest, CoversUndeliveredCommits) {
  expect_covered([&](int) { commit(begin_with_votes()); });
}

TEST_F(StateEstimateTest, CoversRollbacks) {
  expect_covered([&](int i) { roll_back(i % 2 == 0 ? begin_with_votes() : begin()); });
}

TEST_F(StateEstimateTest, CoversSagas) {
  sagas::Definition saga;
  saga.name = "trip";
  for (const char* name : {"flight", "hotel"})
    saga.steps.push_back({name, "travel/book", "", "", {}, false, {}});
  expect_covered(
      [&](int) { coordinator().transactions().commit({begin(), {}, 0, {saga}}, [](const auto&) {}); });
}

TEST_F(NodeCoordinatorTest, WarnsIfMemoryBudgetsDiffer) {
  const NodeId other(2);
  node.set_absent(other);
  node.node().change_membership({.voters = {node.node().self()}, .learners = {other}}, [](const auto&) {});
  node.advance(100);
  const auto warnings = [&](std::uint64_t budget_bytes) {
    node.node().receive(
        node::PeerMessage(node::ClockReading{other, node.node().self(), node.now().wall_ms, budget_bytes}));
    return std::ranges::count(diagnose(coordinator().status(), {}), "memory_budget_differs",
                              &wire::Finding::kind);
  };
  EXPECT_EQ(warnings(SingleNode::memory_budget_bytes / 2), 1);
  EXPECT_EQ(warnings(SingleNode::memory_budget_bytes - 4'096), 0);
}

}  // namespace
}  // namespace vow::services
