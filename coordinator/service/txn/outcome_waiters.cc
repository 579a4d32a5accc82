#include "coordinator/service/txn/outcome_waiters.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace vow::services {
namespace {

constexpr std::uint64_t no_deadline = std::numeric_limits<std::uint64_t>::max();

}  // namespace

void OutcomeWaiters::add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> deadline_ms,
                         OutcomeCallback done) {
  WaiterList& list = waiters_[xid];
  list.waiters.push_back({until, deadline_ms.value_or(no_deadline), std::move(done)});
  ++size_;
  if (deadline_ms) schedule(xid, list, *deadline_ms);
}

void OutcomeWaiters::schedule(const txn::Xid& xid, WaiterList& list, std::uint64_t expires_ms) {
  const std::uint64_t bucket = expires_ms / bucket_ms + 1;
  if (bucket >= list.next_bucket) return;
  list.next_bucket = bucket;
  buckets_[bucket].push_back(xid);
}

bool OutcomeWaiters::is_satisfied(Until until, const txn::OutcomeEvent& event) {
  if (event.finished || until == Until::decided) return true;
  return until == Until::committed && event.response.verdict != txn::Verdict::committed;
}

template <class Predicate>
std::vector<OutcomeCallback> OutcomeWaiters::take(const txn::Xid& xid, Predicate predicate) {
  WaiterList* const found = waiters_.find(xid);
  if (found == nullptr) return {};
  std::vector<Waiter>& list = found->waiters;
  const auto first_match =
      std::stable_partition(list.begin(), list.end(), [&](const Waiter& w) { return !predicate(w); });
  std::vector<OutcomeCallback> taken;
  for (auto it = first_match; it != list.end(); ++it) taken.push_back(std::move(it->done));
  size_ -= taken.size();
  list.erase(first_match, list.end());
  if (list.empty()) waiters_.erase(xid);
  return taken;
}

// Waiters are removed before their callbacks run, because a callback may add a new waiter.

void OutcomeWaiters::on_outcome(const txn::OutcomeEvent& event) {
  const auto callbacks =
      take(event.xid, [&](const Waiter& waiter) { return is_satisfied(waiter.until, event); });
  for (const OutcomeCallback& done : callbacks) done(event.response);
}

// Returns true if the transaction is due in this bucket, and schedules it again if some waiters have later
// deadlines.
bool OutcomeWaiters::is_due(const txn::Xid& xid, std::uint64_t bucket, std::uint64_t now_ms) {
  WaiterList* const list = waiters_.find(xid);
  if (list == nullptr || list->next_bucket != bucket) return false;
  list->next_bucket = no_bucket;
  std::uint64_t next_ms = no_deadline;
  for (const Waiter& waiter : list->waiters)
    if (waiter.expires_ms > now_ms) next_ms = std::min(next_ms, waiter.expires_ms);
  if (next_ms != no_deadline) schedule(xid, *list, next_ms);
  return true;
}

void OutcomeWaiters::tick(std::uint64_t now_ms, const Lookup& lookup) {
  while (!buckets_.empty() && buckets_.begin()->first * bucket_ms <= now_ms) {
    const auto bucket = buckets_.extract(buckets_.begin());
    for (const txn::Xid& xid : bucket.mapped()) {
      if (!is_due(xid, bucket.key(), now_ms)) continue;
      const auto callbacks = take(xid, [&](const Waiter& waiter) { return waiter.expires_ms <= now_ms; });
      if (callbacks.empty()) continue;
      const txn::Response response = lookup(xid);
      for (const OutcomeCallback& done : callbacks) done(response);
    }
  }
}

void OutcomeWaiters::shutdown(const Lookup& lookup) {
  const auto all = std::exchange(waiters_, {});
  buckets_.clear();
  size_ = 0;
  all.for_each([&](const txn::Xid& xid, const WaiterList& list) {
    const txn::Response response = lookup(xid);
    for (const Waiter& waiter : list.waiters) waiter.done(response);
  });
}

}  // namespace vow::services
