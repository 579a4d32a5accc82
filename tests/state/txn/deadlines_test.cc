// Tests of deadlines, tombstones and admission limits.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class DeadlineTest : public ::testing::Test {
 protected:
  Leader leader;
};

TEST_F(DeadlineTest, AbortsOpenTransaction) {
  (void)leader.vote(prep("a"));
  leader.advance_to(deadline_ms - 1);
  EXPECT_EQ(leader.state(), "open");
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  const auto output = leader.output();
  ASSERT_THAT(output.instructions, SizeIs(1));
  EXPECT_EQ(output.instructions[0].action, Action::rollback);
  ASSERT_THAT(output.outcome_events, SizeIs(1));
  EXPECT_EQ(output.outcome_events[0].response, rolled_back(Reason::deadline_exceeded, 1));
}

TEST_F(DeadlineTest, NeverAbortsProposedDecision) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "deciding");
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  EXPECT_EQ(leader.rollback(), pending);
  leader.apply_proposals();
  EXPECT_EQ(leader.outcome(prep("a")), committed(1)) << "a proposed decision can still commit";
}

TEST_F(DeadlineTest, AcceptsCommitJustBeforeDeadline) {
  (void)leader.vote(prep("a"));
  leader.advance_to(deadline_ms - 1);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
}

TEST_F(DeadlineTest, RejectsCommitAtDeadlineBeforeTick) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::deadline_exceeded, 1));
}

TEST_F(DeadlineTest, ExpiresManyOverSeveralTicks) {
  constexpr std::uint32_t many = 50'000;
  for (std::uint32_t i = 1; i <= many; ++i) {
    Vote vote = leader.make_vote(prep("a"), VoteKind::prepared);
    vote.xid = make_xid(i);
    vote.xid.begin_ms += i;
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms + i), accepted);
  }
  std::size_t ticks = 0;
  for (; leader.table.count(State::open) > 0 && ticks < 100; ++ticks)
    leader.advance_to(deadline_ms + std::uint64_t{2} * many);
  EXPECT_EQ(leader.table.count(State::rolling_back), many);
  EXPECT_GT(ticks, 1u) << "the work per tick is bounded";
}

class TombstoneTest : public DeadlineTest {};

TEST_F(TombstoneTest, KeptUntilDeadline) {
  (void)leader.rollback();
  leader.advance_to(deadline_ms - 1);
  EXPECT_EQ(leader.state(), "rolled_back");
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(TombstoneTest, KeptWhileVoteCouldBeAccepted) {
  (void)leader.rollback();
  // Crosses the deadline buckets one millisecond at a time.
  for (std::uint64_t now_ms = deadline_ms - 200; now_ms < deadline_ms + 200; ++now_ms) {
    leader.advance_to(now_ms);
    ASSERT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back) << now_ms - deadline_ms;
  }
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(TombstoneTest, DeadlineRejectsRequestsAfterDrop) {
  (void)leader.rollback();
  leader.advance_to(after_deadline_ms);
  ASSERT_EQ(leader.state(), "unseen");
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(TombstoneTest, KeptAfterDeadlineUntilConfirmed) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::rollback);
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::requested, 1));
  leader.confirm(prep("b"), Action::rollback);
  EXPECT_EQ(leader.state(), "unseen");
  const auto events = leader.output().outcome_events;
  ASSERT_THAT(events, Not(IsEmpty()));
  EXPECT_TRUE(events.back().finished);
}

TEST_F(TombstoneTest, KeptAfterConfirmationUntilDeadline) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::rollback);
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::requested));
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(TombstoneTest, NotKeptAfterTimeoutWithoutWork) {
  (void)leader.vote(prep("a"), VoteKind::read_only);
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "unseen");
  EXPECT_EQ(leader.output().outcome_events.size(), 1u);
}

TEST_F(TombstoneTest, AcceptsOnlyRollbackConfirmations) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  leader.confirm(prep("a"), Action::commit);
  leader.confirm(prep("a", 2), Action::rollback);
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::requested, 1));
}

// Exceeding a limit rejects new transactions and changes nothing else.

Xid other_xid(std::uint32_t index) { return make_xid(100 + index); }

void fill_with_open(Leader& leader, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count; ++i) {
    Vote vote = leader.make_vote(prep("a"), VoteKind::prepared);
    vote.xid = other_xid(i);
    vote.xid.session = 2 + i;
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms), accepted);
  }
}
void fill_with_tombstones(Leader& leader, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count; ++i)
    ASSERT_EQ(leader.table.rollback(other_xid(i), leader.now_ms).verdict, Verdict::rolled_back);
  (void)leader.output();
}
void expect_overloaded(Leader& leader, Reason limit) {
  EXPECT_EQ(leader.vote(prep("a")), overloaded(limit));
  EXPECT_EQ(leader.enlist("a", 11), overloaded(limit));
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(limit));
  EXPECT_EQ(leader.state(), "unseen");
  EXPECT_TRUE(leader.output().empty());
}

TEST(TooManyOpenTransactions, RejectNewTransactions) {
  Leader leader({.max_open = 3});
  fill_with_open(leader, 3);
  expect_overloaded(leader, Reason::too_many_open);
}

TEST(TooManyOpenTransactions, DoNotBlockOtherSessions) {
  Leader leader({.max_open = 10});
  for (std::uint32_t i = 0; i < 5; ++i) {
    leader.xid = other_xid(i);
    ASSERT_EQ(leader.vote(prep("a")), accepted);
  }
  leader.xid = other_xid(5);
  (void)leader.output();
  expect_overloaded(leader, Reason::too_many_open);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
  leader.xid = other_xid(0);
  (void)leader.rollback();
  leader.xid = other_xid(5);
  EXPECT_EQ(leader.vote(prep("a")), accepted) << "a finished transaction frees capacity";
}

TEST(TooManyOpenTransactions, DoNotBlockExistingTransactions) {
  Leader leader({.max_open = 1});
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.vote(prep("b")), accepted);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
}

TEST(TooManyOpenTransactions, CountDecidingButNotCommitting) {
  Leader leader({.max_open = 1});
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  Vote vote = leader.make_vote(prep("a"), VoteKind::prepared);
  vote.xid = other_xid(0);
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), overloaded(Reason::too_many_open));
  leader.apply_proposals();
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), accepted);
}

TEST(TooManyOpenTransactions, CountPreparing) {
  Leader leader({.max_open = 1});
  (void)leader.enlist("a", 11);
  (void)leader.commit({prep("a", 0)});
  ASSERT_EQ(leader.state(), "preparing");
  leader.xid = other_xid(0);
  (void)leader.output();
  expect_overloaded(leader, Reason::too_many_open);
}

TEST(TooManyOpenTransactions, DoNotBlockRollback) {
  Leader leader({.max_open = 1});
  fill_with_open(leader, 1);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested));
}

TEST(TooManyTombstones, DoNotBlockOtherSessions) {
  Leader leader({.max_tombstones = 3});
  fill_with_tombstones(leader, 3);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

TEST(TooManyTombstones, PreserveOutcomes) {
  Leader leader({.max_tombstones = 3});
  fill_with_tombstones(leader, 30);
  EXPECT_LE(leader.table.tombstones(), 3u);
  EXPECT_EQ(leader.rollback().verdict, Verdict::rolled_back);
  EXPECT_EQ(leader.state(), "unseen") << "the session's watermark covers it";
  EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back);
  for (std::uint32_t i = 0; i < 30; ++i) {
    leader.xid = other_xid(i);
    EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back) << i;
  }
}

TEST(TooManyTombstones, DoNotBlockRollback) {
  Leader leader({.max_tombstones = 1});
  (void)leader.vote(prep("a"));
  fill_with_tombstones(leader, 1);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested, 1));
}

TEST(TooManyTombstones, ExpireAtDeadline) {
  Leader leader({.max_tombstones = 1});
  fill_with_tombstones(leader, 1);
  leader.advance_to(after_deadline_ms);
  leader.xid.begin_ms = after_deadline_ms;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

TEST(TooManyUndeliveredDecisions, RejectNewTransactions) {
  Leader leader({.max_undelivered = 1});
  leader.decide({prep("a")});
  (void)leader.output();
  leader.xid = make_xid(2);
  expect_overloaded(leader, Reason::too_many_undelivered);
}

TEST(TooManyUndeliveredDecisions, BlockOnlyTheirSession) {
  Leader leader({.max_undelivered = 4});
  for (std::uint32_t i = 0; i < 2; ++i) {
    leader.xid = other_xid(i);
    leader.decide({prep("a")});
  }
  (void)leader.output();
  leader.xid = make_xid();
  expect_overloaded(leader, Reason::too_many_undelivered);
  leader.xid.session = 2;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

struct ScriptedQuotas final : SharedQuotas {
  PrincipalCounts* principal_counts(std::uint32_t) override { return nullptr; }
  bool admits_transaction(std::uint32_t, std::size_t, std::size_t) const override { return admits; }
  bool is_exhausted() const override { return exhausted; }

  bool admits = true;
  bool exhausted = false;
};

TEST(StateQuota, RejectsNewWorkBeforeAdmittedWork) {
  ScriptedQuotas quotas;
  Leader leader;
  leader.table.set_quotas(quotas);
  ASSERT_EQ(leader.vote(prep("a")), accepted);

  quotas.admits = false;
  leader.xid = other_xid(0);
  leader.xid.session = 2;
  expect_overloaded(leader, Reason::state_quota_full);
  leader.xid = make_xid();
  for (const char* name : {"b", "c", "d"}) EXPECT_EQ(leader.vote(prep(name)), accepted);

  quotas.exhausted = true;
  EXPECT_EQ(leader.vote(prep("e")), overloaded(Reason::state_quota_full));
  EXPECT_EQ(leader.commit({prep("a"), prep("b"), prep("c"), prep("d")}), pending);
  leader.xid = other_xid(0);
  EXPECT_EQ(leader.outcome().verdict, Verdict::rolled_back);
  EXPECT_EQ(leader.table.tombstones(), 0u) << "a watermark replaces the tombstone";
  quotas = {};
  EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back);
}

TEST(DeadlineBucket, SparesLaterTransactionInSameSlot) {
  Leader leader;
  leader.decide({prep("a")});
  leader.confirm(prep("a"), Action::commit);
  leader.xid = make_xid(2);
  leader.xid.timeout_s *= 2;
  ASSERT_EQ(leader.vote(prep("a")), accepted);
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "open");
}

TEST(TooManyBranches, AreRejected) {
  Leader leader({.max_branches = 2});
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  EXPECT_EQ(leader.vote(prep("c")), invalid(Reason::too_many_branches));
  EXPECT_EQ(leader.enlist("d", 11), invalid(Reason::too_many_branches));
  EXPECT_EQ(leader.vote(prep("a")), accepted) << "a duplicate does not count";
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
}

TEST(TooManyBranches, MayStillRefuse) {
  Leader leader({.max_branches = 1});
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.vote(prep("b"), VoteKind::refused), rolled_back(Reason::vote_refused, 1));
  EXPECT_EQ(leader.table.find(leader.xid)->branches.size(), 1u) << "it is not kept";
}

TEST(TooManyResources, RejectOnlyNewNames) {
  Leader leader({.max_resources = 1});
  leader.decide({prep("a")});
  leader.xid = make_xid(2);
  EXPECT_EQ(leader.vote(prep("a")), accepted);
  Vote vote = leader.make_vote(prep("b"), VoteKind::prepared);
  vote.resource = "money";
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms), overloaded(Reason::too_many_resources));
}

TEST(TooManyResources, AreLimitedAcrossConcurrentTransactions) {
  Leader leader({.max_resources = 2});
  for (std::uint32_t i = 1; i <= 3; ++i) {
    leader.xid = make_xid(i);
    Vote vote = leader.make_vote(prep("a"), VoteKind::prepared);
    vote.resource = "pod-" + std::to_string(i);
    ASSERT_EQ(leader.table.vote(vote, leader.now_ms), accepted);
  }
  leader.xid = make_xid(1);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  leader.xid = make_xid(2);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  leader.xid = make_xid(3);
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(Reason::too_many_resources));
  leader.apply_proposals();
  EXPECT_EQ(leader.commit({prep("a")}), overloaded(Reason::too_many_resources));
  EXPECT_EQ(leader.state(), "open") << "its initiator can still roll it back";
  EXPECT_EQ(leader.decisions.resources().size(), 2u);
}

}  // namespace
}  // namespace vow::txn
