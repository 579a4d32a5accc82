// The server log. This is the only user of glog.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/base/log_line.h"
#include "common/types/named_enum.h"

namespace vow::server {

VOW_NAMED_ENUM(LogLevel, debug, info, warning, error);
enum class LogFormat { text, json };

// The mode of the files of the server log and the audit log. A log collector can read them through the group.
inline constexpr int log_file_mode = 0640;

// The log of a node: log() in the server, and a replacement in tests.
using Log = std::function<void(LogLevel, const LogLine&)>;

// Returns a sink that writes to `target` at a fixed level.
[[nodiscard]] inline LogSink log_at(const Log& target, LogLevel level) {
  return [target, level](const LogLine& message) { target(level, message); };
}

// Opens the file for each call, so that it can be rotated. Returns 0, or the errno of the failure.
[[nodiscard]] int append_to_log_file(const std::string& path, std::string_view text);

// Returns the level for a valid value of log.level.
[[nodiscard]] LogLevel parse_log_level(std::string_view name);
// Initializes logging; call it before the first message. An empty `directory` selects standard error.
void init_log(LogLevel min_level, const std::string& directory, LogFormat format = LogFormat::text);
// Converts all later output to `stderr` and std::cerr into JSON log lines. This covers failed checks,
// uncaught exceptions and libraries. Idempotent; call it before starting threads.
void convert_stderr_to_json();
// Sets the ids that JSON lines carry. An id of 0 is unknown.
void set_log_identity(std::uint32_t cluster_id, std::uint64_t node);
// Returns true if messages of this level are written. Check it before formatting a debug message.
[[nodiscard]] bool is_logged(LogLevel level);
// Writes `message` as one line, escaping control characters from untrusted input. Limits repetitions,
// except of debug messages. Audit entries are written at every level.
void log(LogLevel level, const LogLine& message);
// Logs the number of suppressed repetitions if it is due. Call it periodically.
void log_suppressed_messages();
// Flushes buffered messages to the log file.
void flush_log();

}  // namespace vow::server
