// Tests the memory that the leader spends on the trace contexts of unfinished transactions.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

class TraceQuotaTest : public NodeCoordinatorTest {
 protected:
  static constexpr int many = 400;  // more contexts than fit into a sixteenth of the state quota
  static constexpr const char* traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

  TraceQuotaTest() : NodeCoordinatorTest(small_quota()) {}
  static CoordinatorOptions small_quota() {
    CoordinatorOptions result = options();
    result.leader.delivery.max_backlog = 10 * many;
    result.leader.max_state_bytes = 2u << 20;
    return result;
  }

  // Commits a transaction whose branch remains unfinished.
  txn::Xid commit_traced(Labels labels = {}) {
    const txn::Xid xid = begin();
    EXPECT_EQ(vote(xid, "a"), Verdict::accepted);
    coordinator().transactions().commit(
        {.xid = xid,
         .preparations = {preparation("a")},
         .labels = std::move(labels),
         .traceparent = traceparent},
        [](const txn::Response& response) { EXPECT_EQ(response.verdict, Verdict::committed); });
    node.turn();
    return xid;
  }
  std::string phase_two_context(const txn::Xid& xid) {
    std::vector<Command> commands(1);
    commands.front().xid = xid;
    coordinator().leader_state()->transactions().attach_traces(commands);
    return commands.front().traceparent;
  }
};

TEST_F(TraceQuotaTest, FinishedTransactionReleasesItsCharge) {
  for (int i = 0; i < many; ++i) {
    const txn::Xid xid = commit_traced();
    ASSERT_EQ(phase_two_context(xid), traceparent) << i;
    coordinator().sessions().report({}, {xid, preparation("a"), txn::Action::commit, true, {}});
    node.turn();
    ASSERT_EQ(phase_two_context(xid), "") << i;
  }
}

TEST_F(TraceQuotaTest, ContextsAreDroppedAndLeaveRoomForLabels) {
  for (int i = 0; i < many; ++i) commit_traced();
  EXPECT_EQ(phase_two_context(commit_traced()), "");
  const Labels labels{"order=17"};
  EXPECT_EQ(coordinator().leader_state()->transactions().labels(commit_traced(labels)), labels);
}

}  // namespace
}  // namespace vow::services
