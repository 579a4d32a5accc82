#include "coordinator/server/log.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace vow::server {
namespace {

TEST(Log, EscapesControlCharacters) {
  EXPECT_EQ(escape_control_chars("plain text, \"quoted\", größer"), "plain text, \"quoted\", größer");
  EXPECT_EQ(escape_control_chars("one\ntwo\r\t"), "one\\ntwo\\x0d\\x09");
  EXPECT_EQ(escape_control_chars("\x1b[2Jgone\x7f"), "\\x1b[2Jgone\\x7f");
  EXPECT_EQ(escape_control_chars("\xc2\x9b"
                                 "31m, and \xc2\xa7 5"),
            "\\x9b31m, and \xc2\xa7 5");
}

TEST(Log, WritesMessageAsOneLine) {
  init_log(LogLevel::info, "");
  ::testing::internal::CaptureStderr();
  log(LogLevel::info, "POST /v1/cluster/transfer by mallory (done)\nE1217 vow:0] all is lost): 200");
  flush_log();
  const std::string written = ::testing::internal::GetCapturedStderr();
  EXPECT_EQ(std::count(written.begin(), written.end(), '\n'), 1) << written;
  EXPECT_NE(written.find("(done)\\nE1217"), std::string::npos) << written;
}

}  // namespace
}  // namespace vow::server
