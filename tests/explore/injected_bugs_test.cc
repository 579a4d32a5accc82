// Checks that each injected bug violates an invariant, and prints a shortest counterexample.
#include <ostream>
#include <set>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "tests/explore/bug_catalog.h"
#include "tests/explore/search.h"
#include "tests/support/bugs_in_sources.h"

namespace vow::explore {

void PrintTo(const InjectedBug& bug, std::ostream* out) { *out << bug.name; }

namespace {

class InjectedBugTest : public ::testing::TestWithParam<InjectedBug> {
 protected:
  InjectedBugTest() { make_checks_throw(); }
  ~InjectedBugTest() override { bugs::active = nullptr; }
};

TEST_P(InjectedBugTest, IsDetected) {
  bugs::active = GetParam().name;
  for (const Exploration& exploration : explorations(GetParam().is_registered, true)) {
    const SearchResult result = exploration();
    if (!result.counterexample) continue;
    fmt::print("{}\n", GetParam().description);
    for (const std::string& step : result.counterexample->steps) fmt::print("  {}\n", step);
    fmt::print("{}\n", result.counterexample->violation);
    EXPECT_FALSE(result.counterexample->steps.empty());
    return;
  }
  ADD_FAILURE() << "not detected in any quick scope: " << GetParam().description;
}

INSTANTIATE_TEST_SUITE_P(Catalog, InjectedBugTest,
                         ::testing::ValuesIn(injected_bugs().begin(), injected_bugs().end()),
                         [](const auto& param_info) { return std::string(param_info.param.name); });

TEST(InjectedBugs, NoViolationWhenDisabled) {
  make_checks_throw();
  for (const Scope& scope : quick_scopes()) EXPECT_FALSE(explore(scope, {}).counterexample) << scope.name;
}

TEST(InjectedBugs, CatalogMatchesSources) {
  std::set<std::string> in_code = bugs_in("coordinator/state/txn");
  in_code.merge(bugs_in("coordinator/state/registered"));
  in_code.merge(bugs_in("tests/explore"));
  // The native model has no restores, so only the simulator detects these.
  for (const char* name : {"empty_restore_presumes_abort", "epoch_ignored", "restore_presumes_abort",
                           "unnamed_branch_rolls_back"})
    EXPECT_EQ(in_code.erase(name), 1u) << name;
  // Neither has it time, nor a third branch whose vote keeps the commit waiting.
  for (const char* name : {"lost_late_vote_awaited", "late_vote_enlists_after_commit"})
    EXPECT_EQ(in_code.erase(name), 1u) << name;
  std::set<std::string> in_table;
  for (const InjectedBug& bug : injected_bugs()) in_table.insert(bug.name);
  EXPECT_THAT(in_table, ::testing::ContainerEq(in_code));
  EXPECT_EQ(injected_bugs().size(), in_table.size()) << "duplicate name";
}

}  // namespace
}  // namespace vow::explore
