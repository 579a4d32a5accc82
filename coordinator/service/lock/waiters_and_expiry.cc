#include <algorithm>
#include <utility>

#include "coordinator/service/lock/lock_service.h"

namespace vow::services {

wire::LockRequestInfo to_info(const locks::Entry& entry, const locks::LockTable& table) {
  wire::LockRequestInfo info;
  if (const locks::Lease* const lease = table.find(entry.request.lease_id)) info.process = lease->process;
  info.owner = entry.owner;
  info.note = entry.note;
  info.shared = entry.shared;
  info.token = number(entry.token);
  info.request_time_ms = number(entry.timestamp_ms);
  if (entry.xid) info.xid = to_string(*entry.xid);
  info.revoked = entry.revocation_reason;
  return info;
}

LockService::LockService(LeaderContext& leader, TxnService& transactions)
    : leader_(leader), transactions_(transactions), leases_(table(), leader.monotonic_ms()) {
  transactions_.on_finished([this](const txn::Xid& xid) { on_transaction_finished(xid); });

  for (std::size_t slot = 0; slot < table().leases().slots(); ++slot) {
    if (const locks::Lease* lease = table().leases().at(slot)) update_charges(lease->lease_id);
  }

  // The locks of a transaction outlive their lease.
  for (std::size_t slot = 0; slot < table().entries().slots(); ++slot) {
    const locks::Entry* const entry = table().entries().at(slot);
    if (entry != nullptr && entry->xid && !charges_.contains(entry->request.lease_id))
      update_charges(entry->request.lease_id);
  }
}

void LockService::update_charges(locks::LeaseId id) {
  const locks::Lease* const lease = table().find(id);
  const std::size_t requests = table().request_count(id);
  if (lease == nullptr && requests == 0) {
    charges_.erase(id);
    return;
  }

  Ledger& ledger = leader_.ledger;
  LeaseCharges& charges = charges_[id];
  if (charges.account == nullptr) {
    charges.owner = lease != nullptr ? ledger.account(lease->principal) : nullptr;
    charges.account = ledger.subaccount(charges.owner);
  }

  charges.lease = ledger.charge(Limit::leases, charges.account.get(), lease != nullptr ? 1 : 0);
  charges.requests = ledger.charge(Limit::lock_requests, charges.account.get(), requests);
}

wire::AcquireLockResponse LockService::make_response(const locks::Request& request) const {
  wire::AcquireLockResponse response;
  const locks::Entry* const entry = table().find(request);
  if (entry == nullptr || !entry->revocation_reason.empty()) {
    response.state = wire::LockState::ended;
  } else if (entry->is_held()) {
    response.state = wire::LockState::held;
    response.__set_token(number(entry->token));
  } else {
    response.state = wire::LockState::waiting;
    response.__set_holder(to_info(*table().first_holder(entry->name), table()));
  }
  return response;
}

void LockService::await(const locks::Request& request, std::uint32_t wait_ms,
                        Callback<wire::AcquireLockResponse> done) {
  const locks::Entry* const entry = table().find(request);
  if (entry == nullptr || entry->is_held() || wait_ms == 0) return done(make_response(request));

  // A request has at most one waiting call, so complete an earlier one.
  notify_waiter(request);
  waiters_.emplace(request, Waiter{leader_.monotonic_ms() + wait_ms, std::move(done)});
}

void LockService::notify_waiter(locks::Request request) {
  const auto waiter = waiters_.extract(request);
  if (waiter.empty()) return;
  waiter.mapped().done(make_response(request));
}

void LockService::on_applied(const locks::Record& record, const locks::Effect& effect) {
  if (effect.kind == locks::Effect::Kind::deadlock) {
    ++counters_.deadlocks;
    const auto& acquire = std::get<locks::AcquireLock>(record);
    const locks::Lease& lease = *table().find(acquire.request.lease_id);
    deadlocks_.add(leader_.monotonic_ms(), lease.process, effect.cycle.back(), acquire.name);
  }
  if (effect.kind != locks::Effect::Kind::applied) return;

  // Update the expiry and the charges of the record's lease.
  if (!effect.opened.is_zero()) {
    leases_.add(*table().find(effect.opened), leader_.monotonic_ms());
    update_charges(effect.opened);
  }
  if (const auto* const acquire = std::get_if<locks::AcquireLock>(&record))
    update_charges(acquire->request.lease_id);
  if (const auto* const end = std::get_if<locks::EndLease>(&record)) {
    leases_.remove(end->lease_id);
    update_charges(end->lease_id);
  }

  // Each changed request was removed, granted or revoked.
  for (const locks::Request& request : effect.changed) {
    const locks::Entry* const entry = table().find(request);
    if (entry == nullptr) {
      revoked_at_ms_.erase(request);
      releasing_.erase(request);
      update_charges(request.lease_id);
    } else if (entry->revocation_reason.empty()) {
      ++counters_.granted;
    }
    notify_waiter(request);
  }
}

void LockService::release(const locks::Request& request) {
  const bool is_new = releasing_.insert(request).second;
  if (is_new) leader_.propose(machine::Command(locks::ReleaseLock{.request = request, .by_leader = true}));
}

void LockService::on_transaction_finished(const txn::Xid& xid) {
  for (const locks::Request& id : table().transaction_requests(xid)) release(id);
}

void LockService::check_entry(const locks::Entry& entry) {
  if (entry.xid) {
    // Polling is needed because no event is raised for a transaction that finished under an earlier leader,
    // or that expired without a vote.
    const txn::Response response = transactions_.peek_outcome(*entry.xid);
    const bool is_final =
        response.verdict == txn::Verdict::committed || response.verdict == txn::Verdict::rolled_back ||
        response.verdict == txn::Verdict::nothing_to_commit || response.verdict == txn::Verdict::forgotten;
    if (is_final && (response.unfinished == 0 || VOW_INJECTED_BUG(lock_released_at_decision)))
      release(entry.request);

    // The lease has ended, so do not make other requests wait for the transaction's deadline.
    if (response.verdict == txn::Verdict::open && table().find(entry.request.lease_id) == nullptr) {
      transactions_.rollback({.xid = *entry.xid, .reason = "the lease of its lock expired or was closed"},
                             [](const txn::Response&) {});
    }
  } else if (!entry.revocation_reason.empty()) {
    // After one TTL, either a renewal has notified the holder of the revocation, or the lease has expired.
    const std::uint64_t since_ms =
        revoked_at_ms_.try_emplace(entry.request, leader_.monotonic_ms()).first->second;
    const locks::Lease* const lease = table().find(entry.request.lease_id);
    const bool is_due =
        lease == nullptr || leader_.monotonic_ms() >= since_ms + locks::with_margin(lease->ttl_ms);
    if (is_due || VOW_INJECTED_BUG(lock_revoked_immediately)) release(entry.request);
  }
}

void LockService::tick() {
  for (const locks::LeaseId id : leases_.take_expired(leader_.monotonic_ms())) {
    if (table().request_count(id) > 0) ++counters_.expired;
    leader_.propose(machine::Command(locks::EndLease{id, leader_.term}));
  }

  // Respond to the calls that have timed out or were cancelled. Their requests stay in the queue.
  std::vector<locks::Request> due;
  for (const auto& [request, waiter] : waiters_) {
    if (waiter.deadline_ms <= leader_.monotonic_ms() || waiter.done.is_cancelled()) due.push_back(request);
    if (due.size() == max_waits_ended_per_tick) break;
  }
  for (const locks::Request& request : due) notify_waiter(request);

  // Scan a part of the table for requests that the leader must release.
  constexpr std::size_t slots_per_tick = 4'096;
  const locks::LockTable::Entries& entries = table().entries();
  if (next_slot_ >= entries.slots()) next_slot_ = 0;
  const std::size_t end = std::min(entries.slots(), next_slot_ + slots_per_tick);
  for (; next_slot_ < end; ++next_slot_) {
    if (const locks::Entry* const entry = entries.at(next_slot_)) check_entry(*entry);
  }
}

void LockService::shutdown() {
  for (const auto& [request, waiter] : std::exchange(waiters_, {})) {
    waiter.done(reject(Code::not_ready,
                       "leadership was lost; retry the request, which keeps its position in the queue"));
  }
}

}  // namespace vow::services
