// Checks that the generated parts of the documentation are up to date. Set VOW_REWRITE_DOCS=1 to regenerate
// them.
#include <cstdlib>
#include <fstream>
#include <sstream>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "coordinator/server/config/config.h"
#include "coordinator/server/config/config_keys.h"
#include "tests/support/read_file.h"

namespace vow::cli {
namespace {

std::string configuration_reference() {
  std::string page;
  std::string_view section;
  for (const config::Key& key : config::config_keys()) {
    const std::string_view key_section = key.name.substr(0, key.name.find('.'));
    if (key_section != section) {
      section = key_section;
      page += fmt::format("\n### {}\n\n| Key | Default | Allowed values | Description |\n|---|---|---|---|\n",
                          key_section);
    }
    const std::string default_value = key.default_value.empty() ? "" : fmt::format("`{}`", key.default_value);
    page += fmt::format("| `{}` | {} | {} | {} |\n", key.name, default_value,
                        config::allowed_values(key.type()), key.help);
  }
  return page;
}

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
  const std::string page = read_file(path);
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
  expect_generated_section("docs/reference/configuration.md", configuration_reference());
}

TEST(Docs, ExampleConfigurationIsValid) {
  const std::string page = read_file("docs/reference/configuration.md");
  const std::size_t begin = page.find('\n', page.find("```toml"));
  const config::ParsedSettings example =
      config::parse_config_file(page.substr(begin, page.find("```", begin) - begin), "example");
  EXPECT_TRUE(example.errors.empty());
  const auto effective = config::resolve(example.settings);
  ASSERT_TRUE(effective.ok()) << to_string(effective.error().front());
  EXPECT_EQ(effective->config.delivery.resource_policies.at("payments-db"), "weighted");
}

}  // namespace
}  // namespace vow::cli
