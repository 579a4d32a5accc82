// The rules of `vow recover resolve`, as a function of the evidence.
#include "cli/recovery/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"

namespace vow::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Starts with a complete search of two databases, in which one transaction has a prepared branch.
class RecoveryPlanning : public ::testing::Test {
 protected:
  static constexpr std::uint32_t cluster_id = 7;
  static constexpr std::int64_t deadline_ms = 61'000;

  RecoveryPlanning() {
    for (const char* resource_name : {"orders", "money"}) {
      evidence_.databases.push_back({.url = std::string("url-of-") + resource_name,
                                     .resources = {resource_name},
                                     .marker_scopes = {{scope(resource_name), cluster_id}}});
    }
    add("a", 1, record::state::prepared);
  }

  static std::int64_t scope(const char* resource_name) { return sql::scope_of(cluster_id, resource_name); }
  TransactionEvidence& in_doubt() { return evidence_.transactions[xid_]; }
  DatabaseEvidence& money() { return evidence_.databases[1]; }
  preparation add(const char* branch_name, std::uint64_t nonce, record::state state,
                  BranchMode mode = BranchMode::xa) {
    in_doubt().branches.push_back({{xid_, branch_name, nonce}, state, mode});
    return in_doubt().branches.back().id;
  }

  [[nodiscard]] RecoveryPlan whole_plan() const { return plan_recovery(evidence_, confirmations_); }
  [[nodiscard]] TransactionPlan planned() const { return whole_plan().transactions.at(0); }
  void expect_missing(const std::string& text) const {
    EXPECT_THAT(whole_plan().missing, ElementsAre(HasSubstr(text)));
    EXPECT_EQ(planned().outcome, PlannedOutcome::in_doubt);
  }

  const std::string xid_ = txn::to_string({.cluster_id = cluster_id, .timeout_s = 60, .begin_ms = 1'000});
  const preparation first_{xid_, "a", 1};
  Evidence evidence_{.cluster_id = cluster_id};
  Confirmations confirmations_{.all_resources = true, .participants_restarted = true};
};

TEST_F(RecoveryPlanning, RollsBackAfterACompleteSearch) {
  add("-b", 2, record::state::cancelled, BranchMode::tcc);
  EXPECT_EQ(planned().outcome, PlannedOutcome::rollback);
  EXPECT_TRUE(planned().is_presumed) << "a cancelled branch of an SDK is no proof";
  EXPECT_TRUE(whole_plan().settles_everything());
}

TEST_F(RecoveryPlanning, CommitsWithoutACompleteSearch) {
  confirmations_ = {};
  const preparation committed = add("b", 2, record::state::committed);
  EXPECT_EQ(planned().outcome, PlannedOutcome::commit);
  EXPECT_THAT(planned().preparations, ElementsAre(first_, committed));
  EXPECT_THAT(planned().evidence, HasSubstr("even if it never voted"));
  EXPECT_FALSE(whole_plan().settles_everything());
}

TEST_F(RecoveryPlanning, NeedsBothConfirmations) {
  confirmations_ = {.all_resources = true};
  expect_missing("--participants-restarted");
  confirmations_ = {.participants_restarted = true};
  expect_missing("--all-resources");
}

TEST_F(RecoveryPlanning, KnownResourcesAddToTheList) {
  evidence_.backup_resources = {"orders", "stock"};
  expect_missing("stock, which the backup lists");

  confirmations_.resources = {"stock"};
  EXPECT_THAT(whole_plan().missing, IsEmpty());
  evidence_.served_resources = {"orders/eu"};
  expect_missing("orders/eu, which a process has served");
}

TEST_F(RecoveryPlanning, MarkersRevealAnUnnamedResourceOfThisCluster) {
  money().marker_scopes[1] = cluster_id + 1;
  EXPECT_THAT(whole_plan().missing, IsEmpty());
  money().marker_scopes[scope("stock")] = cluster_id;
  expect_missing("a resource that has markers in url-of-money");
}

TEST_F(RecoveryPlanning, DatabaseNeedsATraceOfItsResource) {
  money().marker_scopes.clear();
  expect_missing("any sign that url-of-money is the database of money");
  money().has_unscoped_branches = true;
  EXPECT_THAT(whole_plan().missing, IsEmpty());

  // Those branches may belong to orders.
  money().marker_scopes[scope("orders")] = cluster_id;
  expect_missing("any sign");
  money().expiry_bounds[scope("money")] = 1;
  EXPECT_THAT(whole_plan().missing, IsEmpty());
}

TEST_F(RecoveryPlanning, RowsMayHaveExpiredOnlyBelowABoundOfThisCluster) {
  money().expiry_bounds[scope("money")] = deadline_ms;
  EXPECT_EQ(planned().outcome, PlannedOutcome::rollback);

  money().expiry_bounds[1] = deadline_ms + 1;
  EXPECT_EQ(planned().outcome, PlannedOutcome::in_doubt) << "the owner of the bound is unknown";
  money().marker_scopes[1] = cluster_id + 1;
  EXPECT_EQ(planned().outcome, PlannedOutcome::rollback);

  money().expiry_bounds[scope("money")] = deadline_ms + 1;
  EXPECT_EQ(planned().outcome, PlannedOutcome::in_doubt);
}

TEST_F(RecoveryPlanning, OnlyAPreparedHookMayHaveCommitted) {
  add("-h", 2, record::state::attempting, BranchMode::hooks);
  EXPECT_EQ(planned().outcome, PlannedOutcome::rollback);
  add("-i", 3, record::state::prepared, BranchMode::hooks);
  EXPECT_EQ(planned().outcome, PlannedOutcome::in_doubt);
}

TEST_F(RecoveryPlanning, CommitNeverIncludesAnAttemptingRow) {
  const preparation committed = add("b", 2, record::state::committed);
  add("-h", 3, record::state::attempting, BranchMode::hooks);
  EXPECT_THAT(planned().preparations, ElementsAre(preparation{xid_, "-h", 0}, first_, committed));

  // An exclusion would also roll back a preparation of that name in a database that was not searched.
  money().problems = {"it is down"};
  EXPECT_THAT(planned().preparations, ElementsAre(first_, committed));
}

TEST_F(RecoveryPlanning, OperatorChoosesBetweenTwoPreparationsUnlessOneHasCommitted) {
  in_doubt().forced = ForcedOutcome{.committed = true};
  const preparation second = add("a", 2, record::state::prepared);
  EXPECT_EQ(planned().outcome, PlannedOutcome::in_doubt);
  EXPECT_THAT(planned().evidence, HasSubstr("prepared twice"));
  EXPECT_THAT(preparations_to_commit(in_doubt(), {second}, true).value(), ElementsAre(second));

  in_doubt().branches[1].state = record::state::committed;
  EXPECT_THAT(planned().preparations, ElementsAre(second));
}

TEST_F(RecoveryPlanning, ListsAnEarlierRollbackAndItsConflict) {
  in_doubt().forced = ForcedOutcome{.committed = false};
  EXPECT_THAT(whole_plan().transactions, IsEmpty());
  EXPECT_THAT(whole_plan().rolled_back, ElementsAre(xid_));
  EXPECT_TRUE(whole_plan().settles_everything());

  add("b", 2, record::state::committed);
  EXPECT_THAT(whole_plan().conflicts, ElementsAre(HasSubstr("branch b has committed")));
  EXPECT_FALSE(whole_plan().settles_everything());
}

TEST(AppliedPlan, GivesEachNamedPreparationAnOutcome) {
  const RecoveryPlan applied{
      .transactions = {{.xid = "x", .outcome = PlannedOutcome::commit, .preparations = {{"x", "a", 1}}},
                       {.xid = "y", .outcome = PlannedOutcome::rollback}}};

  EXPECT_EQ(applied.outcome_of({"x", "a", 1}), PlannedOutcome::commit);
  EXPECT_EQ(applied.outcome_of({"x", "a", 2}), PlannedOutcome::rollback);
  EXPECT_EQ(applied.outcome_of({"x", "b", 1}), PlannedOutcome::in_doubt);
  EXPECT_EQ(applied.outcome_of({"y", "a", 1}), PlannedOutcome::rollback);
  EXPECT_EQ(applied.outcome_of({"z", "a", 1}), PlannedOutcome::in_doubt);
}

}  // namespace
}  // namespace vow::cli
