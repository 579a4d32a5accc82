// Checks that the generated parts of the documentation are up to date. Set VOW_REWRITE_DOCS=1 to regenerate
// them.
#include <cstdlib>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "coordinator/cli/config/config.h"
#include "coordinator/cli/docs_generator.h"

namespace vow::cli {
namespace {

// Returns the first line of `text` that differs from `other`, or an empty string.
std::string first_difference(const std::string& text, const std::string& other) {
  std::istringstream lines(text);
  std::istringstream others(other);
  std::string line;
  std::string other_line;
  while (std::getline(lines, line)) {
    if (!std::getline(others, other_line) || line != other_line) return line;
  }
  return {};
}

void expect_generated_section(const std::string& path, const std::string& generated) {
  std::stringstream content;
  content << std::ifstream(path).rdbuf();
  const std::string page = content.str();
  const std::size_t begin = page.find('\n', page.find("<!-- begin: "));
  const std::size_t end = page.find("<!-- end -->");
  ASSERT_TRUE(begin < end && end != std::string::npos)
      << path << " lacks the markers of its generated section";
  const std::string expected = page.substr(0, begin + 1) + generated + page.substr(end);
  if (std::getenv("VOW_REWRITE_DOCS") != nullptr)
    std::ofstream(path) << expected;
  else if (page != expected)
    ADD_FAILURE() << path << " is out of date: expected\n  " << first_difference(expected, page)
                  << "\nbut found\n  " << first_difference(page, expected);
}

TEST(Docs, ConfigurationReferenceIsCurrent) {
  expect_generated_section("docs/configuration.md", configuration_reference());
}

TEST(Docs, ExampleConfigurationIsValid) {
  std::stringstream content;
  content << std::ifstream("docs/configuration.md").rdbuf();
  const std::string page = content.str();
  const std::size_t begin = page.find('\n', page.find("```toml"));
  const ParsedSettings example =
      parse_config_file(page.substr(begin, page.find("```", begin) - begin), "example");
  EXPECT_TRUE(example.errors.empty());
  const auto effective = resolve(example.settings);
  ASSERT_TRUE(effective.ok()) << to_string(effective.error().front());
  EXPECT_EQ(effective->config.delivery.resource_policies.at("payments-db"), "weighted");
}

TEST(Docs, ErrorReferenceIsCurrent) { expect_generated_section("docs/errors.md", errors_reference()); }

}  // namespace
}  // namespace vow::cli
