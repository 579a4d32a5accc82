// The server log. This is the only user of glog.
#pragma once

#include <string>
#include <string_view>

namespace vow::server {

enum class LogLevel { info, warning, error };

// Initializes logging; call it before the first message. An empty `directory` selects standard error.
void init_log(LogLevel min_level, const std::string& directory);
// Writes `message` as one line, escaping control characters from untrusted input.
void log(LogLevel level, std::string_view message);
// Escapes newlines and terminal control characters, such as \n and \x1b.
[[nodiscard]] std::string escape_control_chars(std::string_view text);
// Flushes buffered messages to the log file.
void flush_log();

}  // namespace vow::server
