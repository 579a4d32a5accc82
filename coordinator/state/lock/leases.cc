#include "coordinator/state/lock/leases.h"

#include "coordinator/common/base/bug_injection.h"

namespace vow::locks {

Leases::Leases(const Locks& locks, std::uint64_t now_ms) {
  for (std::size_t slot = 0; slot < locks.leases().slots(); ++slot) {
    if (const Lease* const lease = locks.leases().at(slot))
      opened(*lease, VOW_INJECTED_BUG(lease_cut_short_by_new_leader) ? 0 : now_ms);
  }
}

void Leases::opened(const Lease& lease, std::uint64_t now_ms) {
  const std::uint64_t until_ms = now_ms + with_margin(lease.ttl_ms);
  until_ms_.emplace(lease.id, until_ms);
  due_.emplace(until_ms, lease.id);
}

bool Leases::ended(LeaseId lease) {
  const auto running = until_ms_.extract(lease);
  if (!running.empty()) due_.erase({running.mapped(), lease});
  return !running.empty();
}

bool Leases::renew(const Lease& lease, std::uint64_t now_ms) {
  if (!ended(lease.id)) return false;
  opened(lease, now_ms);
  return true;
}

std::vector<LeaseId> Leases::take_expired(std::uint64_t now_ms) {
  std::vector<LeaseId> expired;
  while (!due_.empty() && due_.begin()->first <= now_ms) ended(expired.emplace_back(due_.begin()->second));
  return expired;
}

}  // namespace vow::locks
