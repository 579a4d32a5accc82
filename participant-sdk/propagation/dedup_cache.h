// Deduplicates incoming calls, so that a retried request gets the result of the first one.
//
//            first request             success          after 10 minutes
//    (none) ───────────────▶ running ──────────▶ done ──────────────────▶ (none)
//                               └──▶ (none) on an exception; the next request runs again
//
// A duplicate waits while the first request is running. Calls that another process served, or that were
// evicted early, are detected by the database instead.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "participant-sdk/propagation/context.h"

namespace vow::sdk {

class ServedCalls {
 public:
  struct Answer {
    std::string branches;
    std::string body;
  };
  struct Served {
    std::string branches;
    std::optional<std::string> body;  // nullopt if it exceeded max_body and was not cached
    bool repeated = false;
  };
  // Calls `run` unless the call is a duplicate. Returns nullopt if the first request is still running at
  // `until`.
  [[nodiscard]] std::optional<Served> once(const Context& call, std::chrono::steady_clock::time_point until,
                                           const std::function<Answer()>& run);

  static constexpr std::size_t body_max = 64 << 10;

 private:
  using Key = std::pair<std::string, Path>;
  using Instant = std::chrono::steady_clock::time_point;
  struct Call {
    bool running = true;
    std::string branches;
    std::optional<std::string> body;
  };
  void keep(const Key& key, const Answer& answer);
  void forget_old(Instant now);

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::map<Key, Call> calls_;
  std::deque<std::pair<Instant, Key>> done_;  // oldest first
  std::size_t body_bytes_ = 0;                // total size of the cached bodies
};

}  // namespace vow::sdk
