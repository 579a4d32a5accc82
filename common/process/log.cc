#include "common/process/log.h"

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <mutex>
#include <utility>

#include <ext/stdio_sync_filebuf.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <unistd.h>

#include "common/net/clock.h"
#include "common/process/log_lines.h"

namespace vow::server {
namespace {

// glog has no debug severity: as with VLOG(1), a debug message is an INFO message that needs this verbosity.
constexpr int debug_verbosity = 1;

struct LogState {
  // Set by init_log().
  LogLevel min_level = LogLevel::info;
  LogFormat format = LogFormat::text;
  std::string json_file;  // empty for standard error

  std::atomic<std::uint32_t> cluster_id{0};
  std::atomic<std::uint64_t> node{0};
  std::mutex output_mutex;  // keeps long lines from interleaving
  std::mutex limiter_mutex;
  RepeatLimiter limiter;
  std::string partial_line;  // guarded by the lock of `stderr`
};

// The state is never destroyed, because libraries may write to `stderr` during exit.
LogState& log_state() {
  static LogState* const state = new LogState;
  return *state;
}

google::LogSeverity severity(LogLevel level) {
  if (level == LogLevel::error) return google::GLOG_ERROR;
  return level == LogLevel::warning ? google::GLOG_WARNING : google::GLOG_INFO;
}

// Returns 0, or the errno of the write that failed.
int write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written >= 0) text.remove_prefix(static_cast<std::size_t>(written));
    if (written < 0 && errno != EINTR) return errno;
  }
  return 0;
}

// Errors go to standard error even if there is a log file, as they do in glog.
void write_json(LogLevel level, std::string_view message) {
  LogState& state = log_state();
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto now_ms = static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
  const std::string line = json_log_line(now_ms, level, message, state.cluster_id, state.node) + '\n';

  const std::lock_guard lock(state.output_mutex);
  const bool is_in_file = !state.json_file.empty() && append_to_log_file(state.json_file, line) == 0;
  if (!is_in_file || level == LogLevel::error) write_all(STDERR_FILENO, line);
}

void write_message(LogLevel level, const LogLine& message) {
  if (log_state().format == LogFormat::json) return write_json(level, message.text);
  google::LogMessage(message.file, message.line, severity(level)).stream()
      << escape_control_chars(message.text);
}

// A message ends with the first write that ends in a newline, so a multi-line error stays one message.
ssize_t on_stderr_write(void*, const char* bytes, std::size_t size) {
  std::string& text = log_state().partial_line;
  text.append(bytes, size);
  if (text.ends_with('\n')) {
    text.pop_back();
    log(LogLevel::error, std::exchange(text, {}));
  }
  return static_cast<ssize_t>(size);
}

}  // namespace

int append_to_log_file(const std::string& path, std::string_view text) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, log_file_mode);
  if (fd < 0) return errno;

  const int error = write_all(fd, text);
  ::close(fd);
  return error;
}

LogLevel parse_log_level(std::string_view name) {
  return parse_name<LogLevel>(name).value_or(LogLevel::info);
}

void init_log(LogLevel min_level, const std::string& directory, LogFormat format) {
  // glog aborts if it is initialized twice.
  static bool started = false;
  if (started) return;
  started = true;

  const bool is_json = format == LogFormat::json;
  log_state().min_level = min_level;
  if (is_json && !directory.empty()) log_state().json_file = directory + "/vow.jsonl";
  if (is_json) convert_stderr_to_json();

  FLAGS_minloglevel = google::GLOG_INFO;  // log() applies the level
  FLAGS_v = min_level == LogLevel::debug ? debug_verbosity : 0;
  FLAGS_logtostderr = is_json || directory.empty();
  FLAGS_log_dir = directory;
  FLAGS_logfile_mode = log_file_mode;
  FLAGS_colorlogtostderr = false;
  FLAGS_logbufsecs = 1;
  google::InitGoogleLogging("vow");
}

// Replaces the stream instead of redirecting the descriptor to a pipe: a thread that reads a pipe would lose
// the message that precedes abort().
void convert_stderr_to_json() {
  if (log_state().format == LogFormat::json) return;
  log_state().format = LogFormat::json;

  FILE* const stream = ::fopencookie(nullptr, "w", {nullptr, on_stderr_write, nullptr, nullptr});
  if (stream == nullptr) return;
  std::setvbuf(stream, nullptr, _IONBF, 0);
  stderr = stream;
  std::cerr.rdbuf(new __gnu_cxx::stdio_sync_filebuf<char>(stream));
}

void set_log_identity(std::uint32_t cluster_id, std::uint64_t node) {
  log_state().cluster_id = cluster_id;
  log_state().node = node;
}

bool is_logged(LogLevel level) {
  if (level == LogLevel::debug) return VLOG_IS_ON(debug_verbosity);
  return level >= log_state().min_level;
}

void log(LogLevel level, const LogLine& message) {
  // The level selects diagnostics. It must not disable the audit log.
  if (!is_logged(level) && !message.text.starts_with(audit_prefix)) return;

  // Debug messages would fill the limiter's table, and so disable it for the other levels.
  if (level == LogLevel::debug) return write_message(level, message);

  LogState& state = log_state();
  log_suppressed_messages();
  std::unique_lock lock(state.limiter_mutex);
  if (!state.limiter.admit(level, message.text)) return;
  lock.unlock();
  write_message(level, message);
}

void log_suppressed_messages() {
  std::unique_lock lock(log_state().limiter_mutex);
  const auto summaries = log_state().limiter.advance(net::steady_ms());
  lock.unlock();
  for (const auto& [level, message] : summaries) write_message(level, message);
}

void flush_log() { google::FlushLogFiles(google::GLOG_INFO); }

}  // namespace vow::server
