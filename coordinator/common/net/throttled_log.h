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
    std::uint64_t kept_back = 0;
    {
      const std::lock_guard lock(mutex_);
      const auto now = std::chrono::steady_clock::now();
      if (last_ && now < *last_ + once_in) {
        ++kept_back_;
        return;
      }
      last_ = now;
      kept_back = std::exchange(kept_back_, 0);
    }
    log_(kept_back == 0 ? line
                        : fmt::format("{} ({} similar messages suppressed)", line, kept_back));
  }

 private:
  static constexpr std::chrono::seconds once_in{10};

  const std::function<void(const std::string&)> log_;
  std::mutex mutex_;  // guards the members below
  std::optional<std::chrono::steady_clock::time_point> last_;
  std::uint64_t kept_back_ = 0;
};

}  // namespace vow::net
