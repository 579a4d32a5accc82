// Formatting and rate limiting of log messages, without I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/process/log.h"

namespace vow::server {

// Starts a message that consists of an entry of the audit log.
inline constexpr std::string_view audit_prefix = "audit: ";

// Escapes newlines and terminal control characters, such as \n and \x1b.
[[nodiscard]] std::string escape_control_chars(std::string_view text);

// Returns a JSON object without a line break. The members `code`, `xid` and `principal` repeat the first
// error code, xid and principal in the message. Ids of 0 are omitted.
[[nodiscard]] std::string json_log_line(std::uint64_t time_ms, LogLevel level, std::string_view message,
                                        std::uint32_t cluster_id, std::uint64_t node);

// A limit on identical messages per minute. Audit entries are exempt, because the audit log has its own
// limits.
class RepeatLimiter {
 public:
  using Message = std::pair<LogLevel, std::string>;
  static constexpr std::uint64_t max_repetitions = 5;
  static constexpr std::uint64_t interval_ms = 60'000;

  // Counts the message and returns true if it should be written.
  [[nodiscard]] bool admit(LogLevel level, std::string_view message);
  // Starts a new interval if the current one has ended, and returns a summary of each suppressed message.
  [[nodiscard]] std::vector<Message> advance(std::uint64_t now_ms);

 private:
  std::map<Message, std::uint64_t> counts_;
  std::uint64_t interval_end_ms_ = 0;
};

}  // namespace vow::server
