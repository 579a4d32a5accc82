// A rate-limited log for events that remote peers can trigger at will.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "common/base/log_line.h"
#include "common/net/clock.h"

namespace vow::net {

// Thread-safe. Calls to the underlying log are serialized.
class ThrottledLog {
 public:
  explicit ThrottledLog(LogSink log, unsigned max_lines = 1, std::uint64_t interval_ms = 10'000)
      : log_(std::move(log)), max_lines_(max_lines), interval_ms_(interval_ms) {}

  void operator()(LogLine line) {
    const std::lock_guard lock(mutex_);
    const std::uint64_t now_ms = steady_ms();
    if (now_ms >= interval_end_ms_) {
      interval_end_ms_ = now_ms + interval_ms_;
      lines_ = 0;
    }

    ++lines_;
    if (lines_ > max_lines_) {
      ++suppressed_;
      return;
    }

    if (suppressed_ > 0) line.text += fmt::format(" ({} similar messages suppressed)", suppressed_);
    log_(line);
    suppressed_ = 0;
  }

 private:
  const LogSink log_;
  const unsigned max_lines_;
  const std::uint64_t interval_ms_;
  std::mutex mutex_;  // guards the members below
  std::uint64_t interval_end_ms_ = 0;
  std::uint64_t lines_ = 0;
  std::uint64_t suppressed_ = 0;
};

}  // namespace vow::net
