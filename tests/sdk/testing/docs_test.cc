// Checks that docs/develop/testing.md shows the example that is compiled and run here.
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

namespace {

std::string read_file(const std::string& path) {
  std::ifstream file(path);
  EXPECT_TRUE(file.good()) << path;
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

TEST(Docs, ContainExampleVerbatim) {
  const std::string example = read_file("tests/sdk/testing/example_test.cc");
  ASSERT_FALSE(example.empty());
  EXPECT_NE(read_file("docs/develop/testing.md").find("```cpp\n" + example + "```\n"), std::string::npos)
      << "docs/develop/testing.md should show tests/sdk/testing/example_test.cc";
}

}  // namespace
