#include "coordinator/server/log.h"

#include <fmt/format.h>
#include <glog/logging.h>

namespace vow::server {
namespace {

google::LogSeverity severity(LogLevel level) {
  if (level == LogLevel::error) return google::GLOG_ERROR;
  return level == LogLevel::warning ? google::GLOG_WARNING : google::GLOG_INFO;
}

}  // namespace

void init_log(LogLevel min_level, const std::string& directory) {
  // glog aborts if it is initialized twice.
  static bool started = false;
  if (started) return;
  started = true;
  FLAGS_minloglevel = severity(min_level);
  FLAGS_logtostderr = directory.empty();
  FLAGS_log_dir = directory;
  FLAGS_colorlogtostderr = false;
  FLAGS_logbufsecs = 1;
  google::InitGoogleLogging("vow");
}

void log(LogLevel level, std::string_view message) {
  google::LogMessage("vow", 0, severity(level)).stream() << escape_control_chars(message);
}

std::string escape_control_chars(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    // Some terminals also interpret the C1 controls U+0080 to U+009F, which are two bytes in UTF-8.
    const bool is_c1_control =
        byte == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0;
    if (byte == '\n') {
      out += "\\n";
    } else if (byte < 0x20 || byte == 0x7f || is_c1_control) {
      out += fmt::format("\\x{:02x}", is_c1_control ? static_cast<unsigned char>(text[++i]) : byte);
    } else {
      out += text[i];
    }
  }
  return out;
}

void flush_log() { google::FlushLogFiles(google::GLOG_INFO); }

}  // namespace vow::server
