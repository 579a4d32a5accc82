// The pages that are made from the code say what the code says. After a wanted change, VOW_REWRITE_DOCS=1
// writes those parts again.
#include <cstdlib>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "coordinator/cli/config/config.h"
#include "coordinator/cli/docs_generator.h"

namespace vow::cli {
namespace {

// Of `text`; empty at its end.
std::string first_line_that_differs(const std::string& text, const std::string& other) {
  std::istringstream lines(text);
  std::istringstream others(other);
  std::string line;
  std::string another;
  while (std::getline(lines, line)) {
    if (!std::getline(others, another) || line != another) return line;
  }
  return {};
}

void expect_page_holds(const std::string& path, const std::string& made) {
  std::stringstream content;
  content << std::ifstream(path).rdbuf();
  const std::string page = content.str();
  const std::size_t begin = page.find('\n', page.find("<!-- begin: "));
  const std::size_t end = page.find("<!-- end -->");
  ASSERT_TRUE(begin < end && end != std::string::npos) << path << " has lost the marks of its made part";
  const std::string wanted = page.substr(0, begin + 1) + made + page.substr(end);
  if (std::getenv("VOW_REWRITE_DOCS") != nullptr)
    std::ofstream(path) << wanted;
  else if (page != wanted)
    ADD_FAILURE() << path << " is out of date: the code now says\n  " << first_line_that_differs(wanted, page)
                  << "\nwhere the page says\n  " << first_line_that_differs(page, wanted);
}

TEST(Docs, OfTheConfigurationHaveEveryKey) {
  expect_page_holds("docs/configuration.md", configuration_reference());
}

TEST(Docs, ExampleConfigurationIsValid) {
  std::stringstream content;
  content << std::ifstream("docs/configuration.md").rdbuf();
  const std::string page = content.str();
  const std::size_t begin = page.find('\n', page.find("```toml"));
  const ParsedFile example =
      parse_config_file(page.substr(begin, page.find("```", begin) - begin), "example");
  EXPECT_TRUE(example.complaints.empty());
  const auto effective = resolve(example.given);
  ASSERT_TRUE(effective.ok()) << to_string(effective.error().front());
  EXPECT_EQ(effective->config.delivery.policy_of.at("payments-db"), "weighted");
}

TEST(Docs, OfErrorsHaveEveryCode) { expect_page_holds("docs/errors.md", errors_reference()); }

}  // namespace
}  // namespace vow::cli
