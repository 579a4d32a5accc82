// Tracks lease expiry by the leader's clock. The caller supplies the time.
//
// These rules preserve mutual exclusion despite clock drift and leader changes:
//   - A process measures its lease, by its own clock, from when it *sent* the last acknowledged renewal.
//     When the TTL has elapsed, it considers its locks lost.
//   - The leader measures from when it *responded*, and adds 10% for differences in clock rate.
//   - The leader responds only after a majority has confirmed its leadership since the renewal arrived.
//     The next leader had therefore not started when the renewal was sent.
//   - A new leader restarts every lease with its full TTL.
//   - A lease expires through an EndLease command, which applies only in the term of the leader that
//     detected the expiry. That leader rejects renewals from the time of detection.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/state/lock/lock_table.h"

namespace vow::locks {

// Returns the time after which the holder must have noticed that its lease was not renewed.
[[nodiscard]] constexpr std::uint64_t with_margin(std::uint32_t ttl_ms) { return ttl_ms + ttl_ms / 10; }

class LeaseTracker {
 public:
  static constexpr std::size_t max_expired = 4'096;

  // Starts every lease in `locks` with its full TTL.
  LeaseTracker(const LockTable& locks, std::uint64_t now_ms);

  void add(const Lease& lease, std::uint64_t now_ms);
  // Stops tracking the lease. Returns whether it was tracked.
  bool remove(LeaseId lease);
  // Returns false if the lease has expired.
  [[nodiscard]] bool renew(const Lease& lease, std::uint64_t now_ms);
  // Removes and returns the expired leases, but at most `max_expired`. The others can still be renewed.
  [[nodiscard]] std::vector<LeaseId> take_expired(std::uint64_t now_ms);

 private:
  std::map<LeaseId, std::uint64_t> expiry_ms_;
  std::set<std::pair<std::uint64_t, LeaseId>> expiry_queue_;
};

}  // namespace vow::locks
