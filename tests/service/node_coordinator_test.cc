// Tests the responses to commit and rollback, and their timing.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

TEST_F(NodeCoordinatorTest, CommitRespondsOnceDecisionIsDurable) {
  const txn::Xid xid = begin_with_votes();
  node.set_disk_available(false);
  commit(xid);
  node.turn();
  EXPECT_TRUE(responses.empty());
  EXPECT_EQ(outcome(xid), Verdict::pending);
  node.set_disk_available(true);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::committed, txn::Reason::none, 2}));
  EXPECT_EQ(outcome(xid), Verdict::committed);
}

TEST_F(NodeCoordinatorTest, WaitingCommitRespondsAfterAllBranchesConfirm) {
  const auto session = open_session({{"a", 1}, {"b", 1}});
  const txn::Xid xid = begin_with_votes(session);
  commit(xid, 10'000);
  node.turn();
  EXPECT_TRUE(responses.empty());
  const PollResponse polled = poll(session);
  ASSERT_EQ(polled.commands.size(), 2u);
  report_done(session, polled.commands[0]);
  node.turn();
  EXPECT_TRUE(responses.empty());
  report_done(session, polled.commands[1]);
  node.turn();
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::committed, txn::Reason::none, 0}));
}

TEST_F(NodeCoordinatorTest, DebugLogHasSessionsAndFailedCommandsWithoutApplicationData) {
  std::vector<std::string> lines;
  coordinator().on_debug([&](const LogLine& line) { lines.push_back(line.text); });

  const auto session = open_session({{"a", 1}, {"b", 1}});
  const txn::Xid xid = begin_with_votes(session);
  commit(xid);
  node.turn();
  const PollResponse polled = poll(session);
  ASSERT_EQ(polled.commands.size(), 2u);

  report_done(session, polled.commands[0]);
  coordinator().sessions().report(session,
                                  {xid, polled.commands[1].key, txn::Action::commit, false, "secret"});
  coordinator().sessions().close_session(session);
  coordinator().on_debug(nullptr);

  const std::string prefix = "session " + std::to_string(session.value());
  const std::vector<std::string> expected{prefix + " opened by \"test\", serving 2 resources",
                                          prefix + " failed the commit command of " + txn::to_string(xid),
                                          prefix + " closed by its client"};
  EXPECT_EQ(lines, expected);
}

TEST_F(NodeCoordinatorTest, WaitingCommitTimesOut) {
  const txn::Xid xid = begin_with_votes();
  commit(xid, 1'000);
  node.advance(900);
  EXPECT_TRUE(responses.empty());
  node.advance(300);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::committed, txn::Reason::none, 2}));
}

TEST_F(NodeCoordinatorTest, WaitingCommitIsPendingWhileASharedBranchPrepares) {
  const txn::SessionNumber session = open_session({{"a"}});
  const txn::Xid xid = begin();
  TxnApi& transactions = coordinator().transactions();
  ASSERT_EQ(transactions.enlist({xid, preparation("x").branch, "a", session, 7}).verdict, Verdict::accepted);

  transactions.commit({xid, {preparation("x", 0)}, 100},
                      [&](const txn::Response& response) { responses.push_back(response); });
  node.advance(500);

  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0].verdict, Verdict::pending);
}

TEST_F(NodeCoordinatorTest, WaitingRollbackRespondsAfterAllBranchesConfirm) {
  const auto session = open_session({{"a", 1}, {"b", 1}});
  roll_back(begin_with_votes(session), 10'000);
  const PollResponse polled = poll(session);
  ASSERT_EQ(polled.commands.size(), 2u);
  report_done(session, polled.commands[0]);
  node.turn();
  EXPECT_TRUE(responses.empty());
  report_done(session, polled.commands[1]);
  node.turn();
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::rolled_back, txn::Reason::requested, 0}));
}

TEST_F(NodeCoordinatorTest, WaitingRollbackTimesOut) {
  roll_back(begin_with_votes(), 1'000);
  node.advance(900);
  EXPECT_TRUE(responses.empty());
  node.advance(300);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::rolled_back, txn::Reason::requested, 2}));
}

TEST_F(NodeCoordinatorTest, UnservedRollbackExpires) {
  const txn::Xid unserved = begin_with_votes();
  roll_back(unserved);
  const auto voter = open_session();
  const txn::Xid with_voter = begin_with_votes(voter);
  roll_back(with_voter);
  const auto state = [&](const txn::Xid& xid) { return coordinator().status().show(xid)->state; };
  for (int s = 0; s < 100; s += 5) {
    EXPECT_EQ(state(unserved), s < 90 ? "rolling_back" : "rolled_back") << s;
    EXPECT_EQ(state(with_voter), "rolling_back") << "the voter is still polling";
    (void)poll(voter);
    node.advance(5'000);
  }
  EXPECT_EQ(coordinator().leader_state()->delivery().undelivered(), 2u);
  EXPECT_EQ(coordinator().status().show(unserved)->branches.at(0).state, "prepared");
}

TEST_F(NodeCoordinatorTest, ForcedBranchIsReplicatedAndUnblocksCommit) {
  const txn::Xid xid = begin_with_votes();
  commit(xid);
  node.turn();
  std::vector<bool> forced;
  const auto done = [&](const Result<void, Error>& result) { forced.push_back(result.ok()); };
  force_branch(xid, "zz", true, done);
  force_branch(xid, "a", true, done);
  force_branch(xid, "b", false, done);
  node.turn();
  EXPECT_EQ(forced, (std::vector{false, true, true}));
  node.advance(2'000);
  EXPECT_EQ(coordinator().machine().decisions().unfinished(), 0u);
  const auto info = coordinator().status().show(xid);
  ASSERT_EQ(info->forced.size(), 2u);
  EXPECT_EQ(info->forced[0].operator_name, "ann");
  EXPECT_EQ(info->branches[0].state, "forced");
  EXPECT_EQ(outcome(xid), Verdict::committed);
}

TEST_F(NodeCoordinatorTest, ForcedBranchUnblocksRollback) {
  const txn::Xid xid = begin_with_votes();
  roll_back(xid, 10'000);
  const auto force = [&](const char* branch) {
    force_branch(xid, branch, false, [](const Result<void, Error>& result) { EXPECT_TRUE(result.ok()); });
    node.turn();
  };
  force("a");
  EXPECT_TRUE(responses.empty());
  EXPECT_EQ(coordinator().leader_state()->delivery().undelivered(), 1u)
      << "the forced branch has no pending command";
  force("b");
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], (txn::Response{Verdict::rolled_back, txn::Reason::requested, 0}));
}

// Parallel calls of one transaction do not know each other's resources, but the coordinator has their votes.
TEST_F(NodeCoordinatorTest, DeadlockDetectionIncludesVotedBranches) {
  const txn::SessionNumber session = open_session();
  const auto waiting = [&](const txn::Xid& xid, const char* resource) {
    wire::LockWait wait;
    wait.xid = to_string(xid);
    wait.start_time_ms = static_cast<std::int64_t>(xid.begin_ms);
    wait.awaited_resource = resource;
    return wait;
  };
  const txn::Xid older = begin();
  const txn::Xid younger = begin();
  EXPECT_EQ(vote(older, "a", session), Verdict::accepted);
  const std::vector waits{waiting(older, "b"), waiting(younger, "a")};
  EXPECT_THAT(coordinator().sessions().find_deadlocks(session, waits)->victims, ::testing::IsEmpty());
  EXPECT_EQ(vote(younger, "b", session), Verdict::accepted);
  node.advance(100);
  const auto found = coordinator().sessions().find_deadlocks(session, waits);
  ASSERT_EQ(found->victims.size(), 1u);
  EXPECT_EQ(found->victims[0].xid, to_string(younger));
  EXPECT_EQ(found->victims[0].conflicts_with, to_string(older));
  EXPECT_EQ(coordinator().sessions().find_deadlocks(txn::SessionNumber(7), waits).error().code,
            Error::Code::no_session);
}

}  // namespace
}  // namespace vow::services
