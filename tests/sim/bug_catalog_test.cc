#include "tests/sim/bug_catalog.h"

#include <set>
#include <string>

#include <gmock/gmock.h>

#include "tests/support/bugs_in_sources.h"

namespace vow::sim {
namespace {

TEST(BugCatalog, MatchesSources) {
  std::set<std::string> in_code = bugs_in("coordinator");
  in_code.merge(bugs_in("common"));
  in_code.merge(bugs_in("storage"));
  in_code.merge(bugs_in("tests/sim/coordinator"));
  std::set<std::string> in_table;
  for (const InjectedBug& bug : injected_bugs()) in_table.insert(bug.name);
  EXPECT_THAT(in_table, ::testing::ContainerEq(in_code));
  EXPECT_EQ(injected_bugs().size(), in_table.size()) << "duplicate name";
}

TEST(BugCatalog, DescribesEveryBug) {
  for (const InjectedBug& bug : injected_bugs()) EXPECT_STRNE(bug.description, "") << bug.name;
}

}  // namespace
}  // namespace vow::sim
