// Runs the seeds and the committed corpus through the fuzz targets, without libFuzzer.
#include <algorithm>
#include <filesystem>
#include <iterator>

#include <gtest/gtest.h>

#include "common/base/check.h"
#include "tests/fuzz/target.h"
#include "tests/support/read_file.h"

namespace vow::fuzz {
namespace {

// A seed that is rejected leaves the code behind the format's first checks unfuzzed.
TEST(Fuzz, TargetsAcceptTheirSeeds) {
  make_checks_throw();
  for (const Target& target : targets) {
    const Inputs seeds = target.seeds();
    EXPECT_FALSE(seeds.empty()) << target.name;
    for (const std::string& seed : seeds) {
      SCOPED_TRACE(std::string(target.name) + ": " + ::testing::PrintToString(seed));
      EXPECT_NO_THROW(EXPECT_TRUE(target.run(seed)));
    }
  }
}

TEST(Fuzz, TargetsRejectGarbage) {
  for (const Target& target : targets) EXPECT_FALSE(target.run("\x7f\x7f\x7f garbage")) << target.name;
}

TEST(Fuzz, CorpusHasNoFinding) {
  make_checks_throw();
  for (const auto& directory : std::filesystem::directory_iterator("tests/fuzz/corpus")) {
    const Target* target = std::ranges::find(targets, directory.path().filename().string(), &Target::name);
    ASSERT_NE(target, std::end(targets)) << directory.path() << " is not named after a target";
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
      const std::string input = read_file(entry.path());
      EXPECT_NO_THROW(target->run(input)) << entry.path();
    }
  }
}

}  // namespace
}  // namespace vow::fuzz
