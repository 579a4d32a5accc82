// Mapping of coordinator verdicts to outcomes.
#include "coordinator/cli/inspect/outcome_query.h"

#include <gtest/gtest.h>

#include "tests/cli/cluster_fixture.h"

namespace vow::cli {
namespace {

// A missing verdict is a compile error.
Outcome expected_outcome(txn::Verdict verdict) {
  switch (verdict) {
    case txn::Verdict::committed:
      return Outcome::committed;
    case txn::Verdict::rolled_back:
    case txn::Verdict::nothing_to_commit:
      return Outcome::rolled_back;
    case txn::Verdict::accepted:
    case txn::Verdict::pending:
    case txn::Verdict::open:
      return Outcome::open;
    case txn::Verdict::wrong_cluster:
      return Outcome::wrong_cluster;
    case txn::Verdict::forgotten:
      return Outcome::unknown;
    case txn::Verdict::unknown:
    case txn::Verdict::not_leader:
    case txn::Verdict::overloaded:
    case txn::Verdict::invalid:
    case txn::Verdict::denied:
      break;
  }
  return Outcome::undetermined;
}

TEST(OutcomeQuerier, MapsOnlyFinalVerdictsToFinalOutcomes) {
  for (int number = 1; number < 100; ++number) {
    // name() returns "unknown" for values that are not verdicts.
    const auto verdict = static_cast<txn::Verdict>(number);
    if (name(verdict) == "unknown" && verdict != txn::Verdict::unknown) continue;

    wire::TransactionResponse response;
    response.verdict = static_cast<wire::Verdict::type>(number);
    EXPECT_EQ(to_outcome(response), expected_outcome(verdict)) << name(verdict);
  }
}

TEST(OutcomeQuerier, RecognizesCompactedCommit) {
  wire::TransactionResponse response;
  response.verdict = wire::Verdict::forgotten;
  response.reason = wire::Reason::decision_compacted;
  EXPECT_EQ(to_outcome(response), Outcome::transaction_committed);
}

}  // namespace
}  // namespace vow::cli
