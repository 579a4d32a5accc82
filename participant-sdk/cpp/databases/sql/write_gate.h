// Limits and reports the writes to a server that reads but cannot commit.
//
// A primary that has lost its synchronous standby answers queries, but each prepare or commit waits
// indefinitely. The client times out and disconnects, while its session on the server keeps waiting. Every
// retry would leave another such session, until the server has no connection left for readers or operators.
// Recovery scans would not notice the outage, because they can succeed without writing.
//
// All prepares and local commits of a resource therefore pass this gate. After a timeout, it admits one write
// at a time until one succeeds. Writes that hang or keep failing appear in error(), which scans report to the
// leader.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "vow/sql.h"

namespace vow::sql {

using Instant = std::chrono::steady_clock::time_point;

// Thread-safe.
class WriteGate {
 public:
  // Admits a write, whose result must be passed to one of the next two functions. Throws a retryable
  // `failure` if another write keeps the gate for 2 s.
  void enter(Instant now);
  void succeed(Instant now);
  void fail(Instant now, const error_info& cause, bool has_timed_out);

  // Records that work requests a connection. It may never reach its write, if a stuck commit holds a lock
  // that it needs.
  void note_work(Instant now) { active_at_ = now; }
  void note_connect_failure(Instant now, std::string message);

  // Describes writes that keep failing or hang. Returns an empty string otherwise.
  [[nodiscard]] std::string error(Instant now) const;

 private:
  // The state since the last success.
  struct Outage {
    Instant began_at;
    std::uint64_t failures = 0;
    bool has_timed_out = false;
    std::string message{};
  };

  void add_failure(Instant began_at, Instant now, std::string message);

  std::atomic<Instant> active_at_{};  // the last failure or work
  mutable std::mutex mutex_;          // guards the members below
  std::condition_variable changed_;
  std::size_t in_flight_ = 0;
  Instant busy_since_;  // the last success, or the last time that no write was in flight
  std::optional<Outage> outage_;
};

}  // namespace vow::sql
