// Tests of votes and enlistments.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class VoteTest : public ::testing::Test {
 protected:
  Leader leader;
};

TEST_F(VoteTest, OpensTransaction) {
  EXPECT_EQ(leader.vote(prep("a")), accepted);
  EXPECT_EQ(leader.vote(prep("b")), accepted);
  EXPECT_EQ(leader.state(), "open");
  EXPECT_TRUE(leader.output().empty()) << "a vote proposes nothing";
}

TEST_F(VoteTest, AcceptsDuplicate) {
  for (const VoteKind vote_kind : {VoteKind::prepared, VoteKind::read_only}) {
    Leader fresh;
    (void)fresh.vote(prep("a"), vote_kind);
    EXPECT_EQ(fresh.vote(prep("a"), vote_kind), accepted);
    EXPECT_THAT(fresh.table.find(fresh.xid)->branches, SizeIs(1));
  }
}

TEST_F(VoteTest, AbortsOnNonceMismatch) {
  (void)leader.vote(prep("a", 1));
  EXPECT_EQ(leader.vote(prep("a", 2)), rolled_back(Reason::vote_mismatch, 1));
  EXPECT_EQ(leader.commit({prep("a", 1)}).verdict, Verdict::rolled_back);
  EXPECT_EQ(leader.commit({prep("a", 2)}).verdict, Verdict::rolled_back);
}

TEST_F(VoteTest, AbortsOnVoteKindMismatch) {
  (void)leader.vote(prep("a"), VoteKind::prepared);
  EXPECT_EQ(leader.vote(prep("a"), VoteKind::read_only), rolled_back(Reason::vote_mismatch, 1));
  Leader other;
  (void)other.vote(prep("a"), VoteKind::read_only);
  EXPECT_EQ(other.vote(prep("a"), VoteKind::prepared), rolled_back(Reason::vote_mismatch));
  EXPECT_EQ(other.state(), "rolled_back");
}

TEST_F(VoteTest, RefusalRollsBackOtherBranches) {
  (void)leader.vote(prep("a"));
  EXPECT_EQ(leader.vote(prep("b"), VoteKind::refused), rolled_back(Reason::vote_refused, 1));
  const auto instructions = leader.output().instructions;
  ASSERT_THAT(instructions, SizeIs(1));
  EXPECT_EQ(instructions[0].action, Action::rollback);
  EXPECT_EQ(instructions[0].preparation, prep("a"));
}

TEST_F(VoteTest, RefusalOfUnseenTransactionLeavesTombstone) {
  EXPECT_EQ(leader.vote(prep("a"), VoteKind::refused), rolled_back(Reason::vote_refused));
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("b")), rolled_back(Reason::vote_refused));
}

TEST_F(VoteTest, RolledBackAfterRefusal) {
  (void)leader.vote(prep("a"), VoteKind::refused);
  EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back);
}

TEST_F(VoteTest, RolledBackAfterRollback) {
  (void)leader.rollback();
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::requested));
}

TEST_F(VoteTest, PendingWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.vote(prep("a")), pending);
}

TEST_F(VoteTest, OtherNonceIsRolledBackWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.vote(prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.state(), "deciding");
}

TEST_F(VoteTest, UnlistedBranchIsRolledBackWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.vote(prep("b")), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.vote(prep("c"), VoteKind::refused), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.state(), "deciding");
}

TEST_F(VoteTest, AcceptsDuplicateReadOnlyWhileDeciding) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"), VoteKind::read_only);
  (void)leader.commit({prep("a"), prep("b")});
  EXPECT_EQ(leader.vote(prep("b"), VoteKind::read_only), accepted);
  EXPECT_EQ(leader.state(), "deciding");
}

TEST_F(VoteTest, ReportsOutcomeAfterDecision) {
  leader.decide({prep("a")});
  EXPECT_EQ(leader.vote(prep("a")), committed(1));
  EXPECT_EQ(leader.vote(prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.vote(prep("b")), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.state(), "committing");
}

TEST_F(VoteTest, RolledBackAfterDeadlineWithoutTombstone) {
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.vote(prep("b"), VoteKind::refused), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen") << "the deadline makes a tombstone unnecessary";
}

TEST_F(VoteTest, AbortsOpenTransactionAfterDeadline) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::deadline_exceeded, 1));
  EXPECT_EQ(leader.state(), "rolling_back");
}

TEST_F(VoteTest, AcceptedJustBeforeDeadline) {
  leader.now_ms = deadline_ms - 1;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

TEST_F(VoteTest, RejectsBeginTimeInFuture) {
  leader.xid.begin_ms = leader.now_ms + 5'000;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
  leader.xid = make_xid(2);
  leader.xid.begin_ms = leader.now_ms + 5'001;
  EXPECT_EQ(leader.vote(prep("a")), invalid(Reason::begin_time_in_future));
  EXPECT_EQ(leader.commit({prep("a")}), invalid(Reason::begin_time_in_future));
  EXPECT_EQ(leader.enlist("a", 1), invalid(Reason::begin_time_in_future));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(VoteTest, RejectsExcessiveTimeout) {
  leader.xid.timeout_s = TransactionLimits().max_timeout_s + 1;
  EXPECT_EQ(leader.vote(prep("a")), invalid(Reason::timeout_too_long));
  leader.xid.timeout_s -= 1;
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

TEST_F(VoteTest, RejectsUnknownSession) {
  for (const std::uint32_t session : {0u, 10u}) {
    leader.xid.session = session;
    EXPECT_EQ(leader.vote(prep("a")), invalid(Reason::unknown_session)) << session;
  }
  leader.table.set_last_session(SessionNumber(10));
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

class EnlistmentTest : public ::testing::Test {
 protected:
  Leader leader;
};

TEST_F(EnlistmentTest, IsIdempotent) {
  EXPECT_EQ(leader.enlist("s", 11), accepted);
  EXPECT_EQ(leader.enlist("s", 11), accepted);
  EXPECT_THAT(leader.table.find(leader.xid)->branches, SizeIs(1));
}

TEST_F(EnlistmentTest, RequiresNumber) { EXPECT_EQ(leader.enlist("s", 0), invalid(Reason::not_enlisted)); }

TEST_F(EnlistmentTest, AbortsOnNumberMismatch) {
  (void)leader.enlist("s", 11);
  EXPECT_EQ(leader.enlist("s", 12), rolled_back(Reason::enlistment_mismatch, 1));
}

TEST_F(EnlistmentTest, AbortsIfBranchAlreadyVoted) {
  (void)leader.vote(prep("s"));
  EXPECT_EQ(leader.enlist("s", 11), rolled_back(Reason::enlistment_mismatch, 1));
}

TEST_F(EnlistmentTest, AcceptsVoteWithSameNumber) {
  (void)leader.enlist("s", 11);
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11), accepted);
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11), accepted) << "a duplicate";
  EXPECT_EQ(leader.commit({prep("s", 4)}), pending);
  EXPECT_THAT(leader.output().proposals, SizeIs(1));
}

TEST_F(EnlistmentTest, AbortsOnVoteForOtherResource) {
  (void)leader.enlist("s", 11);

  Vote vote = leader.make_vote(prep("s", 4), VoteKind::prepared);
  vote.enlistment = 11;
  vote.resource = "other";
  EXPECT_EQ(leader.table.vote(vote, leader.now_ms).reason, Reason::vote_mismatch);
}

TEST_F(EnlistmentTest, AbortsOnVoteFromOtherInstance) {
  (void)leader.enlist("s", 11);
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 12).reason, Reason::enlistment_mismatch);
  Leader other;
  (void)other.enlist("s", 11);
  EXPECT_EQ(other.vote(prep("s", 4)).reason, Reason::enlistment_mismatch);
}

TEST_F(EnlistmentTest, RejectsVoteForUnknownEnlistment) {
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11), invalid(Reason::not_enlisted));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(EnlistmentTest, AcceptsRefusalForUnknownEnlistment) {
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11, VoteKind::refused), rolled_back(Reason::vote_refused));
}

TEST_F(EnlistmentTest, RolledBackAfterDeadline) {
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.enlist("s", 11), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen");
  leader.now_ms = begin_ms;
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.enlist("s", 11), rolled_back(Reason::deadline_exceeded, 1));
}

TEST_F(EnlistmentTest, RolledBackAfterRollback) {
  (void)leader.rollback();
  EXPECT_EQ(leader.enlist("s", 11), rolled_back(Reason::requested));
}

TEST_F(EnlistmentTest, AcceptsOnlyDuplicatesAfterCommit) {
  (void)leader.enlist("s", 11);
  (void)leader.commit({prep("s", 0)});
  ASSERT_EQ(leader.state(), "preparing");
  EXPECT_EQ(leader.enlist("s", 11), accepted);
  EXPECT_EQ(leader.enlist("t", 12), rolled_back(Reason::voted_after_commit));
  EXPECT_EQ(leader.state(), "preparing") << "the transaction is not aborted";

  (void)leader.vote_as_enlisted(prep("s", 4), 11);
  ASSERT_EQ(leader.state(), "deciding");
  EXPECT_EQ(leader.enlist("s", 11), accepted);
  EXPECT_EQ(leader.enlist("s", 12), rolled_back(Reason::voted_after_commit));
  EXPECT_EQ(leader.enlist("t", 12), rolled_back(Reason::voted_after_commit));

  leader.apply_proposals();
  ASSERT_EQ(leader.state(), "committing");
  EXPECT_EQ(leader.enlist("s", 11), accepted);
  EXPECT_EQ(leader.enlist("t", 12), rolled_back(Reason::voted_after_commit));

  leader.confirm(prep("s", 4), Action::commit);
  ASSERT_EQ(leader.state(), "unseen") << "only the decision is left";
  EXPECT_EQ(leader.enlist("s", 12), (Response{Verdict::forgotten, Reason::decision_compacted}));
  EXPECT_EQ(leader.enlist("t", 12), rolled_back(Reason::voted_after_commit));
}

TEST_F(EnlistmentTest, RejectsUnknownSession) {
  leader.xid.session = 10;
  EXPECT_EQ(leader.enlist("s", 11), invalid(Reason::unknown_session));
  EXPECT_EQ(leader.state(), "unseen");
}

}  // namespace
}  // namespace vow::txn
