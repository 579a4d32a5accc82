// Tests of rollback, outcome queries and phase two.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class RollbackTest : public ::testing::Test {
 protected:
  Leader leader;
};

TEST_F(RollbackTest, AbortsAndNotifiesPreparedBranches) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"), VoteKind::read_only);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested, 1));
  EXPECT_EQ(leader.state(), "rolling_back");
  const auto output = leader.output();
  ASSERT_THAT(output.instructions, SizeIs(1)) << "a read-only branch gets no command";
  EXPECT_EQ(output.instructions[0].action, Action::rollback);
  EXPECT_EQ(output.instructions[0].preparation, prep("a"));
  EXPECT_THAT(output.proposals, IsEmpty()) << "an abort costs no record";
}

TEST_F(RollbackTest, NotifiesEnlistedBranches) {
  (void)leader.enlist("s", 11);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested, 1));
  const auto instructions = leader.output().instructions;
  ASSERT_THAT(instructions, SizeIs(1));
  EXPECT_EQ(instructions[0].preparation, prep("s", 0));
  leader.confirm(prep("s", 0), Action::rollback);
  EXPECT_EQ(leader.state(), "rolled_back");
}

TEST_F(RollbackTest, UnseenTransactionLeavesTombstone) {
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested));
  EXPECT_EQ(leader.state(), "rolled_back");
  const auto events = leader.output().outcome_events;
  ASSERT_THAT(events, SizeIs(1));
  EXPECT_TRUE(events[0].finished) << "no branch needs a rollback";
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::requested));
}

TEST_F(RollbackTest, ExpiredUnseenTransactionLeavesNoTombstone) {
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(RollbackTest, IsPendingWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.rollback(), pending);
  EXPECT_EQ(leader.state(), "deciding");
  leader.apply_proposals();
  EXPECT_EQ(leader.outcome(), committed(1));
}

TEST_F(RollbackTest, ReportsCommittedAfterDecision) {
  leader.decide({prep("a")});
  EXPECT_EQ(leader.rollback(), committed(1));
  EXPECT_EQ(leader.state(), "committing");
}

TEST_F(RollbackTest, KeepsFirstReason) {
  (void)leader.vote(prep("a"), VoteKind::refused);
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::vote_refused));
}

TEST_F(RollbackTest, FollowsRejectedSagaStepDecision) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  leader.table.decision_rejected(leader.xid);
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::step_obsolete, 1));
  const auto instructions = leader.output().instructions;
  ASSERT_THAT(instructions, SizeIs(1));
  EXPECT_EQ(instructions[0].action, Action::rollback);
}

TEST(LeaderChecks, FailOnUnproposedDecision) {
  make_checks_throw();
  Leader leader;
  const auto expect_stop = [&] {
    EXPECT_THROW(leader.table.decided(leader.xid), CheckFailed) << leader.state();
    EXPECT_THROW(leader.table.decision_rejected(leader.xid), CheckFailed) << leader.state();
  };
  expect_stop();
  (void)leader.vote(prep("a"));
  expect_stop();
  (void)leader.rollback();
  expect_stop();
}

TEST(LeaderChecks, DetectRollbackOfCommittedTransaction) {
  make_checks_throw();
  Leader leader;
  (void)leader.rollback();
  (void)leader.decisions.decide(make_decide(leader.xid, {prep("a")}), Term(term));
  EXPECT_THROW(leader.table.check_invariants(), CheckFailed);
  leader.advance_to(after_deadline_ms);  // drops the tombstone, because ~Leader checks the invariants
}

class OutcomeQueryTest : public RollbackTest {};

TEST_F(OutcomeQueryTest, OpenTransactionIsUnaffected) {
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.outcome(), open);
  EXPECT_EQ(leader.outcome(prep("a")), open);
  EXPECT_EQ(leader.outcome(prep("a", 2)), open);
  EXPECT_EQ(leader.watch(prep("a")), open);
  EXPECT_EQ(leader.state(), "open");
  EXPECT_EQ(leader.commit({prep("a")}), pending);
}

TEST_F(OutcomeQueryTest, BranchAbortsUnseenTransaction) {
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::outcome_queried));
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::outcome_queried)) << "its vote may arrive late";
}

TEST_F(OutcomeQueryTest, InitiatorAbortsUnseenTransaction) {
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::outcome_queried));
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::outcome_queried));
}

TEST_F(OutcomeQueryTest, WatcherLeavesNoTombstone) {
  EXPECT_EQ(leader.watch(), open);
  EXPECT_EQ(leader.watch(prep("a")), open);
  EXPECT_EQ(leader.state(), "unseen");
  leader.decide({prep("a")});
  EXPECT_EQ(leader.watch(), committed(1)) << "the query does not prevent the commit";
}

TEST_F(OutcomeQueryTest, WatcherDoesNotAbortAfterDeadline) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.watch(), open);
  EXPECT_EQ(leader.state(), "open");
}

TEST_F(OutcomeQueryTest, ExpiredUnseenTransactionLeavesNoTombstone) {
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.watch(), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(OutcomeQueryTest, AbortsExpiredOpenTransaction) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::deadline_exceeded, 1));
}

TEST_F(OutcomeQueryTest, PendingWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.outcome(), pending);
  EXPECT_EQ(leader.outcome(prep("a")), pending);
  EXPECT_EQ(leader.watch(), pending);
}

TEST_F(OutcomeQueryTest, OtherPreparationIsRolledBackWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.outcome(prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.outcome(prep("b")), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.state(), "deciding");
}

TEST_F(OutcomeQueryTest, OnlyDecidedPreparationsAreCommitted) {
  leader.decide({prep("a")});
  EXPECT_EQ(leader.outcome(), committed(1));
  EXPECT_EQ(leader.outcome(prep("a")), committed(1));
  EXPECT_EQ(leader.outcome(prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.outcome(prep("b")), rolled_back(Reason::preparation_mismatch));
}

TEST_F(OutcomeQueryTest, ReportsUnfinishedBranches) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  (void)leader.rollback();
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::requested, 2));
  leader.confirm(prep("a"), Action::rollback);
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::requested, 1));
  leader.confirm(prep("b"), Action::rollback);
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::requested, 0));
}

class CommittingTest : public ::testing::Test {
 protected:
  CommittingTest() {
    (void)leader.vote(prep("a"));
    (void)leader.vote(prep("b"));
    (void)leader.vote(prep("c"), VoteKind::read_only);
    (void)leader.commit({prep("a"), prep("b"), prep("c")});
    leader.apply_proposals();
  }
  Leader leader;
};

TEST_F(CommittingTest, SendsCommitAndSettles) {
  const auto output = leader.output();
  ASSERT_THAT(output.instructions, SizeIs(2));
  EXPECT_EQ(output.instructions[0].action, Action::commit);
  EXPECT_EQ(output.instructions[0].preparation, prep("a"));
  EXPECT_EQ(output.instructions[1].preparation, prep("b"));
  ASSERT_THAT(output.outcome_events, SizeIs(1));
  EXPECT_EQ(output.outcome_events[0].response, committed(2));
  EXPECT_FALSE(output.outcome_events[0].finished);
  EXPECT_THAT(output.finished, IsEmpty());
}

TEST_F(CommittingTest, FinishesAfterAllConfirmations) {
  (void)leader.output();
  leader.confirm(prep("a"), Action::commit);
  EXPECT_TRUE(leader.output().empty());
  EXPECT_EQ(leader.outcome(), committed(1));
  leader.confirm(prep("b"), Action::commit);
  const auto output = leader.output();
  EXPECT_THAT(output.finished, ::testing::ElementsAre(leader.xid));
  ASSERT_THAT(output.outcome_events, SizeIs(1));
  EXPECT_TRUE(output.outcome_events[0].finished);
  EXPECT_EQ(output.outcome_events[0].response, committed());
  EXPECT_THAT(output.outcome_events[0].branches, SizeIs(3));
  EXPECT_EQ(leader.state(), "unseen");
  EXPECT_EQ(leader.outcome(prep("a")), committed()) << "from the replicated decision";
}

TEST_F(CommittingTest, IgnoresDuplicateAndUnknownConfirmations) {
  leader.confirm(prep("a"), Action::commit);
  leader.confirm(prep("a"), Action::commit);
  leader.confirm(prep("a", 2), Action::commit);
  leader.confirm(prep("c"), Action::commit);
  leader.confirm(prep("z"), Action::commit);
  leader.confirm(prep("b"), Action::rollback);
  leader.confirm(prep("b"), Action::prepare);
  EXPECT_EQ(leader.outcome(), committed(1));
  EXPECT_EQ(leader.state(), "committing");
}

TEST_F(CommittingTest, ContinuesAfterDeadline) {
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "committing");
  EXPECT_EQ(leader.outcome(prep("a")), committed(2));
}

TEST_F(CommittingTest, CountsForcedBranchAsConfirmed) {
  (void)leader.output();
  leader.confirm(prep("a"), Action::commit);
  leader.table.force(leader.xid, branch("b"));
  EXPECT_THAT(leader.output().finished, SizeIs(1));
}

TEST_F(CommittingTest, IgnoresConfirmationBeforeDecision) {
  Leader early;
  (void)early.vote(prep("a"));
  early.confirm(prep("a"), Action::commit);
  early.confirm(prep("a"), Action::rollback);
  early.table.force(early.xid, branch("a"));
  EXPECT_EQ(early.state(), "open");
  (void)early.commit({prep("a")});
  early.confirm(prep("a"), Action::commit);
  EXPECT_EQ(early.state(), "deciding");
  early.apply_proposals();
  EXPECT_EQ(early.outcome(), committed(1));
}

class NewLeaderTest : public ::testing::Test {
 protected:
  NewLeaderTest() {
    former.decide({prep("a"), prep("b")});
    later.set_last_session(SessionNumber(1));
  }
  Decision decision() { return *former.decisions.find(former.xid); }

  Leader former;
  OpenTransactions later{TransactionLimits(), Term(term + 1), former.decisions};
};

TEST_F(NewLeaderTest, ResumesUnfinishedDecision) {
  later.resume(decision());
  const auto output = later.take_output();
  ASSERT_THAT(output.instructions, SizeIs(2));
  EXPECT_EQ(output.instructions[0].action, Action::commit);
  EXPECT_EQ(output.instructions[0].preparation, prep("a"));
  EXPECT_EQ(output.instructions[0].resource, "stock");
  EXPECT_THAT(output.proposals, IsEmpty());
  later.confirm(former.xid, prep("a"), Action::commit);
  later.confirm(former.xid, prep("b"), Action::commit);
  EXPECT_THAT(later.take_output().finished, ::testing::ElementsAre(former.xid));
  later.check_invariants();
}

TEST_F(NewLeaderTest, SkipsFinishedOrResumedDecision) {
  later.resume(decision());
  (void)later.take_output();
  later.resume(decision());
  EXPECT_TRUE(later.take_output().empty());
  OpenTransactions third(TransactionLimits(), Term(term + 2), former.decisions);
  former.decisions.finish({.timestamp_ms = begin_ms, .xids = {former.xid}});
  third.resume(decision());
  EXPECT_TRUE(third.take_output().empty());
}

TEST_F(NewLeaderTest, SkipsForcedBranch) {
  (void)former.decisions.force({begin_ms, former.xid, branch("a"), true, "ann", "gone"});
  later.resume(decision());
  ASSERT_EQ(later.take_output().instructions.size(), 1u);
  later.confirm(former.xid, prep("b"), Action::commit);
  EXPECT_THAT(later.take_output().finished, SizeIs(1));
}

TEST_F(NewLeaderTest, FinishesIfAllBranchesAreForced) {
  (void)former.decisions.force({begin_ms, former.xid, branch("a"), true, "ann", "gone"});
  (void)former.decisions.force({begin_ms, former.xid, branch("b"), true, "ann", "gone"});
  later.resume(decision());
  const auto output = later.take_output();
  EXPECT_THAT(output.instructions, IsEmpty());
  EXPECT_THAT(output.finished, SizeIs(1));
  EXPECT_EQ(later.size(), 0u);
}

TEST_F(NewLeaderTest, RespondsFromDecisionBeforeResuming) {
  EXPECT_EQ(later.outcome(former.xid, prep("a"), CallerRole::involved, begin_ms), committed());
  EXPECT_EQ(later.outcome(former.xid, prep("a", 2), CallerRole::involved, begin_ms),
            rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(later.rollback(former.xid, begin_ms), committed());
}

}  // namespace
}  // namespace vow::txn
