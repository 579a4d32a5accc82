// Tests the start and the end of a term as leader.
#include "common/base/limits.h"
#include "coordinator/state/machine/command.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

TEST_F(NodeCoordinatorTest, RestartRollsBackOpenAndResumesDecided) {
  const txn::Xid open = begin_with_votes();
  const txn::Xid decided = begin_with_votes();
  commit(decided);
  node.turn();

  node.restart();
  EXPECT_EQ(outcome(open), Verdict::not_leader) << "before it has an entry of its own term";
  node.run_until_leader();
  EXPECT_EQ(outcome(open), Verdict::rolled_back);
  EXPECT_EQ(outcome(decided), Verdict::committed);

  const auto session = open_session({{"a", 1}, {"b", 1}});
  const PollResponse polled = poll(session);
  ASSERT_EQ(polled.commands.size(), 2u);
  for (const Command& command : polled.commands) {
    EXPECT_EQ(command.xid, decided);
    EXPECT_EQ(command.action, txn::Action::commit);
    report_done(session, command);
  }
  node.advance(2'000);
  EXPECT_EQ(coordinator().machine().decisions().unfinished(), 0u);
}

// A new leader resumes earlier decisions in batches. These tests query the last of many before the scan
// reaches it.
class NewLeaderTest : public NodeCoordinatorTest {
 protected:
  NewLeaderTest() : NodeCoordinatorTest(one_by_one()) {
    for (int i = 0; i < 50; ++i) {
      decided = begin_with_votes();
      commit(decided);
    }
    node.turn();
    node.restart_as_leader();
    EXPECT_TRUE(coordinator().leader_state()->transactions().is_resuming());
    EXPECT_EQ(coordinator().leader_state()->transactions().open().find(decided), nullptr);
    responses.clear();
  }
  static CoordinatorOptions one_by_one() {
    CoordinatorOptions one_by_one = options();
    one_by_one.leader.transactions.resume_batch_size = 1;
    return one_by_one;
  }
  static constexpr txn::Response committed_unfinished{Verdict::committed, txn::Reason::none, 2};

  txn::Xid decided;
};

TEST_F(NewLeaderTest, RepeatedCommitWaitsForAllBranches) {
  commit(decided, 10'000);
  node.turn();
  EXPECT_TRUE(responses.empty());
  const auto session = open_session({{"a", 1}, {"b", 1}});
  for (const Command& command : poll(session).commands)
    if (command.xid == decided) report_done(session, command);
  node.turn();
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], txn::Response{Verdict::committed});
}

TEST_F(NewLeaderTest, RollbackReportsUnfinishedBranches) {
  roll_back(decided);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], committed_unfinished);
}

TEST_F(NewLeaderTest, OutcomeReportsUnfinishedBranches) {
  EXPECT_EQ(coordinator().transactions().outcome(decided, std::nullopt, txn::CallerRole::watcher),
            committed_unfinished);
}

TEST_F(NodeCoordinatorTest, SessionExpiresSoonAfterDisconnect) {
  const auto session = open_session({{"a", 1}});
  coordinator().sessions().poll({.session = session, .connection_id = 77},
                                [](const Result<PollResponse, Error>&) {});
  node.advance(5'000);
  ASSERT_EQ(coordinator().status().list_sessions().size(), 1u);
  coordinator().sessions().on_disconnect(session, 76);
  node.advance(2'000);
  ASSERT_EQ(coordinator().status().list_sessions().size(), 1u) << "it was another connection";
  coordinator().sessions().on_disconnect(session, 77);
  node.advance(1'100);
  EXPECT_TRUE(coordinator().status().list_sessions().empty());
}

TEST_F(NodeCoordinatorTest, LatePollOfClosedConnectionDoesNotTakeSessionBack) {
  const auto session = open_session({{"a", 1}});
  coordinator().sessions().poll({.session = session, .connection_id = 77}, [](const auto&) {});

  cancel_calls();
  bool has_response = false;
  coordinator().sessions().poll({.session = session, .connection_id = 76},
                                cancellable([&](const auto&) { has_response = true; }));
  coordinator().sessions().on_disconnect(session, 76);
  node.advance(2'000);

  EXPECT_TRUE(has_response);
  EXPECT_EQ(coordinator().status().list_sessions().size(), 1u);
}

TEST_F(NodeCoordinatorTest, PendingDecisionIsUnknownAfterStepDown) {
  const txn::Xid xid = begin_with_votes();
  node.set_disk_available(false);
  commit(xid);
  node.turn();
  node.node().disk_event(node::LogFull{"full"});
  node.turn();
  EXPECT_FALSE(coordinator().is_leader());
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0].verdict, Verdict::unknown);
}

TEST_F(NodeCoordinatorTest, FollowerRedirectsWaitingCommit) {
  const txn::Xid xid = begin_with_votes();
  commit(xid);
  node.turn();
  node.node().disk_event(node::LogFull{"full"});
  node.turn();
  ASSERT_FALSE(coordinator().is_leader());
  responses.clear();
  commit(xid);
  commit(xid, 10'000);
  ASSERT_EQ(responses.size(), 2u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::committed, txn::Reason::none, /*unfinished=*/2}));
  EXPECT_EQ(responses[1].verdict, Verdict::not_leader);
}

TEST_F(NodeCoordinatorTest, StepDownCompletesWaitersWithOutcome) {
  commit(begin_with_votes(), 10'000);
  roll_back(begin_with_votes(), 10'000);
  node.turn();
  EXPECT_TRUE(responses.empty());
  node.node().disk_event(node::LogFull{"full"});
  node.turn();
  EXPECT_THAT(responses, ::testing::UnorderedElementsAre(
                             txn::Response{Verdict::committed, txn::Reason::none, 2},
                             txn::Response{Verdict::rolled_back, txn::Reason::requested, 2}));
}

TEST_F(NodeCoordinatorTest, RetriesDecisionRejectedByFullLog) {
  node.set_disk_available(false);
  const txn::ForceBranch large{0,    begin(), *txn::BranchName::parse("a"),
                               true, "ann",   std::string(1'000'000, 'x')};
  for (std::size_t bytes = 0; bytes <= limits::max_uncommitted_bytes; bytes += large.reason.size())
    node.node().submit(Payload(machine::encode(large)), [](const node::CommandResult&) {});
  node.turn();
  commit(begin_with_votes());
  node.turn();
  node.set_disk_available(true);
  EXPECT_TRUE(responses.empty()) << "the proposal was rejected";
  node.advance(50);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0].verdict, Verdict::committed);
}

TEST_F(NodeCoordinatorTest, IgnoresSessionOfEarlierTerm) {
  const auto earlier = open_session();
  node.restart_as_leader();
  const auto current = open_session();
  ASSERT_EQ(txn::session_index(earlier), txn::session_index(current));
  coordinator().sessions().close_session(earlier);
  EXPECT_EQ(coordinator().status().list_sessions().size(), 1u);
}

TEST_F(NodeCoordinatorTest, WallClockJumpDoesNotMoveDeadlines) {
  const txn::Xid xid = begin_with_votes();
  node.jump_wall_clock(3'600'000);
  node.advance(1'000);
  EXPECT_EQ(outcome(xid), Verdict::open);
  node.jump_wall_clock(-7'200'000);
  node.advance(1'000);
  EXPECT_EQ(outcome(xid), Verdict::open);
  EXPECT_TRUE(coordinator().leader_state()->clock_has_drifted());
  node.advance(29'000);
  EXPECT_EQ(outcome(xid), Verdict::rolled_back);
}

TEST_F(NodeCoordinatorTest, TermClockNeverPrecedesLog) {
  commit(begin_with_votes());
  node.turn();
  const std::uint64_t before = coordinator().leader_state()->clock_ms();
  node.jump_wall_clock(-600'000);
  node.restart_as_leader();
  EXPECT_GE(coordinator().leader_state()->clock_ms(), before);
}

}  // namespace
}  // namespace vow::services
