// When each lease expires, by one leader's clock. PURE: the time comes from outside.
//
// No two may hold a lock at once, although clocks differ and leaders change:
//   - A process counts its lease from when it *sent* the last renewal that was answered, by its own clock. When that time
//     is up, it takes its locks for lost.
//   - The leader counts from when it *answered*, and adds a tenth, since clocks do not run equally fast.
//   - It answers only when a majority has confirmed, after the renewal arrived, that it still leads. So the next leader
//     had not begun when the renewal was sent.
//   - A new leader gives each lease its whole time, from when it began to lead.
//   - A lease ends by a record, which counts only in the term of the leader that found it expired. From that moment on
//     this leader does not renew it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/state/lock/lock_table.h"

namespace vow::locks {

// How long a leader waits until a process with this lease must have noticed that it is not renewed.
[[nodiscard]] constexpr std::uint64_t with_margin(std::uint32_t ttl_ms) { return ttl_ms + ttl_ms / 10; }

class Leases {
 public:
  // Every lease of `locks` gets its whole time.
  Leases(const Locks& locks, std::uint64_t now_ms);

  void opened(const Lease& lease, std::uint64_t now_ms);
  // Returns whether the lease was running.
  bool ended(LeaseId lease);
  // False: the lease has expired.
  [[nodiscard]] bool renew(const Lease& lease, std::uint64_t now_ms);
  // Returns each lease once.
  [[nodiscard]] std::vector<LeaseId> take_expired(std::uint64_t now_ms);

 private:
  std::map<LeaseId, std::uint64_t> until_ms_;
  std::set<std::pair<std::uint64_t, LeaseId>> due_;
};

}  // namespace vow::locks
