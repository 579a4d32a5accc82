// Calls that this process serves or has served. A repeated request gets the result of the first one.
//
//           first request                done                       ten minutes later
//   (none) ──────────────▶ running ──────────────▶ done ────────────────────────────▶ (none)
//                             │ it threw
//                             └──────▶ (none): the next request runs it anew
//
// A repeated request that comes while the first one runs waits for it. Calls that another process has served
// are not found here, but by the database's own record of them. So are calls that were forgotten early
// because too many were kept.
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
    std::optional<std::string> body;  // none: the first one's was longer than body_max, and is not kept
    bool repeated = false;
  };
  // Runs `run`, unless the same call has been served or is being served now. None: it is still being served at `until`.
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

  std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  std::map<Key, Call> calls_;
  std::deque<std::pair<Instant, Key>> done_;  // the oldest first
  std::size_t body_bytes_ = 0;                // of all that are kept
};

}  // namespace vow::sdk
