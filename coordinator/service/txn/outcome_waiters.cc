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
  waiters_[xid].waiters.push_back({until, deadline_ms.value_or(no_deadline), std::move(done)});
  ++size_;
}

bool OutcomeWaiters::is_satisfied(Until until, const txn::OutcomeEvent& event) {
  if (event.finished || until == Until::decided) return true;
  return until == Until::committed && event.response.verdict != txn::Verdict::committed;
}

template <class Predicate>
std::vector<OutcomeCallback> OutcomeWaiters::take(const txn::Xid& xid, Predicate predicate) {
  WaiterList* const found = waiters_.find(xid);
  if (found == nullptr) return {};

  // One transaction can have as many waiters as fit in the call budget, so move each of them only once.
  std::vector<Waiter>& list = found->waiters;
  std::vector<OutcomeCallback> taken;
  taken.reserve(static_cast<std::size_t>(std::ranges::count_if(list, predicate)));
  auto kept_end = list.begin();
  for (auto it = list.begin(); it != list.end(); ++it) {
    if (predicate(*it)) {
      taken.push_back(std::move(it->done));
      continue;
    }
    if (kept_end != it) *kept_end = std::move(*it);
    ++kept_end;
  }

  size_ -= taken.size();
  list.erase(kept_end, list.end());
  if (list.capacity() > 2 * list.size() + 4) list.shrink_to_fit();
  if (list.empty()) waiters_.erase(xid);
  return taken;
}

// Waiters are removed before their callbacks run, because a callback may add a new waiter.

void OutcomeWaiters::on_outcome(const txn::OutcomeEvent& event) {
  const auto callbacks =
      take(event.xid, [&](const Waiter& waiter) { return is_satisfied(waiter.until, event); });
  for (const OutcomeCallback& done : callbacks) done(event.response);
}

void OutcomeWaiters::tick(std::uint64_t now_ms, const Lookup& lookup) {
  if (size_ == 0) return;

  const auto is_over = [&](const Waiter& waiter) {
    return waiter.expires_ms <= now_ms || waiter.done.is_cancelled();
  };
  std::vector<txn::Xid> due;
  waiters_.for_each([&](const txn::Xid& xid, const WaiterList& list) {
    if (due.size() < max_waits_ended_per_tick && std::ranges::any_of(list.waiters, is_over))
      due.push_back(xid);
  });

  for (const txn::Xid& xid : due) {
    const txn::Response response = lookup(xid);
    for (const OutcomeCallback& done : take(xid, is_over)) done(response);
  }
}

void OutcomeWaiters::shutdown(const Lookup& lookup) {
  const auto all = std::exchange(waiters_, {});
  size_ = 0;
  all.for_each([&](const txn::Xid& xid, const WaiterList& list) {
    const txn::Response response = lookup(xid);
    for (const Waiter& waiter : list.waiters) waiter.done(response);
  });
}

}  // namespace vow::services
