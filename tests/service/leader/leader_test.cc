// Tests the start and the end of a term as leader.
#include "coordinator/common/base/limits.h"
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
  EXPECT_EQ(outcome(open), Verdict::ask_leader) << "before it has an entry of its own term";
  node.until_it_leads();
  EXPECT_EQ(outcome(open), Verdict::rolled_back);
  EXPECT_EQ(outcome(decided), Verdict::committed);

  const auto session = open_session({{"a", 1}, {"b", 1}});
  const Polled polled = poll(session);
  ASSERT_EQ(polled.commands.size(), 2u);
  for (const Command& command : polled.commands) {
    EXPECT_EQ(command.xid, decided);
    EXPECT_EQ(command.action, txn::Action::commit);
    report_done(session, command);
  }
  node.pass(2'000);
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
    node.restart();
    node.until_it_leads();
    EXPECT_TRUE(coordinator().leading()->transactions().is_resuming());
    EXPECT_EQ(coordinator().leading()->transactions().open().find(decided), nullptr);
    answers.clear();
  }
  static CoordinatorOptions one_by_one() {
    CoordinatorOptions one_by_one = options();
    one_by_one.leader.transactions.resume_at_once = 1;
    return one_by_one;
  }
  static constexpr txn::Answer committed_and_not_done{Verdict::committed, txn::Reason::none, 2};

  txn::Xid decided;
};

TEST_F(NewLeaderTest, RepeatedCommitWaitsForAllBranches) {
  commit(decided, 10'000);
  node.turn();
  EXPECT_TRUE(answers.empty());
  const auto session = open_session({{"a", 1}, {"b", 1}});
  for (const Command& command : poll(session).commands)
    if (command.xid == decided) report_done(session, command);
  node.turn();
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0], txn::Answer{Verdict::committed});
}

TEST_F(NewLeaderTest, RollbackReportsUnfinishedBranches) {
  roll_back(decided);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0], committed_and_not_done);
}

TEST_F(NewLeaderTest, OutcomeReportsUnfinishedBranches) {
  EXPECT_EQ(coordinator().transactions().outcome(decided, std::nullopt, txn::Asker::watcher),
            committed_and_not_done);
}

TEST_F(NodeCoordinatorTest, SessionExpiresSoonAfterDisconnect) {
  const auto session = open_session({{"a", 1}});
  coordinator().sessions().poll({.session = session, .over = 77}, [](const Result<Polled, Problem>&) {});
  node.pass(5'000);
  ASSERT_EQ(coordinator().status().list_sessions().size(), 1u);
  coordinator().sessions().cut_off(session, 76);
  node.pass(2'000);
  ASSERT_EQ(coordinator().status().list_sessions().size(), 1u) << "it was another connection";
  coordinator().sessions().cut_off(session, 77);
  node.pass(1'100);
  EXPECT_TRUE(coordinator().status().list_sessions().empty());
}

TEST_F(NodeCoordinatorTest, PendingDecisionIsUnknownAfterStepDown) {
  const txn::Xid xid = begin_with_votes();
  node.set_disk_works(false);
  commit(xid);
  node.turn();
  node.node().disk_event(node::LogRefused{"full"});
  node.turn();
  EXPECT_FALSE(coordinator().is_leading());
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].verdict, Verdict::unknown);
}

TEST_F(NodeCoordinatorTest, FollowerRedirectsWaitingCommit) {
  const txn::Xid xid = begin_with_votes();
  commit(xid);
  node.turn();
  node.node().disk_event(node::LogRefused{"full"});
  node.turn();
  ASSERT_FALSE(coordinator().is_leading());
  answers.clear();
  commit(xid);
  commit(xid, 10'000);
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_EQ(answers[0].verdict, Verdict::committed);
  EXPECT_EQ(answers[1].verdict, Verdict::ask_leader);
}

TEST_F(NodeCoordinatorTest, StepDownCompletesWaitersWithOutcome) {
  commit(begin_with_votes(), 10'000);
  roll_back(begin_with_votes(), 10'000);
  node.turn();
  EXPECT_TRUE(answers.empty());
  node.node().disk_event(node::LogRefused{"full"});
  node.turn();
  EXPECT_THAT(answers,
              ::testing::UnorderedElementsAre(txn::Answer{Verdict::committed, txn::Reason::none, 2},
                                              txn::Answer{Verdict::rolled_back, txn::Reason::asked, 2}));
}

TEST_F(NodeCoordinatorTest, RetriesDecisionRejectedByFullLog) {
  node.set_disk_works(false);
  const txn::Force large{0, begin(), *txn::BranchName::from("a"), true, "ann", std::string(1'000'000, 'x')};
  for (std::size_t bytes = 0; bytes <= limits::uncommitted_bytes_max; bytes += large.why.size())
    node.node().submit(Payload(machine::encode(large)), [](const node::CommandResult&) {});
  node.turn();
  commit(begin_with_votes());
  node.turn();
  node.set_disk_works(true);
  EXPECT_TRUE(answers.empty()) << "the proposal was rejected";
  node.pass(50);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].verdict, Verdict::committed);
}

TEST_F(NodeCoordinatorTest, IgnoresSessionOfEarlierTerm) {
  const auto earlier = open_session();
  node.restart();
  node.until_it_leads();
  const auto present = open_session();
  ASSERT_EQ(txn::nth_of(earlier), txn::nth_of(present));
  coordinator().sessions().close_session(earlier);
  EXPECT_EQ(coordinator().status().list_sessions().size(), 1u);
}

TEST_F(NodeCoordinatorTest, WallClockJumpDoesNotMoveDeadlines) {
  const txn::Xid xid = begin_with_votes();
  node.jump_wall_clock(3'600'000);
  node.pass(1'000);
  EXPECT_EQ(outcome(xid), Verdict::open);
  node.jump_wall_clock(-7'200'000);
  node.pass(1'000);
  EXPECT_EQ(outcome(xid), Verdict::open);
  EXPECT_TRUE(coordinator().leading()->clock_is_off());
  node.pass(29'000);
  EXPECT_EQ(outcome(xid), Verdict::rolled_back);
}

TEST_F(NodeCoordinatorTest, TermClockNeverPrecedesLog) {
  commit(begin_with_votes());
  node.turn();
  const std::uint64_t then = coordinator().leading()->clock_ms();
  node.jump_wall_clock(-600'000);
  node.restart();
  node.until_it_leads();
  EXPECT_GE(coordinator().leading()->clock_ms(), then);
}

}  // namespace
}  // namespace vow::services
