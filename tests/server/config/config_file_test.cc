// Parsing of the configuration file.
#include "common/process/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST(ConfigFile, HasSectionsDottedKeysAndComments) {
  const ParsedSettings parsed = parse_config_file(
      "# where things are\n"
      "node.data = '/var/lib/vow'   # a disk of its own\n"
      "\n"
      "[client]\n"
      "  listen = '0.0.0.0:7400'\r\n"
      "threads=4\n",
      "vow.toml");
  EXPECT_THAT(parsed.errors, IsEmpty());
  EXPECT_THAT(parsed.settings, ElementsAre(RawSetting{"node.data", "/var/lib/vow", "vow.toml:2"},
                                           RawSetting{"client.listen", "0.0.0.0:7400", "vow.toml:5"},
                                           RawSetting{"client.threads", "4", "vow.toml:6"}));
}

std::string parse_value(const std::string& text) {
  const ParsedSettings parsed = parse_config_file("key = " + text, "f");
  return parsed.settings.size() == 1 && parsed.errors.empty() ? parsed.settings.front().value : "(rejected)";
}

TEST(ConfigFile, QuotesPreserveSpacesAndHashes) {
  EXPECT_EQ(parse_value("\"a # b\""), "a # b");
  EXPECT_EQ(parse_value("'a \" b'"), "a \" b");
  EXPECT_EQ(parse_value("true"), "true");
  EXPECT_EQ(parse_value("\"\""), "");
}

TEST(ConfigFile, JoinsArraysWithCommas) {
  EXPECT_EQ(parse_value("[\"a:7401\", 'b:7401', 'c:7401']"), "a:7401,b:7401,c:7401");
  EXPECT_EQ(parse_value("[]"), "");
  EXPECT_EQ(parse_value("[\"a:7401\",]"), "a:7401");
  EXPECT_EQ(parse_value("['[::1]:7400']"), "[::1]:7400");
}

TEST(ConfigFile, ReportsErrorsWithLineNumber) {
  for (const char* line : {"listen", "[client", "= 3", "a b = 3", "key = \"open", "key = 'a' b",
                           "key = a\"b\"", "key = a:7400", "key = 1.5", "key = [1]"}) {
    const ParsedSettings parsed = parse_config_file(std::string("\n") + line, "vow.toml");
    ASSERT_THAT(parsed.errors, SizeIs(1)) << line;
    EXPECT_EQ(parsed.errors[0].location, "vow.toml:2");
    EXPECT_THAT(parsed.settings, IsEmpty()) << line;
  }
}

TEST(ConfigFile, RejectsDuplicateKey) {
  for (const char* text :
       {"[client]\nthreads = 2\nthreads = 3\n", "'client.threads' = 2\n[client]\nthreads = 3\n"}) {
    const ParsedSettings parsed = parse_config_file(text, "vow.toml");
    ASSERT_THAT(parsed.errors, SizeIs(1));
    EXPECT_EQ(parsed.errors[0].location, "vow.toml:3");
    EXPECT_THAT(to_string(parsed.errors[0]), HasSubstr("threads"));
  }
}

}  // namespace
}  // namespace vow::config
