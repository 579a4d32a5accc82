// Explores the quick scopes completely, and checks that the invariants hold and that coverage has not
// dropped.
#include <set>
#include <string>

#include <gmock/gmock.h>

#include "common/base/check.h"
#include "tests/explore/search.h"

namespace vow::explore {
namespace {

std::string format_counterexample(const SearchResult& result) {
  std::string text;
  if (!result.counterexample) return text;
  for (const std::string& step : result.counterexample->steps) text += "  " + step + "\n";
  return text + result.counterexample->violation;
}

// Returns the results, which are computed once for all tests.
const std::vector<SearchResult>& quick_explorations() {
  static const std::vector<SearchResult> all = [] {
    make_checks_throw();
    std::vector<SearchResult> results;
    for (const Scope& scope : quick_scopes()) results.push_back(explore(scope, {}));
    return results;
  }();
  return all;
}

TEST(QuickScopes, SatisfyInvariants) {
  for (const SearchResult& result : quick_explorations()) {
    EXPECT_FALSE(result.counterexample) << result.scope << "\n" << format_counterexample(result);
    EXPECT_TRUE(result.complete) << result.scope;
  }
}

TEST(QuickScopes, ReachExpectedNumberOfStates) {
  std::uint64_t states = 0;
  for (const SearchResult& result : quick_explorations()) {
    EXPECT_GT(result.states, 1'000u) << result.scope;
    EXPECT_GT(result.steps, result.states) << result.scope;
    states += result.states;
  }
  EXPECT_GT(states, 100'000u);
}

TEST(QuickScopes, CoverEveryStepKind) {
  // These steps occur, or change the state, only with an injected bug.
  const std::set<StepKind> idle = {StepKind::unilateral_rollback, StepKind::sync,
                                   StepKind::foreign_cluster_query, StepKind::own_entry};
  for (std::size_t i = 0; i < step_kinds; ++i) {
    const auto kind = static_cast<StepKind>(i);
    std::uint64_t count = 0;
    for (const SearchResult& result : quick_explorations()) count += result.steps_of_kind[i];
    EXPECT_EQ(count == 0, idle.contains(kind)) << "kind " << i;
  }
}

TEST(QuickScopes, CoverEveryVerdict) {
  using txn::Verdict;
  for (const Verdict verdict :
       {Verdict::committed, Verdict::rolled_back, Verdict::nothing_to_commit, Verdict::forgotten,
        Verdict::accepted, Verdict::pending, Verdict::open, Verdict::not_leader, Verdict::overloaded}) {
    std::uint64_t count = 0;
    for (const SearchResult& result : quick_explorations())
      count += result.verdicts[static_cast<std::size_t>(verdict)];
    EXPECT_GT(count, 0u) << name(verdict);
  }
}

TEST(Search, IsIncompleteAtStateLimit) {
  SearchOptions options;
  options.max_states = 500;
  EXPECT_FALSE(explore(quick_scopes().front(), options).complete);
}

}  // namespace
}  // namespace vow::explore
