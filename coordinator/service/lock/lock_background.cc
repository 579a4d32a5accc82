#include <algorithm>

#include "coordinator/service/lock/lock_service.h"

namespace vow::services {

wire::LockRequestShown shown(const locks::Entry& entry, const locks::Locks& among) {
  wire::LockRequestShown one;
  if (const locks::Lease* const lease = among.find(entry.request.lease)) one.process = lease->process;
  one.owner = entry.owner;
  one.note = entry.note;
  one.shared = entry.shared;
  one.token = number(entry.token);
  one.asked_ms = number(entry.stamp_ms);
  if (entry.transaction) one.xid = to_string(*entry.transaction);
  one.revoked = entry.revoked;
  return one;
}

LockService::LockService(const LockOptions& options, LeaderContext& leader, TxnService& transactions)
    : options_(options), leader_(leader), transactions_(transactions), leases_(all(), leader.monotonic_ms()) {
  transactions_.on_finished([this](const txn::Xid& xid) { finished(xid); });
}

wire::LockAnswer LockService::answer_to(const locks::Request& request) const {
  wire::LockAnswer answer;
  const locks::Entry* const entry = all().find(request);
  if (entry == nullptr || !entry->revoked.empty()) {
    answer.state = wire::LockState::ended;
  } else if (entry->is_held()) {
    answer.state = wire::LockState::held;
    answer.__set_token(number(entry->token));
  } else {
    answer.state = wire::LockState::waiting;
    answer.__set_holder(shown(*all().holder_of(entry->name), all()));
  }
  return answer;
}

void LockService::await(const locks::Request& request, std::uint32_t wait_ms, Done<wire::LockAnswer> done) {
  const locks::Entry* const entry = all().find(request);
  if (entry == nullptr || entry->is_held() || wait_ms == 0) return done(answer_to(request));
  tell(request);
  const std::uint64_t until_ms = leader_.monotonic_ms() + wait_ms;
  waiters_.emplace(request, Waiter{until_ms, std::move(done)});
  due_.emplace(until_ms, request);
}

void LockService::tell(locks::Request request) {
  const auto waiter = waiters_.extract(request);
  if (waiter.empty()) return;
  due_.erase({waiter.mapped().until_ms, request});
  waiter.mapped().done(answer_to(request));
}

void LockService::applied(const locks::Record& record, const locks::Effect& effect) {
  if (effect.kind == locks::Effect::Kind::deadlock) {
    ++counters_.deadlocks;
    const auto& refused = std::get<locks::Acquire>(record);
    deadlocks_.add(leader_.monotonic_ms(), all().find(refused.request.lease)->process, effect.cycle.back(),
                   refused.name);
  }
  if (effect.kind != locks::Effect::Kind::done) return;
  if (!effect.opened.is_zero()) leases_.opened(*all().find(effect.opened), leader_.monotonic_ms());
  if (const auto* const end = std::get_if<locks::EndLease>(&record)) leases_.ended(end->lease);
  for (const locks::Request& each : effect.changed) {
    if (const locks::Entry* const entry = all().find(each); entry == nullptr) {
      revoked_at_ms_.erase(each);
      releasing_.erase(each);
    } else if (entry->revoked.empty()) {
      ++counters_.granted;
    }
    tell(each);
  }
}

void LockService::release(const locks::Request& request) {
  if (releasing_.insert(request).second)
    leader_.propose(machine::Command(locks::Release{.request = request, .by_leader = true}));
}

void LockService::finished(const txn::Xid& xid) {
  for (const locks::Request& each : all().requests_of(xid)) release(each);
}

void LockService::look_at(const locks::Entry& entry) {
  if (entry.transaction) {
    // Polling is needed because no event is raised for a transaction that finished under an earlier leader,
    // or that expired without a vote.
    const txn::Answer answer = transactions_.look(*entry.transaction);
    const bool has_ended =
        answer.verdict == txn::Verdict::committed || answer.verdict == txn::Verdict::rolled_back ||
        answer.verdict == txn::Verdict::nothing_to_commit || answer.verdict == txn::Verdict::forgotten;
    if (has_ended && (answer.unfinished == 0 || VOW_INJECTED_BUG(lock_released_at_decision)))
      release(entry.request);
    // The lease has ended, so do not make other requests wait for the transaction's deadline.
    if (answer.verdict == txn::Verdict::open && all().find(entry.request.lease) == nullptr)
      transactions_.rollback(
          {.xid = *entry.transaction, .why = "the lease of its lock expired or was closed"},
          [](const txn::Answer&) {});
  } else if (!entry.revoked.empty()) {
    // After one TTL, either a renewal has notified the holder of the revocation, or the lease has expired.
    const std::uint64_t since_ms =
        revoked_at_ms_.try_emplace(entry.request, leader_.monotonic_ms()).first->second;
    const locks::Lease* const lease = all().find(entry.request.lease);
    if (lease == nullptr || leader_.monotonic_ms() >= since_ms + locks::with_margin(lease->ttl_ms) ||
        VOW_INJECTED_BUG(lock_revoked_at_once))
      release(entry.request);
  }
}

void LockService::tick() {
  for (const locks::LeaseId each : leases_.take_expired(leader_.monotonic_ms())) {
    if (all().count_of(each) > 0) ++counters_.expired;
    leader_.propose(machine::Command(locks::EndLease{each, leader_.term}));
  }
  while (!due_.empty() && due_.begin()->first <= leader_.monotonic_ms()) tell(due_.begin()->second);

  constexpr std::size_t slots_at_once = 4'096;
  const locks::Locks::Entries& entries = all().entries();
  if (next_slot_ >= entries.slots()) next_slot_ = 0;
  for (const std::size_t end = std::min(entries.slots(), next_slot_ + slots_at_once); next_slot_ < end;
       ++next_slot_) {
    if (const locks::Entry* const entry = entries.at(next_slot_)) look_at(*entry);
  }
}

void LockService::end() {
  due_.clear();
  for (const auto& [request, waiter] : std::exchange(waiters_, {}))
    waiter.done(reject(Code::not_ready,
                       "leadership was lost; retry the request, which keeps its position in the queue"));
}

}  // namespace vow::services
