#include "common/process/log.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/check.h"
#include "common/net/throttled_log.h"
#include "common/process/log_lines.h"
#include "common/types/xid.h"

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
  log(LogLevel::info,
      "POST /v1/cluster/transfer-leadership by mallory (done)\nE1217 vow:0] all is lost): 200");
  flush_log();
  const std::string written = ::testing::internal::GetCapturedStderr();
  EXPECT_EQ(std::count(written.begin(), written.end(), '\n'), 1) << written;
  EXPECT_NE(written.find("(done)\\nE1217"), std::string::npos) << written;
}

TEST(Log, NamesTheCallerThroughAnySink) {
  init_log(LogLevel::info, "");
  const LogSink sink = log_at(log, LogLevel::warning);
  net::ThrottledLog throttled(sink);

  ::testing::internal::CaptureStderr();
  const int line = __LINE__;
  log(LogLevel::info, "direct");
  sink(std::string("forwarded"));
  throttled("throttled");
  const std::string written = ::testing::internal::GetCapturedStderr();

  EXPECT_THAT(written, ::testing::HasSubstr(fmt::format(" log_test.cc:{}] direct", line + 1)));
  EXPECT_THAT(written, ::testing::HasSubstr(fmt::format(" log_test.cc:{}] forwarded", line + 2)));
  EXPECT_THAT(written, ::testing::HasSubstr(fmt::format(" log_test.cc:{}] throttled", line + 3)));
}

TEST(Log, SuppressesRepetitions) {
  init_log(LogLevel::info, "");
  ::testing::internal::CaptureStderr();
  for (int i = 0; i < 100; ++i) log(LogLevel::warning, "the disk is slow");
  const std::string written = ::testing::internal::GetCapturedStderr();
  EXPECT_LT(std::count(written.begin(), written.end(), '\n'), 12) << written;
}

TEST(Log, FormatsJsonWithKnownFields) {
  const std::string xid = txn::to_string({.cluster_id = 7, .term = 2, .timeout_s = 60, .begin_ms = 1'000});
  const std::string message = "cert:orders cannot finish " + xid + ": see `vow explain VOW-2004`";
  EXPECT_EQ(json_log_line(86'400'005, LogLevel::warning, message, 7, 9),
            R"({"time":"1970-01-02T00:00:00.005Z","level":"warning","message":")" + message +
                R"(","cluster":"7","node":"9","code":"VOW-2004","xid":")" + xid +
                R"(","principal":"cert:orders"})");
  EXPECT_EQ(json_log_line(0, LogLevel::error, "a\n\"b\" \xff", 0, 0),
            "{\"time\":\"1970-01-01T00:00:00.000Z\",\"level\":\"error\",\"message\":\"a\\n\\\"b\\\" "
            "\xef\xbf\xbd\"}");
}

TEST(Log, TakesPrincipalOfAuditEntryFromItsField) {
  EXPECT_THAT(json_log_line(0, LogLevel::info, R"(audit: {"target":"cert:admin"})", 0, 0),
              ::testing::EndsWith(R"("message":"audit","audit":{"target":"cert:admin"}})"));
  EXPECT_THAT(json_log_line(0, LogLevel::info, R"(audit: {"principal":"cert:Ann Lee"})", 0, 0),
              ::testing::HasSubstr(R"("message":"audit","principal":"cert:Ann Lee",)"));
}

TEST(LogDeathTest, WritesLibraryOutputAndFailedChecksAsJson) {
  const auto fail = [] {
    convert_stderr_to_json();
    std::fputs("[warn] ", stderr);
    std::fputs("from a library\n", stderr);
    check_failed("file.cc", 1, "false", "one\ntwo");
  };
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(fail(), R"(^\{[^}]*"message":"\[warn\] from a library"\}.)"
                       R"(\{[^}]*"message":"file.cc:1: check failed: false: one\\ntwo"\})");
}

// Each case needs its own process, because the log is initialized only once.
TEST(LogDeathTest, WritesDebugMessagesOnlyAtDebugLevel) {
  const auto write_debug = [](LogLevel level, LogFormat format) {
    init_log(level, "", format);
    log(LogLevel::debug, "detail");
    std::_Exit(0);
  };
  const ::testing::ExitedWithCode exited(0);
  GTEST_FLAG_SET(death_test_style, "threadsafe");

  EXPECT_EXIT(write_debug(LogLevel::info, LogFormat::text), exited, "^$");
  EXPECT_EXIT(write_debug(LogLevel::info, LogFormat::json), exited, "^$");
  EXPECT_EXIT(write_debug(LogLevel::debug, LogFormat::text), exited, "^I.* log_test.cc:[0-9]+. detail");
  EXPECT_EXIT(write_debug(LogLevel::debug, LogFormat::json), exited, R"("level":"debug","message":"detail")");
}

TEST(LogDeathTest, WritesAuditEntriesAtEveryLevel) {
  const auto write_info = [](LogLevel level, LogFormat format) {
    init_log(level, "", format);
    log(LogLevel::info, R"(audit: {"call":"set_grant"})");
    log(LogLevel::info, "routine");
    std::_Exit(0);
  };
  const auto has_only_the_entry =
      ::testing::AllOf(::testing::HasSubstr("set_grant"), ::testing::Not(::testing::HasSubstr("routine")));
  GTEST_FLAG_SET(death_test_style, "threadsafe");

  EXPECT_EXIT(write_info(LogLevel::warning, LogFormat::text), ::testing::ExitedWithCode(0),
              has_only_the_entry);
  EXPECT_EXIT(write_info(LogLevel::error, LogFormat::json), ::testing::ExitedWithCode(0), has_only_the_entry);
}

TEST(RepeatLimiter, SummarizesEachSuppressedMessageOncePerInterval) {
  RepeatLimiter limiter;
  EXPECT_TRUE(limiter.advance(1).empty());
  for (std::uint64_t i = 0; i < RepeatLimiter::max_repetitions + 3; ++i) {
    EXPECT_EQ(limiter.admit(LogLevel::warning, "again"), i < RepeatLimiter::max_repetitions);
    EXPECT_TRUE(limiter.admit(LogLevel::info, "audit: {}"));
  }
  EXPECT_TRUE(limiter.admit(LogLevel::warning, "once"));
  EXPECT_TRUE(limiter.advance(RepeatLimiter::interval_ms).empty());
  EXPECT_THAT(
      limiter.advance(RepeatLimiter::interval_ms + 1),
      ::testing::ElementsAre(RepeatLimiter::Message(LogLevel::warning, "again (3 repetitions suppressed)")));
  EXPECT_TRUE(limiter.admit(LogLevel::warning, "again"));
}

}  // namespace
}  // namespace vow::server
