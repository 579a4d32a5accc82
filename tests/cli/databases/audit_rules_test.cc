// Classification of branches as violations or in flight.
#include "cli/databases/audit/audit_rules.h"

#include <ctime>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/types/xid.h"

namespace vow::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr std::uint64_t start_time_ms = 1'700'000'000'000;
constexpr std::uint64_t soon_ms = start_time_ms + 10'000;
constexpr std::uint64_t late_ms = start_time_ms + 600'000;

preparation make_preparation(std::uint32_t sequence, const std::string& branch = "a") {
  txn::Xid xid;
  xid.cluster_id = 7;
  xid.epoch = xid.term = xid.session = 1;
  xid.begin_ms = start_time_ms;
  xid.timeout_s = 60;
  xid.sequence = sequence;
  return {to_string(xid), branch, 17};
}

DatabaseSnapshot with_prepared(const preparation& id, Outcome outcome) {
  DatabaseSnapshot snapshot;
  snapshot.database = "db";
  snapshot.prepared.push_back({id, BranchMode::xa});
  snapshot.prepared_outcomes.push_back(outcome);
  return snapshot;
}
DatabaseSnapshot with_finished(const preparation& id, bool committed, Outcome outcome) {
  DatabaseSnapshot snapshot;
  snapshot.database = "other";
  snapshot.finished.push_back({id, BranchMode::xa, committed});
  snapshot.finished_outcomes.push_back(outcome);
  return snapshot;
}
std::vector<std::string> kinds(const std::vector<Violation>& violations) {
  std::vector<std::string> names;
  for (const Violation& violation : violations) names.emplace_back(name(violation.kind));
  return names;
}
std::vector<std::string> violation_kinds(const std::vector<DatabaseSnapshot>& snapshots,
                                         std::uint64_t now_ms = soon_ms) {
  return kinds(evaluate(snapshots, now_ms).violations);
}

TEST(Audit, UndecidedBranchIsInFlight) {
  const AuditResult result = evaluate({with_prepared(make_preparation(1), Outcome::open)}, late_ms);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.counts.prepared, 1u);
  EXPECT_EQ(result.counts.in_flight, 1u);
}

TEST(Audit, DecidedPreparedBranchIsOrphan) {
  EXPECT_THAT(violation_kinds({with_prepared(make_preparation(1), Outcome::rolled_back)}),
              ElementsAre("orphan"));
  EXPECT_THAT(violation_kinds({with_prepared(make_preparation(1), Outcome::committed)}),
              ElementsAre("orphan"));
}

TEST(Audit, CommittedSiblingMeansPartialCommit) {
  const DatabaseSnapshot committed = with_finished(make_preparation(1, "b"), true, Outcome::committed);
  EXPECT_THAT(violation_kinds({with_prepared(make_preparation(1), Outcome::committed), committed}),
              ElementsAre("partial_commit"));
  EXPECT_THAT(violation_kinds({with_prepared(make_preparation(2), Outcome::committed), committed}),
              ElementsAre("orphan"))
      << "the committed branch belongs to another transaction";
}

TEST(Audit, ForeignBranchIsOrphanAfterDeadline) {
  const DatabaseSnapshot snapshot = with_prepared(make_preparation(1), Outcome::wrong_cluster);
  EXPECT_THAT(violation_kinds({snapshot}, soon_ms), IsEmpty());
  EXPECT_THAT(violation_kinds({snapshot}, late_ms), ElementsAre("orphan"));
  EXPECT_THAT(evaluate({snapshot}, late_ms).violations[0].message, HasSubstr("cluster 7"));
}

TEST(Audit, DetectsOutcomeMismatch) {
  const preparation id = make_preparation(1);
  EXPECT_THAT(violation_kinds({with_finished(id, true, Outcome::committed)}), IsEmpty());
  EXPECT_THAT(violation_kinds({with_finished(id, false, Outcome::rolled_back)}), IsEmpty());
  EXPECT_THAT(violation_kinds({with_finished(id, false, Outcome::open)}), IsEmpty())
      << "a refusing branch rolls back first";
  EXPECT_THAT(violation_kinds({with_finished(id, true, Outcome::rolled_back)}),
              ElementsAre("outcome_mismatch"));
  EXPECT_THAT(violation_kinds({with_finished(id, true, Outcome::open)}), ElementsAre("outcome_mismatch"));
  EXPECT_THAT(violation_kinds({with_finished(id, false, Outcome::committed)}),
              ElementsAre("outcome_mismatch"));
}

TEST(Audit, AcceptsOnePhaseCommit) {
  for (const Outcome outcome : {Outcome::open, Outcome::rolled_back}) {
    DatabaseSnapshot snapshot = with_finished(make_preparation(1), true, outcome);
    snapshot.finished[0].mode = BranchMode::onephase;
    EXPECT_THAT(violation_kinds({snapshot}), IsEmpty());
  }
}

TEST(Audit, ReportsLeakedLock) {
  DatabaseSnapshot snapshot;
  snapshot.leaked_locks = {"3 guard triggers"};
  EXPECT_THAT(violation_kinds({snapshot}), ElementsAre("leaked_lock"));
}

TEST(Audit, ForgottenOutcomeIsInconclusive) {
  const AuditResult result = evaluate({with_finished(make_preparation(1), true, Outcome::unknown)}, late_ms);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.counts.unknown, 1u);
  EXPECT_TRUE(result.counts.is_empty());
}

// The normal case for older transactions.
TEST(Audit, CommittedRecordMatchesCompactedDecision) {
  const AuditResult result =
      evaluate({with_finished(make_preparation(1), true, Outcome::transaction_committed)}, late_ms);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.counts.finished, 1u);
  EXPECT_EQ(result.counts.compacted, 1u);
  EXPECT_EQ(result.counts.unknown, 0u);
}

TEST(Audit, CancelledRecordOfCompactedDecisionNeedsCommittedRetry) {
  DatabaseSnapshot snapshot = with_finished(make_preparation(1), false, Outcome::transaction_committed);
  AuditResult result = evaluate({snapshot}, late_ms);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.counts.unknown, 1u) << "its commit may have been lost, or it was prepared twice";
  preparation retried = make_preparation(1);
  ++retried.nonce;
  snapshot.finished.push_back({retried, BranchMode::xa, true});
  snapshot.finished_outcomes.push_back(Outcome::transaction_committed);
  result = evaluate({snapshot}, late_ms);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.counts.unknown, 0u);
  EXPECT_EQ(result.counts.finished, 2u);
}

// A scan of all records or violations for each one takes minutes of CPU time.
TEST(Audit, EvaluatesManyRecordsInLinearTime) {
  constexpr std::uint32_t count = 50'000;
  DatabaseSnapshot snapshot;
  for (std::uint32_t sequence = 0; sequence < count; ++sequence) {
    snapshot.finished.push_back({make_preparation(sequence), BranchMode::xa, /*committed=*/false});
    snapshot.finished_outcomes.push_back(Outcome::transaction_committed);
    snapshot.prepared.push_back({make_preparation(count + sequence), BranchMode::xa});
    snapshot.prepared_outcomes.push_back(Outcome::rolled_back);
  }

  const std::clock_t begin = std::clock();
  const AuditResult result = evaluate({snapshot}, late_ms);
  EXPECT_EQ(result.counts.unknown, count);
  EXPECT_EQ(persistent_violations(result.violations, result.violations).size(), count);
  EXPECT_LT((std::clock() - begin) / CLOCKS_PER_SEC, 20);
}

TEST(Audit, PreparedBranchOfCompactedDecisionIsOrphan) {
  EXPECT_THAT(violation_kinds({with_prepared(make_preparation(1), Outcome::transaction_committed)}, late_ms),
              ElementsAre("orphan"));
}

TEST(Audit, CountsTransactionsOnce) {
  const AuditResult result = evaluate({with_finished(make_preparation(1, "a"), true, Outcome::committed),
                                       with_finished(make_preparation(1, "b"), true, Outcome::committed),
                                       with_finished(make_preparation(2, "a"), false, Outcome::rolled_back)},
                                      soon_ms);
  EXPECT_EQ(result.counts.databases, 3u);
  EXPECT_EQ(result.counts.transactions, 2u);
  EXPECT_EQ(result.counts.finished, 3u);
  EXPECT_FALSE(result.counts.is_empty());
}

TEST(Audit, ReportsOnlyPersistentViolations) {
  const Violation orphan{Violation::Kind::orphan, "db", make_preparation(1), "", ""};
  Violation partial = orphan;
  partial.kind = Violation::Kind::partial_commit;
  const Violation another{Violation::Kind::orphan, "db", make_preparation(2), "", ""};
  const Violation elsewhere{Violation::Kind::orphan, "other", make_preparation(1), "", ""};
  EXPECT_THAT(kinds(persistent_violations({orphan}, {another, elsewhere})), IsEmpty());
  EXPECT_THAT(kinds(persistent_violations({orphan, another}, {partial})), ElementsAre("partial_commit"))
      << "it is the same branch";
}

}  // namespace
}  // namespace vow::cli
