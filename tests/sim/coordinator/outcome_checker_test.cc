#include "tests/sim/coordinator/outcome_checker.h"

#include <gtest/gtest.h>

#include "tests/sim/coordinator/test_helpers.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

using test::decide;
using test::key_of;
using test::preparation;
using test::xid_of;
using txn::Reason;
using txn::Response;
using txn::Verdict;

class OutcomeCheckerTest : public ::testing::Test {
 protected:
  void apply(const std::string& command, Term term = test::term) {
    checker.applying({Index(++index_), term}, command);
  }
  void apply_decision() { apply(decide(xid_of(), {preparation("a"), preparation("b")})); }
  void respond(const Response& response, const std::optional<txn::Preparation>& preparation = {}) {
    checker.check_response(NodeId(1), xid_of(), preparation, response);
  }

  OutcomeCheckerTest() {
    apply(machine::encode(txn::BeginEpoch{.term = test::term, .epoch = xid_of().epoch}));
  }

  World world{draw_options(1), nullptr};
  OutcomeChecker checker{world, test::identity};

 private:
  std::uint64_t index_ = 0;
};

const Response committed{Verdict::committed};
const Response rolled_back{Verdict::rolled_back, Reason::requested};

TEST_F(OutcomeCheckerTest, UsesFirstDecisionOfOwnTermAndCluster) {
  apply(decide(xid_of(), {preparation("a")}), test::term.next());
  EXPECT_EQ(checker.decision(xid_of()), nullptr);
  txn::Xid foreign = xid_of();
  ++foreign.cluster_id;
  apply(decide(foreign, {preparation("a")}));
  EXPECT_EQ(checker.decision(foreign), nullptr);
  apply_decision();
  apply(decide(xid_of(), {preparation("c")}));
  ASSERT_NE(checker.decision(xid_of()), nullptr);
  EXPECT_EQ(checker.decision(xid_of())->branches.size(), 2u);
}

TEST_F(OutcomeCheckerTest, CommittedRequiresDecision) {
  EXPECT_THROW(respond(committed), Violation);
  apply_decision();
  EXPECT_NO_THROW(respond(committed));
  EXPECT_NO_THROW(respond(committed, preparation("a")));
  EXPECT_THROW(respond(committed, preparation("a", 2)), Violation)
      << "the decision lists another preparation of that branch";
}

TEST_F(OutcomeCheckerTest, DetectsDecisionAfterRollback) {
  respond(rolled_back);
  EXPECT_THROW(apply_decision(), Violation);
}

TEST_F(OutcomeCheckerTest, DetectsRollbackAfterDecision) {
  apply_decision();
  EXPECT_THROW(respond(rolled_back), Violation);
  EXPECT_THROW(respond({Verdict::nothing_to_commit}), Violation);
  EXPECT_THROW(respond({Verdict::rolled_back, Reason::preparation_mismatch}, preparation("a")), Violation);
}

TEST_F(OutcomeCheckerTest, AllowsCommitWithoutRolledBackPreparation) {
  respond({Verdict::rolled_back, Reason::preparation_mismatch}, preparation("a", 2));
  EXPECT_NO_THROW(apply_decision());
  EXPECT_NO_THROW(respond({Verdict::rolled_back, Reason::preparation_mismatch}, preparation("b", 9)));
}

TEST_F(OutcomeCheckerTest, DetectsDecisionListingRolledBackPreparation) {
  respond({Verdict::rolled_back, Reason::voted_after_commit}, preparation("b"));
  EXPECT_THROW(apply_decision(), Violation);
}

TEST_F(OutcomeCheckerTest, TreatsNothingToCommitAsRollback) {
  respond({Verdict::nothing_to_commit});
  EXPECT_NO_THROW(respond({Verdict::rolled_back, Reason::leader_changed}));
}

TEST_F(OutcomeCheckerTest, RequiresDatabasesToFollowDecision) {
  EXPECT_THROW(checker.check_branch_outcome(key_of("a"), true, false), Violation) << "undecided";
  apply_decision();
  EXPECT_NO_THROW(checker.check_branch_outcome(key_of("a"), true, false));
  EXPECT_THROW(checker.check_branch_outcome(key_of("a", 2), true, false), Violation) << "not listed";
  EXPECT_THROW(checker.check_branch_outcome(key_of("b"), false, false), Violation)
      << "listed, but rolled back";
  EXPECT_THROW(checker.check_branch_outcome(key_of("a"), true, true), Violation) << "already rolled back";
}

TEST_F(OutcomeCheckerTest, DetectsDecisionAfterDatabaseRollback) {
  checker.check_branch_outcome(key_of("a"), false, false);
  EXPECT_THROW(apply_decision(), Violation);
}

TEST_F(OutcomeCheckerTest, ExemptsOnlyForcedBranches) {
  apply_decision();
  apply(machine::encode(txn::ForceBranch{0, xid_of(), preparation("a").branch, false, "who", "why"}));
  EXPECT_NO_THROW(checker.check_branch_outcome(key_of("a"), false, false));
  EXPECT_THROW(checker.check_branch_outcome(key_of("b"), false, false), Violation);
  checker.durably_committed(key_of("b"));
  EXPECT_NO_THROW(checker.check_end());
}

TEST_F(OutcomeCheckerTest, FinishRequiresDurableBranches) {
  apply_decision();
  checker.durably_committed(key_of("a"));
  EXPECT_THROW(apply(machine::encode(txn::Finish{0, {xid_of()}})), Violation);
}

TEST_F(OutcomeCheckerTest, RequiresDecidedBranchesToCommit) {
  apply_decision();
  checker.durably_committed(key_of("a"));
  EXPECT_THROW(checker.check_end(), Violation);
  EXPECT_THROW(checker.check_finished(NodeId(1), xid_of()), Violation);
  checker.durably_committed(key_of("b"));
  EXPECT_NO_THROW(checker.check_end());
  EXPECT_NO_THROW(checker.check_finished(NodeId(1), xid_of()));
}

TEST_F(OutcomeCheckerTest, ComparesListedPreparationsWithDecision) {
  EXPECT_THROW(checker.check_acknowledged(xid_of(), {preparation("a")}), Violation) << "undecided";
  apply_decision();
  EXPECT_NO_THROW(checker.check_acknowledged(xid_of(), {preparation("b"), preparation("a")}));
  EXPECT_NO_THROW(checker.check_acknowledged(xid_of(), {preparation("a"), preparation("b", 0)}))
      << "a shared branch is listed without its nonce";
  EXPECT_THROW(checker.check_acknowledged(xid_of(), {preparation("a")}), Violation);
  EXPECT_THROW(checker.check_acknowledged(xid_of(), {preparation("a"), preparation("b", 2)}), Violation);
}

TEST_F(OutcomeCheckerTest, RequiresCommandsToMatchDecision) {
  EXPECT_THROW(checker.check_command(key_of("a"), txn::Action::commit), Violation);
  EXPECT_NO_THROW(checker.check_command(key_of("a"), txn::Action::rollback));
  apply_decision();
  EXPECT_NO_THROW(checker.check_command(key_of("a"), txn::Action::commit));
  EXPECT_THROW(checker.check_command(key_of("a"), txn::Action::rollback), Violation);
}

TEST_F(OutcomeCheckerTest, OnlyInvolvedQueryMayRollBack) {
  EXPECT_THROW(respond({Verdict::rolled_back, Reason::outcome_queried}), Violation);
  checker.record_involved_query(xid_of());
  EXPECT_NO_THROW(respond({Verdict::rolled_back, Reason::outcome_queried}));
}

TEST_F(OutcomeCheckerTest, DetectsOutcomeForForeignTransaction) {
  txn::Xid foreign = xid_of();
  ++foreign.cluster_id;
  EXPECT_NO_THROW(checker.check_response(NodeId(1), foreign, {}, {Verdict::wrong_cluster}));
  EXPECT_THROW(checker.check_response(NodeId(1), foreign, {}, rolled_back), Violation);
  EXPECT_THROW(respond({Verdict::wrong_cluster}), Violation) << "the transaction belongs to this cluster";
}

TEST_F(OutcomeCheckerTest, DetectsForgettingBeforeHorizon) {
  EXPECT_THROW(respond({Verdict::forgotten}), Violation);
  apply(machine::encode(txn::AdvanceTime{xid_of().deadline_ms() + 7'200'000, xid_of().deadline_ms() + 1}));
  EXPECT_NO_THROW(respond({Verdict::forgotten}));
}

TEST_F(OutcomeCheckerTest, CommittedBitRequiresDecision) {
  const Response compacted{Verdict::forgotten, Reason::decision_compacted};
  EXPECT_THROW(respond(compacted, preparation("a")), Violation);
  apply_decision();
  EXPECT_NO_THROW(respond(compacted, preparation("a")));
}

}  // namespace
}  // namespace vow::sim::coordinator
