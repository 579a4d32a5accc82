// Branches whose services respond before they prepare.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn::test {
namespace {

class LateVoteTest : public ::testing::Test, protected Leader {
 protected:
  static constexpr std::uint32_t service_session = 2;

  Response enlist_nonce(const Preparation& preparation, const char* resource = "stock") {
    return table.enlist(
        {xid, preparation.branch, resource, SessionNumber(service_session), 0, preparation.nonce}, now_ms);
  }
  Response vote_for(const char* resource, const Preparation& preparation, VoteKind vote_kind) {
    Vote request = make_vote(preparation, vote_kind);
    request.resource = resource;
    return table.vote(request, now_ms);
  }
  void kill_service() {
    table.retire_session(service_session);
    table.sweep(now_ms, [](const OpenBranch& branch) { return !branch.awaits_vote(); });
  }

  const Preparation first = prep("a", 1);
  const Preparation copy = prep("a", 2);
  const Preparation other = prep("b");
};

TEST_F(LateVoteTest, CommitWaitsForTheVoteWithoutACommand) {
  ASSERT_EQ(enlist_nonce(first), accepted);
  EXPECT_EQ(commit({first}), pending);
  EXPECT_TRUE(output().empty());

  EXPECT_EQ(vote(first), accepted);
  apply_proposals();
  EXPECT_EQ(outcome(first), committed(1));
}

TEST_F(LateVoteTest, CommitThatOmitsTheBranchFails) {
  (void)vote(other);
  (void)enlist_nonce(first);
  EXPECT_EQ(commit({other}), rolled_back(Reason::vote_not_listed, 1));
}

TEST_F(LateVoteTest, CommitThatOmitsARefusedBranchFails) {
  (void)enlist_nonce(first);
  EXPECT_EQ(vote(first, VoteKind::refused), accepted);
  EXPECT_EQ(commit({}), rolled_back(Reason::vote_not_listed));
}

TEST_F(LateVoteTest, NonceZeroDoesNotListTheBranch) {
  (void)enlist_nonce(first);
  EXPECT_EQ(commit({prep("a", 0)}), rolled_back(Reason::vote_missing));
}

TEST_F(LateVoteTest, RefusalFailsAWaitingCommit) {
  (void)enlist_nonce(first);
  (void)commit({first});
  EXPECT_EQ(vote(first, VoteKind::refused), rolled_back(Reason::vote_refused));
}

TEST_F(LateVoteTest, RefusalFailsALaterCommit) {
  (void)enlist_nonce(first);
  (void)vote(first, VoteKind::refused);
  EXPECT_EQ(state(), "open");
  EXPECT_EQ(commit({first}), rolled_back(Reason::vote_refused));
}

TEST_F(LateVoteTest, CommitMayOmitAWithdrawnBranch) {
  (void)vote(other);
  (void)enlist_nonce(first);
  EXPECT_EQ(vote(first, VoteKind::withdrawn), accepted);

  EXPECT_EQ(commit({other}), pending);
  apply_proposals();
  EXPECT_EQ(outcome(), committed(1));
}

TEST_F(LateVoteTest, WithdrawalOfTheOnlyBranchLeavesNothingOpen) {
  (void)enlist_nonce(first);
  (void)vote(first, VoteKind::withdrawn);
  EXPECT_EQ(vote(first, VoteKind::withdrawn), accepted);
  EXPECT_EQ(state(), "unseen");
  EXPECT_EQ(commit({first}), rolled_back(Reason::vote_missing));
}

TEST_F(LateVoteTest, WithdrawalFailsACommitThatListsTheBranch) {
  (void)enlist_nonce(first);
  (void)commit({first});
  EXPECT_EQ(vote(first, VoteKind::withdrawn), rolled_back(Reason::vote_refused));
}

TEST_F(LateVoteTest, EnlistmentAfterItsVoteHasNoEffect) {
  (void)vote(first);
  EXPECT_EQ(enlist_nonce(first), accepted);
  EXPECT_EQ(commit({first}), pending);
  EXPECT_EQ(state(), "deciding");
}

TEST_F(LateVoteTest, CopyMustPrepareFirstAndMayFail) {
  (void)enlist_nonce(first);
  EXPECT_EQ(enlist_nonce(copy), (Response{Verdict::invalid, Reason::enlistment_mismatch}));
  EXPECT_EQ(vote(copy, VoteKind::withdrawn), accepted);

  EXPECT_EQ(commit({first}), pending);
  EXPECT_EQ(vote(first), accepted);
  EXPECT_EQ(state(), "deciding");
}

TEST_F(LateVoteTest, CopyCannotReplaceARequestThatMayHaveResponded) {
  (void)enlist_nonce(first);
  EXPECT_EQ(vote(copy), rolled_back(Reason::vote_mismatch));

  ++xid.sequence;
  (void)enlist_nonce(first);
  (void)vote(first, VoteKind::refused);
  EXPECT_EQ(vote(copy), rolled_back(Reason::vote_mismatch));
}

TEST_F(LateVoteTest, CopyCanReplaceAWithdrawnRequest) {
  (void)enlist_nonce(first);
  (void)vote(first, VoteKind::withdrawn);
  EXPECT_EQ(enlist_nonce(copy), accepted);

  (void)vote(copy);
  EXPECT_EQ(commit({copy}), pending);
  EXPECT_EQ(state(), "deciding");
}

TEST_F(LateVoteTest, AnotherResourceCanNeitherVoteNorWithdraw) {
  for (const VoteKind vote_kind : {VoteKind::prepared, VoteKind::withdrawn}) {
    ++xid.sequence;
    (void)enlist_nonce(first);
    EXPECT_EQ(vote_for("money", first, vote_kind), rolled_back(Reason::vote_mismatch));
  }
}

TEST_F(LateVoteTest, ReadOnlyVoteRollsBack) {
  (void)enlist_nonce(first);
  EXPECT_EQ(vote(first, VoteKind::read_only), rolled_back(Reason::vote_mismatch));
}

TEST_F(LateVoteTest, RollbackDoesNotWaitForTheBranch) {
  (void)enlist_nonce(first);
  EXPECT_EQ(rollback(), rolled_back(Reason::requested));
  EXPECT_THAT(output().instructions, ::testing::IsEmpty());
  EXPECT_EQ(vote(first), rolled_back(Reason::requested));
}

TEST_F(LateVoteTest, DeathOfTheServiceEndsAWaitingCommit) {
  (void)vote(other);
  (void)enlist_nonce(first);
  (void)commit({first, other});
  kill_service();
  EXPECT_EQ(outcome(), rolled_back(Reason::vote_missing, 1));
}

TEST_F(LateVoteTest, DeathOfTheServiceFailsALaterCommit) {
  (void)enlist_nonce(first);
  kill_service();
  EXPECT_EQ(commit({first}), rolled_back(Reason::vote_missing));
}

TEST_F(LateVoteTest, DeadlineReportsTheMissingVote) {
  (void)vote(other);
  (void)enlist_nonce(first);
  (void)commit({first, other});
  advance_to(after_deadline_ms);
  EXPECT_EQ(outcome(), rolled_back(Reason::vote_missing, 1));
}

}  // namespace
}  // namespace vow::txn::test
