#include "coordinator/state/lock/leases.h"

#include "common/base/bug_injection.h"

namespace vow::locks {

LeaseTracker::LeaseTracker(const LockTable& locks, std::uint64_t now_ms) {
  for (std::size_t slot = 0; slot < locks.leases().slots(); ++slot) {
    if (const Lease* const lease = locks.leases().at(slot))
      add(*lease, VOW_INJECTED_BUG(new_leader_shortens_lease) ? 0 : now_ms);
  }
}

void LeaseTracker::add(const Lease& lease, std::uint64_t now_ms) {
  const std::uint64_t expiry_ms = now_ms + with_margin(lease.ttl_ms);
  expiry_ms_.emplace(lease.lease_id, expiry_ms);
  expiry_queue_.emplace(expiry_ms, lease.lease_id);
}

bool LeaseTracker::remove(LeaseId lease) {
  const auto node = expiry_ms_.extract(lease);
  if (!node.empty()) expiry_queue_.erase({node.mapped(), lease});
  return !node.empty();
}

bool LeaseTracker::renew(const Lease& lease, std::uint64_t now_ms) {
  if (!remove(lease.lease_id)) return false;
  add(lease, now_ms);
  return true;
}

std::vector<LeaseId> LeaseTracker::take_expired(std::uint64_t now_ms) {
  std::vector<LeaseId> expired;
  while (!expiry_queue_.empty() && expiry_queue_.begin()->first <= now_ms && expired.size() < max_expired)
    remove(expired.emplace_back(expiry_queue_.begin()->second));
  return expired;
}

}  // namespace vow::locks
