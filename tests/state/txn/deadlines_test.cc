// Tests of deadlines, tombstones and admission limits.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class TheDeadline : public ::testing::Test {
 protected:
  Leader leader;
};

TEST_F(TheDeadline, AbortsOpenTransaction) {
  (void)leader.vote(prep("a"));
  leader.time_is(deadline_ms - 1);
  EXPECT_EQ(leader.state(), "open");
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  const auto output = leader.output();
  ASSERT_THAT(output.instruct, SizeIs(1));
  EXPECT_EQ(output.instruct[0].action, Action::rollback);
  ASSERT_THAT(output.settled, SizeIs(1));
  EXPECT_EQ(output.settled[0].answer, rolled_back(Reason::past_deadline, 1));
}

TEST_F(TheDeadline, NeverAbortsProposedDecision) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "deciding");
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  EXPECT_EQ(leader.rollback(), pending);
  leader.apply_proposals();
  EXPECT_EQ(leader.outcome(prep("a")), committed(1)) << "a proposed decision can still commit";
}

TEST_F(TheDeadline, AcceptsCommitJustBeforeDeadline) {
  (void)leader.vote(prep("a"));
  leader.time_is(deadline_ms - 1);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
}

TEST_F(TheDeadline, RejectsCommitAtDeadlineBeforeTick) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::past_deadline, 1));
}

TEST_F(TheDeadline, ExpiresManyOverSeveralTicks) {
  constexpr std::uint32_t many = 50'000;
  for (std::uint32_t i = 1; i <= many; ++i) {
    Vote vote = leader.vote_of(prep("a"), Ballot::prepared);
    vote.xid = xid_of(i);
    vote.xid.begin_ms += i;
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms + i), taken);
  }
  std::size_t ticks = 0;
  for (; leader.table.count(State::open) > 0 && ticks < 100; ++ticks) leader.time_is(deadline_ms + 2 * many);
  EXPECT_EQ(leader.table.count(State::rolling_back), many);
  EXPECT_GT(ticks, 1u) << "the work per tick is bounded";
}

class AMark : public TheDeadline {};

TEST_F(AMark, KeptUntilDeadline) {
  (void)leader.rollback();
  leader.time_is(deadline_ms - 1);
  EXPECT_EQ(leader.state(), "rolled_back");
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(AMark, KeptWhileVoteCouldBeAccepted) {
  (void)leader.rollback();
  // Crosses the deadline buckets one millisecond at a time.
  for (std::uint64_t now_ms = deadline_ms - 200; now_ms < deadline_ms + 200; ++now_ms) {
    leader.time_is(now_ms);
    ASSERT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back) << now_ms - deadline_ms;
  }
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(AMark, DeadlineRejectsRequestsAfterDrop) {
  (void)leader.rollback();
  leader.time_is(well_past_ms);
  ASSERT_EQ(leader.state(), "unseen");
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::past_deadline));
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::past_deadline));
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::past_deadline));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(AMark, KeptAfterDeadlineUntilConfirmed) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::rollback);
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::asked, 1));
  leader.confirm(prep("b"), Action::rollback);
  EXPECT_EQ(leader.state(), "unseen");
  const auto settled = leader.output().settled;
  ASSERT_THAT(settled, Not(IsEmpty()));
  EXPECT_TRUE(settled.back().finished);
}

TEST_F(AMark, KeptAfterConfirmationUntilDeadline) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::rollback);
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::asked));
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(AMark, NotKeptAfterTimeoutWithoutWork) {
  (void)leader.vote(prep("a"), Ballot::read_only);
  leader.time_is(well_past_ms);
  EXPECT_EQ(leader.state(), "unseen");
  EXPECT_EQ(leader.output().settled.size(), 1u);
}

TEST_F(AMark, AcceptsOnlyRollbackConfirmations) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::commit);
  leader.confirm(prep("a", 2), Action::rollback);
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::asked, 1));
}

// Exceeding a limit rejects new transactions and changes nothing else.

Xid other_xid(std::uint32_t nth) { return xid_of(100 + nth); }

void fill_with_open(Leader& leader, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count; ++i) {
    Vote vote = leader.vote_of(prep("a"), Ballot::prepared);
    vote.xid = other_xid(i);
    vote.xid.session = 2 + i;
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms), taken);
  }
}
void fill_with_marks(Leader& leader, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count; ++i)
    ASSERT_EQ(leader.table.rollback(other_xid(i), leader.now_ms).verdict, Verdict::rolled_back);
  (void)leader.output();
}
void expect_nothing_begins(Leader& leader, Reason limit) {
  EXPECT_EQ(leader.vote(prep("a")), overloaded(limit));
  EXPECT_EQ(leader.enlist("a", 11), overloaded(limit));
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(limit));
  EXPECT_EQ(leader.state(), "unseen");
  EXPECT_TRUE(leader.output().empty());
}

TEST(TooManyOpenTransactions, RejectNewTransactions) {
  Leader leader({.open_max = 3});
  fill_with_open(leader, 3);
  expect_nothing_begins(leader, Reason::too_many_open);
}

TEST(TooManyOpenTransactions, DoNotBlockOtherSessions) {
  Leader leader({.open_max = 10});
  for (std::uint32_t i = 0; i < 5; ++i) {
    leader.xid = other_xid(i);
    ASSERT_EQ(leader.vote(prep("a")), taken);
  }
  leader.xid = other_xid(5);
  (void)leader.output();
  expect_nothing_begins(leader, Reason::too_many_open);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), taken);
  leader.xid = other_xid(0);
  (void)leader.rollback();
  leader.xid = other_xid(5);
  EXPECT_EQ(leader.vote(prep("a")), taken) << "a finished transaction frees capacity";
}

TEST(TooManyOpenTransactions, DoNotBlockExistingTransactions) {
  Leader leader({.open_max = 1});
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.vote(prep("b")), taken);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
}

TEST(TooManyOpenTransactions, CountDecidingButNotCommitting) {
  Leader leader({.open_max = 1});
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  Vote vote = leader.vote_of(prep("a"), Ballot::prepared);
  vote.xid = other_xid(0);
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), overloaded(Reason::too_many_open));
  leader.apply_proposals();
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), taken);
}

TEST(TooManyOpenTransactions, CountPreparing) {
  Leader leader({.open_max = 1});
  (void)leader.enlist("a", 11);
  (void)leader.commit({prep("a", 0)});
  ASSERT_EQ(leader.state(), "preparing");
  leader.xid = other_xid(0);
  (void)leader.output();
  expect_nothing_begins(leader, Reason::too_many_open);
}

TEST(TooManyOpenTransactions, DoNotBlockRollback) {
  Leader leader({.open_max = 1});
  fill_with_open(leader, 1);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::asked));
}

TEST(TooManyMarks, DoNotBlockOtherSessions) {
  Leader leader({.marks_max = 3});
  fill_with_marks(leader, 3);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), taken);
}

TEST(TooManyMarks, PreserveOutcomes) {
  Leader leader({.marks_max = 3});
  fill_with_marks(leader, 30);
  EXPECT_LE(leader.table.marks(), 3u);
  EXPECT_EQ(leader.rollback().verdict, Verdict::rolled_back);
  EXPECT_EQ(leader.state(), "unseen") << "the session's watermark covers it";
  EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back);
  for (std::uint32_t i = 0; i < 30; ++i) {
    leader.xid = other_xid(i);
    EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back) << i;
  }
}

TEST(TooManyMarks, DoNotBlockRollback) {
  Leader leader({.marks_max = 1});
  (void)leader.vote(prep("a"));
  fill_with_marks(leader, 1);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::asked, 1));
}

TEST(TooManyMarks, ExpireAtDeadline) {
  Leader leader({.marks_max = 1});
  fill_with_marks(leader, 1);
  leader.time_is(well_past_ms);
  leader.xid.begin_ms = well_past_ms;
  EXPECT_EQ(leader.vote(prep("a")), taken);
}

TEST(TooManyUndeliveredDecisions, RejectNewTransactions) {
  Leader leader({.undelivered_max = 1});
  leader.decide({prep("a")});
  (void)leader.output();
  leader.xid = xid_of(2);
  expect_nothing_begins(leader, Reason::too_many_undelivered);
}

TEST(TooManyUndeliveredDecisions, BlockOnlyTheirSession) {
  Leader leader({.undelivered_max = 4});
  for (std::uint32_t i = 0; i < 2; ++i) {
    leader.xid = other_xid(i);
    leader.decide({prep("a")});
  }
  (void)leader.output();
  leader.xid = xid_of();
  expect_nothing_begins(leader, Reason::too_many_undelivered);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), taken);
}

TEST(TooManyDecisions, BlockOnlyTheirSession) {
  Leader leader({.decisions_max = 4});
  for (std::uint32_t i = 0; i < 2; ++i) {
    leader.xid = other_xid(i);
    leader.decide({prep("a")});
    leader.confirm(prep("a"), Action::commit);
    leader.decisions.finish({.stamp_ms = begin_ms, .xids = {leader.xid}});
  }
  (void)leader.output();
  leader.xid = xid_of();
  expect_nothing_begins(leader, Reason::too_many_decisions);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), taken);
  leader.decisions.advance({.stamp_ms = deadline_ms + 61'000, .horizon_ms = 0});
  leader.xid = xid_of();
  EXPECT_EQ(leader.vote(prep("a")), taken) << "they are dropped";
}

TEST(TooManyBranches, AreRejected) {
  Leader leader({.branches_max = 2});
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  EXPECT_EQ(leader.vote(prep("c")), invalid(Reason::too_many_branches));
  EXPECT_EQ(leader.enlist("d", 11), invalid(Reason::too_many_branches));
  EXPECT_EQ(leader.vote(prep("a")), taken) << "a duplicate does not count";
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
}

TEST(TooManyBranches, MayStillRefuse) {
  Leader leader({.branches_max = 1});
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.vote(prep("b"), Ballot::refused), rolled_back(Reason::vote_refused, 1));
  EXPECT_EQ(leader.table.find(leader.xid)->branches.size(), 1u) << "it is not kept";
}

TEST(TooManyResources, RejectOnlyNewNames) {
  Leader leader({.resources_max = 1});
  leader.decide({prep("a")});
  leader.xid = xid_of(2);
  EXPECT_EQ(leader.vote(prep("a")), taken);
  Vote vote = leader.vote_of(prep("b"), Ballot::prepared);
  vote.resource = "money";
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), overloaded(Reason::too_many_resources));
}

TEST(TooManyResources, AreLimitedAcrossConcurrentTransactions) {
  Leader leader({.resources_max = 2});
  for (std::uint32_t i = 1; i <= 3; ++i) {
    leader.xid = xid_of(i);
    Vote vote = leader.vote_of(prep("a"), Ballot::prepared);
    vote.resource = "pod-" + std::to_string(i);
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms), taken);
  }
  leader.xid = xid_of(1);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  leader.xid = xid_of(2);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  leader.xid = xid_of(3);
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(Reason::too_many_resources));
  leader.apply_proposals();
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(Reason::too_many_resources));
  EXPECT_EQ(leader.state(), "open") << "its initiator can still roll it back";
  EXPECT_EQ(leader.decisions.resources().size(), 2u);
}

}  // namespace
}  // namespace vow::txn
