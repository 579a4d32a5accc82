// Tests of commit, which must list exactly the preparations that voted.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class CommitTest : public ::testing::Test {
 protected:
  // Returns the preparations of the single proposed decision.
  std::vector<Preparation> proposed() {
    const auto proposals = leader.output().proposals;
    EXPECT_THAT(proposals, SizeIs(1));
    std::vector<Preparation> preparations;
    for (const Decide& decide : proposals) {
      EXPECT_EQ(decide.xid, leader.xid);
      EXPECT_EQ(decide.timestamp_ms, leader.now_ms);
      for (const ProposedBranch& branch_entry : decide.branches)
        preparations.push_back(branch_entry.preparation);
    }
    return preparations;
  }
  void expect_aborted_for(Reason reason, const Response& response) {
    EXPECT_EQ(response.verdict, Verdict::rolled_back);
    EXPECT_EQ(response.reason, reason);
    EXPECT_THAT(leader.output().proposals, IsEmpty());
    EXPECT_EQ(leader.commit({prep("a"), prep("b")}).verdict, Verdict::rolled_back) << "the outcome is final";
  }

  Leader leader;
};

TEST_F(CommitTest, ProposesVotedPreparations) {
  (void)leader.vote(prep("a", 3));
  (void)leader.vote(prep("b", 4));
  EXPECT_EQ(leader.commit({prep("b", 4), prep("a", 3)}), pending);
  EXPECT_EQ(leader.state(), "deciding");
  EXPECT_THAT(proposed(), ::testing::UnorderedElementsAre(prep("a", 3), prep("b", 4)));
}

TEST_F(CommitTest, DuplicateProposesNothing) {
  (void)leader.vote(prep("a"));
  (void)leader.commit({prep("a")});
  (void)proposed();
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  EXPECT_TRUE(leader.output().empty());
}

TEST_F(CommitTest, ReportsCommittedOnlyAfterApply) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  (void)leader.commit({prep("a"), prep("b")});
  leader.apply_proposals();
  EXPECT_EQ(leader.state(), "committing");
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), committed(2));
}

TEST_F(CommitTest, AbortsOnMissingVote) {
  (void)leader.vote(prep("a"));
  expect_aborted_for(Reason::vote_missing, leader.commit({prep("a"), prep("b")}));
}

TEST_F(CommitTest, AbortsOnNonceMismatch) {
  (void)leader.vote(prep("a", 1));
  expect_aborted_for(Reason::vote_missing, leader.commit({prep("a", 2)}));
}

TEST_F(CommitTest, AbortsOnUnlistedVote) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  expect_aborted_for(Reason::vote_not_listed, leader.commit({prep("a")}));
}

TEST_F(CommitTest, ComparesSetsNotCounts) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  expect_aborted_for(Reason::vote_missing, leader.commit({prep("a"), prep("c")}));
}

TEST_F(CommitTest, AbortsIfDuplicateHidesUnlistedVote) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"));
  expect_aborted_for(Reason::vote_not_listed, leader.commit({prep("a"), prep("a")}));
}

TEST_F(CommitTest, AbortsOnEmptyListAfterVote) {
  (void)leader.vote(prep("a"));
  expect_aborted_for(Reason::vote_not_listed, leader.commit({}));
}

TEST_F(CommitTest, RolledBackAfterRefusal) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"), VoteKind::refused);
  expect_aborted_for(Reason::vote_refused, leader.commit({prep("a"), prep("b")}));
}

TEST_F(CommitTest, RolledBackAfterRollback) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  expect_aborted_for(Reason::requested, leader.commit({prep("a")}));
}

TEST_F(CommitTest, AbortsAfterDeadline) {
  (void)leader.vote(prep("a"));
  leader.now_ms = deadline_ms;
  expect_aborted_for(Reason::deadline_exceeded, leader.commit({prep("a")}));
}

TEST_F(CommitTest, UnseenTransactionLeavesTombstone) {
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::vote_missing));
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("a")).verdict, Verdict::rolled_back) << "a vote that arrives late";
}

TEST_F(CommitTest, ExpiredUnseenTransactionLeavesNoTombstone) {
  leader.now_ms = deadline_ms;
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.commit({}), rolled_back(Reason::deadline_exceeded));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(CommitTest, ReadOnlyTransactionProposesNothing) {
  (void)leader.vote(prep("a"), VoteKind::read_only);
  (void)leader.vote(prep("b"), VoteKind::read_only);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), nothing_to_commit);
  const auto output = leader.output();
  EXPECT_THAT(output.proposals, IsEmpty());
  EXPECT_THAT(output.instructions, IsEmpty());
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), nothing_to_commit) << "the outcome is stable";
  EXPECT_EQ(leader.rollback(), nothing_to_commit);
  EXPECT_EQ(leader.outcome(), nothing_to_commit);
  EXPECT_EQ(leader.outcome(prep("a")), nothing_to_commit);
}

TEST_F(CommitTest, EmptyTransactionHasNothingToCommit) { EXPECT_EQ(leader.commit({}), nothing_to_commit); }

TEST_F(CommitTest, NothingToCommitLeavesTombstone) {
  (void)leader.vote(prep("a"), VoteKind::read_only);
  (void)leader.commit({prep("a")});
  EXPECT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(leader.vote(prep("b")).verdict, Verdict::rolled_back);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), nothing_to_commit);
  EXPECT_THAT(leader.output().proposals, IsEmpty());
}

TEST_F(CommitTest, MayOmitReadOnlyBranches) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"), VoteKind::read_only);
  EXPECT_EQ(leader.commit({prep("a")}), pending);
  EXPECT_THAT(proposed(), ::testing::ElementsAre(prep("a")));
}

TEST_F(CommitTest, DecisionExcludesReadOnlyBranches) {
  (void)leader.vote(prep("a"));
  (void)leader.vote(prep("b"), VoteKind::read_only);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
  EXPECT_THAT(proposed(), ::testing::ElementsAre(prep("a")));
}

class PreparingTest : public CommitTest {
 protected:
  PreparingTest() {
    (void)leader.vote(prep("a"));
    (void)leader.enlist("s", 11);
    response = leader.commit({prep("a"), prep("s", 0)});
  }
  Response response;
};

TEST_F(PreparingTest, SendsPrepareOnlyToEnlistedBranches) {
  EXPECT_EQ(response, pending);
  EXPECT_EQ(leader.state(), "preparing");
  const auto output = leader.output();
  ASSERT_THAT(output.instructions, SizeIs(1));
  EXPECT_EQ(output.instructions[0].action, Action::prepare);
  EXPECT_EQ(output.instructions[0].preparation, prep("s", 0));
  EXPECT_EQ(output.instructions[0].session, SessionNumber(2)) << "the enlisting session holds the branch";
  EXPECT_THAT(output.proposals, IsEmpty());
}

TEST_F(PreparingTest, DecidesOnLastVote) {
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11), accepted);
  EXPECT_EQ(leader.state(), "deciding");
  EXPECT_THAT(proposed(), ::testing::UnorderedElementsAre(prep("a"), prep("s", 4)));
}

TEST_F(PreparingTest, WaitsForEveryVote) {
  Leader two;
  (void)two.enlist("s", 11);
  (void)two.enlist("t", 12);
  (void)two.commit({prep("s", 0), prep("t", 0)});
  (void)two.vote_as_enlisted(prep("s", 4), 11);
  EXPECT_EQ(two.state(), "preparing");
  (void)two.vote_as_enlisted(prep("t", 5), 12);
  EXPECT_EQ(two.state(), "deciding");
}

TEST_F(PreparingTest, SettlesNothingToCommitIfAllReadOnly) {
  Leader shared;
  (void)shared.enlist("s", 11);
  (void)shared.commit({prep("s", 0)});
  EXPECT_EQ(shared.vote_as_enlisted(prep("s", 4), 11, VoteKind::read_only), accepted);
  EXPECT_EQ(shared.commit({prep("s", 0)}), nothing_to_commit);
  const auto events = shared.output().outcome_events;
  ASSERT_THAT(events, SizeIs(1));
  EXPECT_EQ(events[0].response, nothing_to_commit);
}

TEST_F(PreparingTest, AbortsOnRefusal) {
  EXPECT_EQ(leader.vote_as_enlisted(prep("s", 4), 11, VoteKind::refused).reason, Reason::vote_refused);
  EXPECT_EQ(leader.state(), "rolling_back");
}

TEST_F(PreparingTest, AbortsAtDeadline) {
  leader.advance_to(after_deadline_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  EXPECT_EQ(leader.outcome(), rolled_back(Reason::deadline_exceeded, 2));
}

TEST_F(PreparingTest, AbortsOnRollback) { EXPECT_EQ(leader.rollback(), rolled_back(Reason::requested, 2)); }

TEST_F(PreparingTest, AbortsOnEnlistmentMismatch) {
  EXPECT_EQ(leader.enlist("s", 12).reason, Reason::enlistment_mismatch);
  EXPECT_EQ(leader.state(), "rolling_back");
}

TEST_F(PreparingTest, RejectsUnlistedBranchWithoutAborting) {
  EXPECT_EQ(leader.vote(prep("b")), rolled_back(Reason::voted_after_commit));
  EXPECT_EQ(leader.vote(prep("c"), VoteKind::refused), rolled_back(Reason::voted_after_commit));
  EXPECT_EQ(leader.state(), "preparing");
}

TEST_F(PreparingTest, DuplicateCommitIsPending) {
  (void)leader.output();
  EXPECT_EQ(leader.commit({prep("s", 0), prep("a")}), pending);
  EXPECT_TRUE(leader.output().empty()) << "no command is repeated";
}

TEST_F(PreparingTest, MismatchedCommitIsInvalid) {
  EXPECT_EQ(leader.commit({prep("a")}), invalid(Reason::commit_mismatch));
  EXPECT_EQ(leader.commit({prep("a"), prep("s", 0), prep("b")}), invalid(Reason::commit_mismatch));
  EXPECT_EQ(leader.state(), "preparing");
  (void)leader.vote_as_enlisted(prep("s", 4), 11);
  EXPECT_EQ(leader.state(), "deciding");
}

TEST_F(PreparingTest, OutcomeIsOpen) {
  EXPECT_EQ(leader.outcome(), open);
  EXPECT_EQ(leader.outcome(prep("a")), open);
}

TEST_F(PreparingTest, RequiresNonceUnlessEnlisted) {
  Leader other;
  (void)other.vote(prep("a"));
  EXPECT_EQ(other.commit({prep("a", 0)}).reason, Reason::vote_missing);
}

}  // namespace
}  // namespace vow::txn
