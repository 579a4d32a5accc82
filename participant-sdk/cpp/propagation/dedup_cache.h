// Deduplicates incoming calls, so that a retried request gets the result of the first one.
//
//            first request             success          after 10 minutes
//    (none) ───────────────▶ running ──────────▶ done ──────────────────▶ (none)
//                               └──▶ (none) on an exception; the next request runs again
//
// A duplicate waits while the first request is running. Calls that another process served, or that were
// evicted early, are detected by the database instead.
//
// A registered transaction never replays a response. Its calls are only claimed, until its deadline.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "participant-sdk/cpp/propagation/context.h"

namespace vow::sdk {

class DedupCache {
 public:
  struct Response {
    vow::headers headers;
    std::string body;
  };
  struct Served {
    vow::headers headers;
    std::optional<std::string> body;  // nullopt if it exceeded max_body and was not cached
    bool replayed = false;
    bool is_for_another_handler = false;  // than the one whose response this is
  };
  // Calls `run` unless the call is a duplicate. Returns nullopt if the first request is still running at
  // `until`.
  [[nodiscard]] std::optional<Served> run_once(const Context& call, std::string_view handler,
                                               std::chrono::steady_clock::time_point until,
                                               const std::function<Response()>& run);
  // Remembers the call until `deadline`. Returns false if it was claimed before.
  [[nodiscard]] bool claim(const Context& call, std::chrono::steady_clock::time_point deadline);

  static constexpr std::size_t max_body = 64 << 10;

 private:
  using Key = std::pair<std::string, Path>;
  using Instant = std::chrono::steady_clock::time_point;
  struct Stored {
    Served served;
    std::size_t handler_hash = 0;
  };
  void store(const Key& key, std::size_t handler_hash, const Response& response);
  void evict(Instant now);

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::map<Key, std::optional<Stored>> calls_;  // the response for duplicates; nullopt while running
  std::deque<std::pair<Instant, Key>> done_;    // oldest first
  std::size_t body_bytes_ = 0;                  // total size of the cached bodies
  std::set<Key> claimed_;
  std::multimap<Instant, std::set<Key>::iterator> claim_deadlines_;
};

}  // namespace vow::sdk
