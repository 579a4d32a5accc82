#include "coordinator/service/txn/outcome_waiters.h"

#include <algorithm>
#include <limits>
#include <string_view>
#include <utility>

namespace vow::services {
namespace {

constexpr std::uint64_t no_deadline = std::numeric_limits<std::uint64_t>::max();

std::string_view principal_of(const OutcomeCallback& done) {
  const RequestContext* const context = done.context();
  if (context == nullptr || !context->caller) return {};
  return context->caller->principal;
}

}  // namespace

void OutcomeWaiters::add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> deadline_ms,
                         OutcomeCallback done) {
  std::vector<Waiter>& list = waiters_[xid].waiters;
  const std::string_view principal = principal_of(done);
  const auto is_own = [&](const Waiter& other) { return principal_of(other.done) == principal; };

  Waiter waiter{until, deadline_ms.value_or(no_deadline), std::move(done)};
  if (std::cmp_less(std::ranges::count_if(list, is_own), max_per_transaction)) {
    list.push_back(std::move(waiter));
    ++size_;
    ++added_since_batch_;
    return;
  }

  // A client that repeats a request has given up on the earlier ones.
  const auto oldest = std::ranges::find_if(list, is_own);
  const OutcomeCallback replaced = std::move(oldest->done);
  list.erase(oldest);
  list.push_back(std::move(waiter));
  replaced(on_timeout_(xid));
}

bool OutcomeWaiters::is_satisfied(Until until, const txn::OutcomeEvent& event) {
  if (event.finished || until == Until::decided) return true;
  return until == Until::committed && event.response.verdict != txn::Verdict::committed;
}

template <class Predicate>
std::vector<OutcomeCallback> OutcomeWaiters::take(const txn::Xid& xid, Predicate predicate) {
  WaiterList* const found = waiters_.find(xid);
  if (found == nullptr) return {};

  // Move the matching waiters to the end of the list, and take their callbacks.
  std::vector<Waiter>& list = found->waiters;
  const auto first_match = std::stable_partition(list.begin(), list.end(), std::not_fn(predicate));
  std::vector<OutcomeCallback> taken;
  for (auto it = first_match; it != list.end(); ++it) taken.push_back(std::move(it->done));

  size_ -= taken.size();
  list.erase(first_match, list.end());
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

bool OutcomeWaiters::is_overdue(const Waiter& waiter) const {
  return waiter.expires_ms <= tick_ms_ || waiter.done.is_cancelled();
}

void OutcomeWaiters::tick(std::uint64_t now_ms) {
  tick_ms_ = now_ms;
  if (size_ == 0 || has_overdue()) return;

  waiters_.for_each([this](const txn::Xid& xid, const WaiterList& list) {
    if (std::ranges::any_of(list.waiters, std::bind_front(&OutcomeWaiters::is_overdue, this)))
      overdue_.push_back(xid);
  });
}

void OutcomeWaiters::end_overdue() {
  // Waits must be able to end faster than they begin, or abandoned ones would fill the call budget.
  const std::size_t max_cost = batch_size + std::exchange(added_since_batch_, 0);

  for (std::size_t cost = 0; cost < max_cost && has_overdue();) {
    const txn::Xid xid = overdue_.front();
    overdue_.pop_front();

    // The outcome may have arrived since the tick.
    const auto callbacks = take(xid, std::bind_front(&OutcomeWaiters::is_overdue, this));
    cost += std::max<std::size_t>(callbacks.size(), 1);
    if (callbacks.empty()) continue;

    const txn::Response response = on_timeout_(xid);
    for (const OutcomeCallback& done : callbacks) done(response);
  }
}

void OutcomeWaiters::shutdown(const Lookup& lookup) {
  const auto all = std::exchange(waiters_, {});
  size_ = 0;
  overdue_.clear();
  all.for_each([&](const txn::Xid& xid, const WaiterList& list) {
    const txn::Response response = lookup(xid);
    for (const Waiter& waiter : list.waiters) waiter.done(response);
  });
}

}  // namespace vow::services
