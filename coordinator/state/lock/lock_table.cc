#include "coordinator/state/lock/lock_table.h"

#include <algorithm>

#include "coordinator/common/base/bug_injection.h"

namespace vow::locks {
namespace {

using Kind = Effect::Kind;

// Returns whether a request can share the lock with its predecessor in the queue.
bool joins(const Acquire& request, const Entry& before) {
  return request.shared && before.is_held() &&
         (before.shared || VOW_INJECTED_BUG(lock_shared_with_exclusive));
}

}  // namespace

const Entry* Locks::find(const Request& request) const {
  const auto of_lease = by_request_.find(request.lease);
  if (of_lease == by_request_.end()) return nullptr;
  const auto at = of_lease->second.find(request.number);
  return at == of_lease->second.end() ? nullptr : entries_.at(at->second);
}

const Lease* Locks::find(LeaseId lease) const {
  const auto at = by_lease_.find(lease);
  return at == by_lease_.end() ? nullptr : leases_.at(at->second);
}

const Entry* Locks::holder_of(std::string_view name) const {
  const auto at = queues_.find(name);
  return at == queues_.end() ? nullptr : entries_.at(at->second.begin()->second);
}

std::vector<Request> Locks::requests_of(const txn::Xid& transaction) const {
  std::vector<Request> all;
  for (auto at = by_transaction_.lower_bound({transaction, {}});
       at != by_transaction_.end() && at->first == transaction; ++at)
    all.push_back(at->second);
  return all;
}

std::vector<std::uint64_t> Locks::revoked_of(LeaseId lease) const {
  std::vector<std::uint64_t> all;
  for (auto at = revoked_.lower_bound({lease, 0}); at != revoked_.end() && at->lease == lease; ++at)
    all.push_back(at->number);
  return all;
}

std::size_t Locks::count_of(LeaseId lease) const {
  const auto at = by_request_.find(lease);
  return at == by_request_.end() ? 0 : at->second.size();
}

Effect Locks::apply(const Record& record, Term term) {
  const auto* const end = std::get_if<EndLease>(&record);
  if (end != nullptr && !end->expired_in.is_zero() && end->expired_in != term) return {};
  return std::visit([this](const auto& each) { return take(each); }, record);
}

// The counter increases regardless of clocks. It is also at least the time in microseconds since the epoch,
// so that a newly bootstrapped cluster issues higher tokens than those that databases saw from the old one.
std::uint64_t Locks::draw(std::uint64_t stamp_ms) {
  return counter_ = std::max(counter_ + 1, stamp_ms * 1'000);
}

Effect Locks::take(const OpenLease& open) {
  const LeaseId id(draw(open.stamp_ms));
  add(Lease{id, open.ttl_ms, open.process});
  return {.kind = Kind::done, .opened = id};
}

Effect Locks::take(const EndLease& end) {
  const auto lease = by_lease_.extract(end.lease);
  if (lease.empty()) return {};
  leases_.erase(lease.mapped());
  Effect effect{.kind = Kind::done};
  const auto requests = by_request_.find(end.lease);
  if (requests == by_request_.end() || VOW_INJECTED_BUG(lock_outlives_lease)) return effect;
  std::vector<Request> ending;
  for (const auto& [number, slot] : requests->second) {
    if (!entries_.at(slot)->is_held_by_transaction() || VOW_INJECTED_BUG(lock_of_transaction_ends_with_lease))
      ending.push_back({end.lease, number});
  }
  for (const Request& each : ending) remove(each, effect);
  return effect;
}

Effect Locks::take(const Acquire& acquire) {
  const auto lease = by_lease_.find(acquire.request.lease);
  if (lease == by_lease_.end()) return {.kind = Kind::no_lease};
  const bool is_new = leases_.edit(lease->second).used.use(acquire.request.number);
  if (!is_new && !(VOW_INJECTED_BUG(lock_granted_after_release) && find(acquire.request) == nullptr))
    return {};
  const auto others = queues_.find(acquire.name);
  if (others != queues_.end() && !joins(acquire, *entries_.at(others->second.rbegin()->second))) {
    if (!acquire.queues) return {.kind = Kind::busy};
    if (auto cycle = cycle_of(acquire); !cycle.empty())
      return {.kind = Kind::deadlock, .cycle = std::move(cycle)};
  }
  add(Entry{acquire, draw(acquire.stamp_ms)});
  Effect effect{.kind = Kind::done};
  const Queue& queue = queues_.find(acquire.name)->second;
  grant(queue, std::prev(queue.end()), effect);
  return effect;
}

Effect Locks::take(const Release& release) {
  if (const auto lease = by_lease_.find(release.request.lease); lease != by_lease_.end())
    leases_.edit(lease->second).used.use(release.request.number);
  const Entry* const entry = find(release.request);
  if (entry == nullptr || (entry->is_held_by_transaction() && !release.by_leader)) return {};
  Effect effect{.kind = Kind::done};
  remove(release.request, effect);
  return effect;
}

Effect Locks::take(const Revoke& revoke) {
  const auto queue = queues_.find(revoke.name);
  if (queue == queues_.end()) return {};
  Effect effect;
  for (const auto& [place, slot] : queue->second) {
    const Entry& each = *entries_.at(slot);
    if (each.token != revoke.token) break;
    if (each.transaction) continue;
    effect.kind = Kind::done;
    effect.changed.push_back(each.request);
    if (revoked_.insert(each.request).second) entries_.edit(slot).revoked = revoke.reason;
  }
  return effect;
}

void Locks::grant(const Queue& queue, Queue::const_iterator from, Effect& effect) {
  for (auto at = from; at != queue.end(); ++at) {
    const Entry* before = at == queue.begin() ? nullptr : entries_.at(std::prev(at)->second);
    if (before != nullptr && VOW_INJECTED_BUG(lock_shared_past_queue))
      before = entries_.at(queue.begin()->second);
    const Entry& next = *entries_.at(at->second);
    if (next.is_held() || (before != nullptr && !joins(next, *before))) return;
    effect.changed.push_back(next.request);
    waiting_with_locks_.erase({next.request.lease, next.request});
    // Locks are granted in order of position, so the position serves as the token.
    const std::uint64_t own =
        VOW_INJECTED_BUG(lock_token_is_of_lease) ? next.request.lease.value() : next.place;
    const std::uint64_t token = before == nullptr ? own : before->token;
    entries_.edit(at->second).token = token;
    ++held_;
  }
}

bool Locks::add(Lease lease) {
  const auto [at, is_new] = by_lease_.try_emplace(lease.id);
  if (is_new) at->second = leases_.insert(std::move(lease));
  return is_new;
}

bool Locks::add(Entry entry) {
  const Request request = entry.request;
  const auto [at, is_new] = by_request_[request.lease].try_emplace(request.number);
  if (!is_new) return false;
  if (entry.transaction) by_transaction_.emplace(*entry.transaction, request);
  if (!entry.is_held() && !entry.holding.empty()) waiting_with_locks_.emplace(request.lease, request);
  if (!entry.revoked.empty()) revoked_.insert(request);
  if (entry.is_held()) ++held_;
  Entries::Slot& in_queue = queues_[entry.name][entry.place];
  in_queue = at->second = entries_.insert(std::move(entry));
  return true;
}

void Locks::remove(Request request, Effect& effect) {
  const auto of_lease = by_request_.find(request.lease);
  const Entries::Slot slot = of_lease->second.extract(request.number).mapped();
  if (of_lease->second.empty()) by_request_.erase(of_lease);
  const Entry& entry = *entries_.at(slot);
  if (entry.transaction) by_transaction_.erase({*entry.transaction, request});
  waiting_with_locks_.erase({request.lease, request});
  revoked_.erase(request);
  if (entry.is_held()) --held_;
  const auto queue = queues_.find(entry.name);
  const auto behind = queue->second.erase(queue->second.find(entry.place));
  entries_.erase(slot);
  effect.changed.push_back(request);
  grant(queue->second, behind, effect);
  if (queue->second.empty()) queues_.erase(queue);
}

}  // namespace vow::locks
