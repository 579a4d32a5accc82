// The retirement of an expired session, which rolls back the transactions of a dead process.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

class DeadInitiatorTest : public NodeCoordinatorTest {
 protected:
  // The session never polls, so it expires after 10 s.
  static constexpr std::uint64_t retired_after_ms = 11'500;
  static constexpr std::uint64_t tick_ms = 50;

  txn::Xid begin_in_session() {
    txn::Xid xid = begin();
    xid.session = txn::session_index(initiator);
    return xid;
  }
  txn::Xid vote_in_session() {
    const txn::Xid xid = begin_in_session();
    EXPECT_EQ(vote(xid, "a"), Verdict::accepted);
    EXPECT_EQ(vote(xid, "b"), Verdict::accepted);
    return xid;
  }
  txn::Response watch(const txn::Xid& xid) {
    return coordinator().transactions().outcome(xid, std::nullopt, txn::CallerRole::watcher);
  }
  Verdict commit_now(const txn::Xid& xid) {
    responses.clear();
    commit(xid);
    node.turn();
    return responses.at(0).verdict;
  }
  static txn::Response retired(std::uint32_t unfinished) {
    return {Verdict::rolled_back, txn::Reason::session_retired, unfinished};
  }

  const txn::SessionNumber initiator = open_session();
};

TEST_F(DeadInitiatorTest, RollsBackOneAndAHalfSecondsAfterTheExpiry) {
  const txn::Xid voted = vote_in_session();
  const txn::Xid unseen = begin_in_session();
  const txn::Xid unrelated = begin_with_votes();

  node.advance(retired_after_ms - tick_ms);
  EXPECT_EQ(outcome(voted), Verdict::open);
  EXPECT_EQ(outcome(unseen), Verdict::open);

  node.advance(tick_ms);
  EXPECT_EQ(watch(unseen), retired(0));
  EXPECT_EQ(vote(unseen, "a"), Verdict::rolled_back);

  node.advance(tick_ms);
  EXPECT_EQ(watch(voted), retired(2));
  EXPECT_EQ(commit_now(voted), Verdict::rolled_back);
  EXPECT_EQ(commit_now(unrelated), Verdict::committed);
}

TEST_F(DeadInitiatorTest, RollsBackTwoAndAHalfSecondsAfterADisconnect) {
  const txn::Xid xid = begin_in_session();
  coordinator().sessions().poll({.session = initiator, .connection_id = 7},
                                [](const Result<PollResponse, Error>&) {});
  coordinator().sessions().on_disconnect(initiator, 7);

  node.advance(2'500 - tick_ms);
  EXPECT_EQ(outcome(xid), Verdict::open);
  node.advance(tick_ms);
  EXPECT_EQ(watch(xid), retired(0));
}

TEST_F(DeadInitiatorTest, RollsBackPromptlyInALargeTable) {
  node.advance(retired_after_ms - tick_ms);
  for (int i = 0; i < 2'000; ++i) ASSERT_EQ(vote(begin_in_session(), "a"), Verdict::accepted);

  node.advance(2 * tick_ms);
  EXPECT_EQ(coordinator().leader_state()->transactions().open().undecided(), 0u);
}

TEST_F(DeadInitiatorTest, RollbackWaitsForAProcessThatCanExecuteIt) {
  const txn::Xid xid = vote_in_session();
  node.advance(retired_after_ms + 5'000);

  const std::vector<Command> commands = poll(open_session({{"a", 1}, {"b", 1}})).commands;
  ASSERT_EQ(commands.size(), 2u);
  for (const Command& command : commands) {
    EXPECT_EQ(command.xid, xid);
    EXPECT_EQ(command.action, txn::Action::rollback);
  }
}

TEST_F(DeadInitiatorTest, LateClosePreventsTheRollback) {
  const txn::Xid xid = vote_in_session();
  node.advance(retired_after_ms - tick_ms);
  ASSERT_FALSE(coordinator().leader_state()->delivery().has_session(txn::SessionNumber(xid.session)));

  coordinator().sessions().close_session(initiator);
  node.advance(5'000);
  EXPECT_EQ(commit_now(xid), Verdict::committed);
}

TEST_F(DeadInitiatorTest, CloseBetweenTheExpiryAndTheNextIterationPreventsTheRollback) {
  const txn::Xid xid = vote_in_session();
  node.advance(10'000 - tick_ms);

  const txn::ClockTime now = node.now();
  coordinator().wake({.monotonic_ms = now.monotonic_ms + tick_ms, .wall_ms = now.wall_ms + tick_ms});
  coordinator().tick();
  ASSERT_FALSE(coordinator().leader_state()->delivery().has_session(txn::SessionNumber(xid.session)));

  coordinator().sessions().close_session(initiator);
  node.advance(5'000);
  EXPECT_EQ(commit_now(xid), Verdict::committed);
}

TEST_F(DeadInitiatorTest, CloseAfterTheRetirementRevivesNothing) {
  const txn::Xid xid = begin_in_session();
  node.advance(retired_after_ms);

  coordinator().sessions().close_session(initiator);
  EXPECT_EQ(vote(xid, "a"), Verdict::rolled_back);
}

TEST_F(DeadInitiatorTest, ProposedDecisionSurvives) {
  const txn::Xid deciding = vote_in_session();
  const txn::Xid open = vote_in_session();
  node.advance(retired_after_ms - tick_ms);

  node.set_disk_available(false);
  commit(deciding);
  node.advance(3 * tick_ms);
  ASSERT_EQ(watch(open), retired(2));
  ASSERT_THAT(responses, ::testing::IsEmpty());

  node.set_disk_available(true);
  EXPECT_EQ(responses.at(0).verdict, Verdict::committed);
  node.advance(5'000);
  EXPECT_EQ(commit_now(deciding), Verdict::committed);
}

// An overloaded node cancels the wait of a poll. Over HTTP, each poll also has another connection ID.
TEST_F(DeadInitiatorTest, PollsThatMayNotWaitKeepTheSession) {
  const txn::Xid xid = vote_in_session();
  cancel_calls();

  for (std::uint64_t connection_id = 1; connection_id <= 3; ++connection_id) {
    const PollRequest request{.session = initiator, .connection_id = connection_id, .is_pooled = true};
    coordinator().sessions().poll(request, cancellable([](const Result<PollResponse, Error>&) {}));
    node.advance(5'000);
  }
  EXPECT_EQ(commit_now(xid), Verdict::committed);
}

}  // namespace
}  // namespace vow::services
