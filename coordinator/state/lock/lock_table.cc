#include "coordinator/state/lock/lock_table.h"

#include <algorithm>

#include "common/base/bug_injection.h"

namespace vow::locks {
namespace {

using Kind = Effect::Kind;

// Returns whether a request can share the lock with its predecessor in the queue.
bool can_share(const AcquireLock& request, const Entry& previous) {
  return request.shared && previous.is_held() &&
         (previous.shared || VOW_INJECTED_BUG(lock_shared_with_exclusive));
}

}  // namespace

const Entry* LockTable::find(const Request& request) const {
  const auto lease_requests = by_request_.find(request.lease_id);
  if (lease_requests == by_request_.end()) return nullptr;
  const auto it = lease_requests->second.find(request.request_id);
  return it == lease_requests->second.end() ? nullptr : entries_.at(it->second);
}

const Lease* LockTable::find(LeaseId lease) const {
  const auto it = by_lease_.find(lease);
  return it == by_lease_.end() ? nullptr : leases_.at(it->second);
}

const Entry* LockTable::first_holder(std::string_view name) const {
  const auto it = queues_.find(name);
  return it == queues_.end() ? nullptr : entries_.at(it->second.begin()->second);
}

std::vector<Request> LockTable::transaction_requests(const txn::Xid& transaction) const {
  std::vector<Request> result;
  for (auto it = by_transaction_.lower_bound({transaction, {}});
       it != by_transaction_.end() && it->first == transaction; ++it)
    result.push_back(it->second);
  return result;
}

bool LockTable::has_transaction_requests(const txn::Xid& transaction) const {
  const auto first = by_transaction_.lower_bound({transaction, {}});
  return first != by_transaction_.end() && first->first == transaction;
}

std::vector<std::uint64_t> LockTable::revoked_request_ids(LeaseId lease) const {
  std::vector<std::uint64_t> result;
  for (auto it = revoked_.lower_bound({lease, 0}); it != revoked_.end() && it->lease_id == lease; ++it)
    result.push_back(it->request_id);
  return result;
}

std::size_t LockTable::request_count(LeaseId lease) const {
  const auto it = by_request_.find(lease);
  return it == by_request_.end() ? 0 : it->second.size();
}

Effect LockTable::apply(const Record& record, Term term) {
  // Ignore an expiry that is applied in another term than that of the leader that observed it. A later leader
  // may have renewed the lease, and its holder would lose locks that it still relies on.
  const auto* const end = std::get_if<EndLease>(&record);
  if (end != nullptr && !end->expired_term.is_zero() && end->expired_term != term) return {};
  return std::visit([this](const auto& entry) { return execute(entry); }, record);
}

// The counter increases regardless of clocks. It is also at least the time in microseconds since the epoch,
// so that a newly bootstrapped cluster issues higher tokens than those that databases saw from the old one.
std::uint64_t LockTable::next_counter(std::uint64_t timestamp_ms) {
  counter_ = std::max(counter_ + 1, timestamp_ms * 1'000);
  return counter_;
}

Effect LockTable::execute(const OpenLease& open) {
  const LeaseId id(next_counter(open.timestamp_ms));
  add(Lease{id, open.ttl_ms, open.process, {}, open.principal});
  return {.kind = Kind::applied, .opened = id};
}

Effect LockTable::execute(const EndLease& end) {
  const auto lease = by_lease_.extract(end.lease_id);
  if (lease.empty()) return {};
  leases_.erase(lease.mapped());

  Effect effect{.kind = Kind::applied};
  const auto requests = by_request_.find(end.lease_id);
  if (requests == by_request_.end() || VOW_INJECTED_BUG(lock_outlives_lease)) return effect;

  // Locks that a transaction holds outlive the lease. Collect the rest first, because remove() changes the
  // index.
  std::vector<Request> to_remove;
  for (const auto& [request_id, slot] : requests->second) {
    if (!entries_.at(slot)->is_held_by_transaction() || VOW_INJECTED_BUG(transaction_lock_expires_with_lease))
      to_remove.push_back({end.lease_id, request_id});
  }
  for (const Request& request : to_remove) remove(request, effect);
  return effect;
}

Effect LockTable::execute(const AcquireLock& acquire) {
  const auto lease = by_lease_.find(acquire.request.lease_id);
  if (lease == by_lease_.end()) return {.kind = Kind::no_lease};

  // Ignore a request whose id an earlier Acquire or Release has used. A delayed Acquire could otherwise take
  // a lock that its client has already released.
  const bool is_new = leases_.edit(lease->second).used_request_ids.insert(acquire.request.request_id);
  if (!is_new && !(VOW_INJECTED_BUG(lock_granted_after_release) && find(acquire.request) == nullptr))
    return {};

  // A request that conflicts with the end of the queue has to wait.
  const auto existing = queues_.find(acquire.name);
  if (existing != queues_.end()) {
    const Entry& last = *entries_.at(existing->second.rbegin()->second);
    if (!can_share(acquire, last)) {
      if (!acquire.wait) return {.kind = Kind::busy};
      std::vector<std::string> cycle = find_cycle(acquire);
      if (!cycle.empty()) return {.kind = Kind::deadlock, .cycle = std::move(cycle)};
    }
  }

  const std::uint64_t position = next_counter(acquire.timestamp_ms);
  if (!add(Entry{acquire, position})) return {};

  Effect effect{.kind = Kind::applied};
  const Queue& queue = queues_.find(acquire.name)->second;
  grant(queue, std::prev(queue.end()), effect);
  return effect;
}

Effect LockTable::execute(const ReleaseLock& release) {
  // Use up the request id, so that an Acquire that arrives after its release has no effect.
  const auto lease = by_lease_.find(release.request.lease_id);
  if (lease != by_lease_.end())
    leases_.edit(lease->second).used_request_ids.insert(release.request.request_id);

  const Entry* const entry = find(release.request);
  if (entry == nullptr || (entry->is_held_by_transaction() && !release.by_leader)) return {};

  Effect effect{.kind = Kind::applied};
  remove(release.request, effect);
  return effect;
}

Effect LockTable::execute(const RevokeLock& revoke) {
  const auto queue = queues_.find(revoke.name);
  if (queue == queues_.end()) return {};

  // The holders are at the front of the queue and have one token. They are only marked, and keep the lock.
  Effect effect;
  for (const auto& [position, slot] : queue->second) {
    const Entry& entry = *entries_.at(slot);
    if (entry.token != revoke.token) break;
    if (entry.xid) continue;
    effect.kind = Kind::applied;
    effect.changed.push_back(entry.request);
    const bool is_new = revoked_.insert(entry.request).second;
    if (is_new) entries_.edit(slot).revocation_reason = revoke.reason;
  }
  return effect;
}

void LockTable::grant(const Queue& queue, Queue::const_iterator from, Effect& effect) {
  for (auto it = from; it != queue.end(); ++it) {
    const Entry* previous = it == queue.begin() ? nullptr : entries_.at(std::prev(it)->second);
    if (previous != nullptr && VOW_INJECTED_BUG(shared_lock_skips_queue))
      previous = entries_.at(queue.begin()->second);
    const Entry& next = *entries_.at(it->second);
    if (next.is_held() || (previous != nullptr && !can_share(next, *previous))) return;

    effect.changed.push_back(next.request);
    waiting_with_locks_.erase({next.request.lease_id, next.request});

    // Locks are granted in order of position, so the position serves as the token.
    const std::uint64_t new_token =
        VOW_INJECTED_BUG(lock_token_is_lease_id) ? next.request.lease_id.value() : next.position;
    const std::uint64_t token = previous == nullptr ? new_token : previous->token;
    entries_.edit(it->second).token = token;
    ++held_count_;
  }
}

bool LockTable::add(Lease lease) {
  const auto [it, is_new] = by_lease_.try_emplace(lease.lease_id);
  if (is_new) it->second = leases_.insert(std::move(lease));
  return is_new;
}

bool LockTable::add(Entry entry) {
  const auto queue = queues_.find(entry.name);
  if (queue != queues_.end() && queue->second.contains(entry.position)) return false;
  const Request request = entry.request;
  const auto [it, is_new] = by_request_[request.lease_id].try_emplace(request.request_id);
  if (!is_new) return false;

  if (entry.xid) by_transaction_.emplace(*entry.xid, request);
  if (!entry.is_held() && !entry.held_request_ids.empty())
    waiting_with_locks_.emplace(request.lease_id, request);
  if (!entry.revocation_reason.empty()) revoked_.insert(request);
  if (entry.is_held()) ++held_count_;

  // The queue is looked up first, because the insertion moves the entry's name.
  Entries::Slot& queue_slot = queues_[entry.name][entry.position];
  queue_slot = entries_.insert(std::move(entry));
  it->second = queue_slot;
  return true;
}

void LockTable::remove(Request request, Effect& effect) {
  const auto lease_requests = by_request_.find(request.lease_id);
  const Entries::Slot slot = lease_requests->second.extract(request.request_id).mapped();
  if (lease_requests->second.empty()) by_request_.erase(lease_requests);

  const Entry& entry = *entries_.at(slot);
  if (entry.xid) by_transaction_.erase({*entry.xid, request});
  waiting_with_locks_.erase({request.lease_id, request});
  revoked_.erase(request);
  if (entry.is_held()) --held_count_;

  const auto queue = queues_.find(entry.name);
  const auto successor = queue->second.erase(queue->second.find(entry.position));
  entries_.erase(slot);
  effect.changed.push_back(request);

  // The requests behind the removed one may no longer have a conflict ahead of them.
  grant(queue->second, successor, effect);
  if (queue->second.empty()) queues_.erase(queue);
}

}  // namespace vow::locks
