// Checks that each injected bug violates an invariant, and prints a shortest counterexample.
#include <filesystem>
#include <fstream>
#include <ostream>
#include <regex>
#include <set>
#include <sstream>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "tests/explore/bug_catalog.h"
#include "tests/explore/search.h"

namespace vow::explore {

void PrintTo(const Plant& plant, std::ostream* out) { *out << plant.name; }

namespace {

class InjectedBugTest : public ::testing::TestWithParam<Plant> {
 protected:
  InjectedBugTest() { make_checks_throw(); }
  ~InjectedBugTest() override { bugs::active = nullptr; }
};

TEST_P(InjectedBugTest, IsDetected) {
  bugs::active = GetParam().name;
  for (const Scope& scope : quick_scopes()) {
    const Explored explored = explore(scope, {});
    if (!explored.finding) continue;
    fmt::print("{}\n", GetParam().words);
    for (const std::string& step : explored.finding->steps) fmt::print("  {}\n", step);
    fmt::print("{}\n", explored.finding->law);
    EXPECT_FALSE(explored.finding->steps.empty());
    return;
  }
  ADD_FAILURE() << "not detected in any quick scope: " << GetParam().words;
}

INSTANTIATE_TEST_SUITE_P(Catalog, InjectedBugTest, ::testing::ValuesIn(plants().begin(), plants().end()),
                         [](const auto& each) { return std::string(each.param.name); });

TEST(InjectedBugs, NoViolationWhenDisabled) {
  make_checks_throw();
  for (const Scope& scope : quick_scopes()) EXPECT_FALSE(explore(scope, {}).finding) << scope.name;
}

// Returns the names of the bugs in the directory's sources. The path is relative to the repository root.
std::set<std::string> planted_in(const std::string& folder) {
  const std::regex planted("VOW_INJECTED_BUG\\((\\w+)\\)");
  std::set<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    if (file.path().extension() != ".cc" && file.path().extension() != ".h") continue;
    std::ostringstream text;
    text << std::ifstream(file.path()).rdbuf();
    const std::string content = text.str();
    for (std::sregex_iterator each(content.begin(), content.end(), planted), end; each != end; ++each)
      names.insert((*each)[1]);
  }
  return names;
}

TEST(InjectedBugs, CatalogMatchesSources) {
  std::set<std::string> in_code = planted_in("coordinator/state/txn");
  in_code.merge(planted_in("tests/explore"));
  std::set<std::string> in_table;
  for (const Plant& plant : plants()) in_table.insert(plant.name);
  EXPECT_THAT(in_table, ::testing::ContainerEq(in_code));
  EXPECT_EQ(plants().size(), in_table.size()) << "duplicate name";
}

}  // namespace
}  // namespace vow::explore
