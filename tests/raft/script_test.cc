// Checks that every script in scripts/ reproduces its recorded trace.
//
// After an intended change of behaviour, run with VOW_REWRITE_SCRIPTS=1 to update the traces, and review the
// diff before committing.
#include "tests/raft/script.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>

#include "tests/support/read_file.h"

namespace vow::raft {
namespace {

std::filesystem::path scripts() { return "tests/raft/scripts"; }

std::vector<std::string> script_names() {
  std::vector<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator(scripts()))
    names.push_back(file.path().stem().string());
  std::sort(names.begin(), names.end());
  return names;
}

class Script : public testing::TestWithParam<std::string> {};

TEST_P(Script, MatchesRecordedTrace) {
  const auto path = scripts() / (GetParam() + ".txt");
  const std::string expected = read_file(path);
  const std::string actual = run_script(expected);
  if (std::getenv("VOW_REWRITE_SCRIPTS") != nullptr) {
    std::ofstream(path) << actual;
    return;
  }
  EXPECT_EQ(actual, expected);
}

INSTANTIATE_TEST_SUITE_P(Raft, Script, testing::ValuesIn(script_names()),
                         [](const auto& param_info) { return param_info.param; });

}  // namespace
}  // namespace vow::raft
