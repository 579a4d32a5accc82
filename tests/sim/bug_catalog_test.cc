#include "tests/sim/bug_catalog.h"

#include <filesystem>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>
#include <string>

#include <gmock/gmock.h>

namespace vow::sim {
namespace {

// Returns the names of the bugs in the directory's sources. The path is relative to the repository root.
std::set<std::string> bugs_in(const std::string& directory) {
  const std::regex pattern("VOW_INJECTED_BUG\\((\\w+)\\)");
  std::set<std::string> names;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    if (file.path().extension() != ".cc" && file.path().extension() != ".h") continue;
    if (file.path().filename() == "bug_injection.h") continue;
    std::ostringstream text;
    text << std::ifstream(file.path()).rdbuf();
    const std::string content = text.str();
    for (std::sregex_iterator it(content.begin(), content.end(), pattern), end; it != end; ++it)
      names.insert((*it)[1]);
  }
  return names;
}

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
