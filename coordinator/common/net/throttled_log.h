// A rate-limited log for events that remote peers can trigger at will.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

namespace vow::net {

// Thread-safe.
class ThrottledLog {
 public:
  explicit ThrottledLog(std::function<void(const std::string&)> log) : log_(std::move(log)) {}

  void operator()(const std::string& line) {
    std::uint64_t suppressed = 0;
    {
      const std::lock_guard lock(mutex_);
      const auto now = std::chrono::steady_clock::now();
      if (last_ && now < *last_ + interval) {
        ++suppressed_;
        return;
      }
      last_ = now;
      suppressed = std::exchange(suppressed_, 0);
    }
    log_(suppressed == 0 ? line : fmt::format("{} ({} similar messages suppressed)", line, suppressed));
  }

 private:
  static constexpr std::chrono::seconds interval{10};

  const std::function<void(const std::string&)> log_;
  std::mutex mutex_;  // guards the members below
  std::optional<std::chrono::steady_clock::time_point> last_;
  std::uint64_t suppressed_ = 0;
};

}  // namespace vow::net
