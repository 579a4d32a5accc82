#include "coordinator/service/recovery/rules.h"

#include <gmock/gmock.h>

#include "common/types/prepared_name.h"

namespace vow::services {
namespace {

class RecoveryRules : public ::testing::Test, protected RecoveryState {
 protected:
  using Action = wire::RecoveryAction;
  using Kind = StuckCause::Kind;

  txn::Response outcome(const txn::Xid&, const std::optional<txn::Preparation>&,
                        txn::CallerRole role) override {
    may_abort = role == txn::CallerRole::involved;
    return response;
  }
  bool has_sagas(const txn::Xid&) const override { return saga_runs; }
  bool has_live_initiator(const txn::Xid&) const override { return initiator_lives; }
  std::uint64_t clock_ms() const override { return now_ms; }

  Ruling prepared(std::int64_t age_ms, const char* branch = "a",
                  wire::FoundState::type state = wire::FoundState::prepared) {
    wire::FoundBranch found;
    found.name = txn::format_prepared_name(to_string(xid), branch, 1);
    found.state = state;
    found.age_ms = age_ms;
    found.error = error;
    return reconcile_branch(found, request, *this);
  }
  Action::type finished_rows() {
    wire::FoundBranch found;
    found.name = to_string(xid);
    found.state = wire::FoundState::finished;
    return reconcile_branch(found, request, *this).action;
  }

  const txn::Xid xid{
      .cluster_id = 7, .term = 1, .timeout_s = 60, .begin_ms = 1'000'000, .session = 1, .sequence = 1};
  ReconcileRequest request;
  txn::Response response{txn::Verdict::open};
  std::uint64_t now_ms = xid.begin_ms;
  std::string error;
  bool saga_runs = false;
  bool initiator_lives = false;
  bool may_abort = false;
};

TEST_F(RecoveryRules, FinishesOnlyOnAFinalOutcome) {
  using enum txn::Verdict;
  for (const txn::Verdict verdict :
       {open, pending, unknown, not_leader, overloaded, invalid, wrong_cluster}) {
    response = {verdict};
    EXPECT_EQ(prepared(5'000).action, Action::keep) << name(verdict);
  }
  response = {committed};
  EXPECT_EQ(prepared(5'000).action, Action::commit);
  response = {rolled_back};
  EXPECT_EQ(prepared(5'000).action, Action::rollback);
  EXPECT_EQ(prepared(5'000, "-0_1").action, Action::keep) << "no decision lists a saga step";
  wire::FoundBranch other_application;
  other_application.name = "backup-17";
  other_application.age_ms = 60'000;
  EXPECT_EQ(reconcile_branch(other_application, request, *this).action, Action::keep);
}

TEST_F(RecoveryRules, LeavesYoungAndBusyBranchesAlone) {
  response = {txn::Verdict::committed};
  EXPECT_EQ(prepared(2'999).action, Action::keep);
  EXPECT_FALSE(may_abort);
  EXPECT_EQ(prepared(9'000, "a", wire::FoundState::in_use).action, Action::keep);
  EXPECT_FALSE(may_abort);
  EXPECT_EQ(prepared(3'000).action, Action::commit);
  EXPECT_TRUE(may_abort);
}

TEST_F(RecoveryRules, BarrierRowAbortsOnlyFromTheDeadlineOn) {
  now_ms = xid.deadline_ms() - 1;
  (void)prepared(50'000, "-1");
  EXPECT_FALSE(may_abort);
  ++now_ms;
  (void)prepared(50'000, "-1");
  EXPECT_TRUE(may_abort);
}

TEST_F(RecoveryRules, BranchIsStuckAfterAnErrorOrTenSeconds) {
  EXPECT_FALSE(prepared(50'000).stuck) << "the transaction is open";
  response = {txn::Verdict::rolled_back};
  EXPECT_FALSE(prepared(9'999).stuck);
  EXPECT_EQ(prepared(10'000).stuck, StuckCause{Kind::overdue});
  EXPECT_FALSE(prepared(10'000, "a", wire::FoundState::in_use).stuck);
  response = {txn::Verdict::committed};
  EXPECT_FALSE(prepared(10'000).stuck) << "the leader tracks the delivery of the commit";
  now_ms = xid.deadline_ms();
  EXPECT_EQ(prepared(10'000, "a", wire::FoundState::in_use).stuck, StuckCause{Kind::overdue});
  now_ms = xid.deadline_ms() + 10'000;
  EXPECT_EQ(prepared(0).stuck, StuckCause{Kind::overdue}) << "the database reports no age";
  now_ms = xid.begin_ms;
  error = "permission denied";
  EXPECT_EQ(prepared(3'000).stuck, StuckCause{Kind::finish_failed});
}

TEST_F(RecoveryRules, ForgottenOutcomeNeedsAnOperator) {
  response = {txn::Verdict::forgotten};
  EXPECT_EQ(prepared(5'000).action, Action::needs_operator);
  EXPECT_EQ(prepared(5'000).stuck, (StuckCause{Kind::needs_operator, "forgotten"}));
  response.reason = txn::Reason::decision_compacted;
  EXPECT_EQ(prepared(5'000).stuck, (StuckCause{Kind::needs_operator, "decision_compacted"}));
}

TEST_F(RecoveryRules, ForeignBranchNeedsAnOperatorAMinuteAfterItsDeadline) {
  response = {txn::Verdict::wrong_cluster};
  now_ms = xid.deadline_ms() + 59'999;
  EXPECT_EQ(prepared(100'000).action, Action::keep);
  EXPECT_FALSE(prepared(100'000).stuck);
  ++now_ms;
  EXPECT_EQ(prepared(100'000).action, Action::needs_operator);
  EXPECT_EQ(prepared(100'000).stuck, (StuckCause{Kind::needs_operator, "wrong_cluster"}));
}

TEST_F(RecoveryRules, KeepsRowsWhileASagaMayRun) {
  using enum txn::Verdict;
  response = {committed};
  now_ms = xid.deadline_ms() - 1;
  EXPECT_EQ(finished_rows(), Action::keep);
  ++now_ms;
  for (const txn::Verdict verdict : {committed, rolled_back, forgotten}) {
    response = {verdict};
    saga_runs = true;
    EXPECT_EQ(finished_rows(), Action::keep) << name(verdict);
    saga_runs = false;
    EXPECT_EQ(finished_rows(), Action::delete_rows) << name(verdict);
  }
  for (const txn::Response unsure :
       {txn::Response{pending}, txn::Response{not_leader}, txn::Response{wrong_cluster},
        txn::Response{forgotten, txn::Reason::history_lost}, txn::Response{committed, txn::Reason::forced}}) {
    response = unsure;
    EXPECT_EQ(finished_rows(), Action::keep) << name(unsure.verdict);
  }
  EXPECT_FALSE(may_abort);
}

TEST_F(RecoveryRules, LiveInitiatorMayPrepareSlowlyUntilItsDeadline) {
  initiator_lives = true;
  (void)prepared(5'000);
  EXPECT_FALSE(may_abort);

  now_ms = xid.deadline_ms();
  (void)prepared(5'000);
  EXPECT_TRUE(may_abort);
}

TEST_F(RecoveryRules, OldBranchWithAForgedXidIsStuck) {
  response = {txn::Verdict::invalid, txn::Reason::begin_time_in_future};
  EXPECT_EQ(prepared(5'000).action, Action::keep);
  EXPECT_EQ(prepared(10'000).action, Action::needs_operator);

  response = {txn::Verdict::not_leader};
  EXPECT_TRUE(prepared(10'000).stuck);

  response = {txn::Verdict::wrong_cluster};
  EXPECT_FALSE(prepared(119'000).stuck);
  EXPECT_EQ(prepared(120'000).action, Action::needs_operator);
}

}  // namespace
}  // namespace vow::services
