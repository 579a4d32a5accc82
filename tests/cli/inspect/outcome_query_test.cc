// Mapping of coordinator verdicts to outcomes.
#include "coordinator/cli/inspect/outcome_query.h"

#include <atomic>

#include <gtest/gtest.h>

#include "tests/cli/cluster_fixture.h"
#include "tests/common/rpc/served.h"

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
  rpc::TestServer served;
  std::atomic<txn::Verdict> verdict{txn::Verdict::committed};
  served.coordinator.on_outcome = [&](const auto&, const auto&, auto) {
    return txn::Response{verdict.load()};
  };
  served.start();
  OutcomeQuerier querier({{"127.0.0.1", served.port}}, {}, std::chrono::milliseconds(1));
  for (int number = 1; number < 100; ++number) {
    verdict = static_cast<txn::Verdict>(number);
    // name() returns "unknown" for values that are not verdicts.
    if (name(verdict.load()) == "unknown" && verdict != txn::Verdict::unknown) continue;
    if (verdict == txn::Verdict::denied) {
      EXPECT_THROW((void)querier.outcomes({TestCluster::foreign_preparation(7)}), CommandFailed);
      continue;
    }
    const std::vector<Outcome> outcomes = querier.outcomes({TestCluster::foreign_preparation(7)});
    EXPECT_EQ(outcomes.at(0), expected_outcome(verdict)) << name(verdict.load());
  }
}

TEST(OutcomeQuerier, RecognizesCompactedCommit) {
  rpc::TestServer served;
  served.coordinator.on_outcome = [&](const auto&, const auto&, auto) {
    return txn::Response{txn::Verdict::forgotten, txn::Reason::decision_compacted};
  };
  served.start();
  OutcomeQuerier querier({{"127.0.0.1", served.port}}, {}, std::chrono::milliseconds(1));
  EXPECT_EQ(querier.outcomes({TestCluster::foreign_preparation(7)}).at(0), Outcome::transaction_committed);
}

}  // namespace
}  // namespace vow::cli
