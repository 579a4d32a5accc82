#include "coordinator/service/quota/ledger.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/fair_share.h"
#include "common/base/limits.h"
#include "common/base/strings.h"

namespace vow::services {
namespace {

// Returns the name of the account for messages, or an empty string.
std::string client_name(const Account* account) {
  if (account == nullptr) return {};
  return account->is_principal ? account->name : vow::quoted(account->name);
}

// Returns the memory of the leases and lock requests that are applied or proposed.
std::size_t charged_lock_bytes(const Account& account) {
  return account.charged[Limit::leases] * locks::LockTable::lease_bytes +
         account.charged[Limit::lock_requests] * locks::LockTable::request_bytes;
}

Limit limit_of(txn::Reason reason) {
  switch (reason) {
    case txn::Reason::too_many_open:
      return Limit::open;
    case txn::Reason::too_many_undelivered:
      return Limit::undelivered;
    case txn::Reason::too_many_tombstones:
      return Limit::tombstones;
    case txn::Reason::too_many_resources:
      return Limit::decided_names;
    case txn::Reason::too_many_sagas:
      return Limit::sagas;
    case txn::Reason::backlog_full:
      return Limit::backlog;
    default:
      return Limit::state;
  }
}

}  // namespace

Ledger::Ledger(const Amounts& max, CallBudget& overloads)
    : state_quota_bytes_(max[Limit::state]),
      max_(max),
      overloads_(overloads),
      saga_quota_(max[Limit::sagas]) {
  // The last tenth of the state quota is for admitted work.
  max_[Limit::state] = state_quota_bytes_ - state_quota_bytes_ / 10;

  // Clients without credentials may have many hosts, and so many accounts. A quarter therefore stays reserved
  // for native transactions.
  max_[Limit::registered] = max_[Limit::state] / 4 * 3;
  max_[Limit::labels] = state_quota_bytes_ / 16;
  max_[Limit::pending_sagas] = max[Limit::sagas] / 4;

  max_[Limit::session_numbers] = txn::Xid::max_native_session;
  max_[Limit::saga_work] = sagas::WorkPacer::max_debt;
  max_[Limit::proposals] = limits::max_unpersisted_bytes;  // beyond which the log rejects all records
  max_[Limit::lock_waits] = 20'000;
  max_[Limit::scan_reports] = 4'096;
  max_[Limit::holds] = 64;
}

std::shared_ptr<Account> Ledger::subaccount(Account* parent) {
  auto account = std::make_shared<Account>();
  account->parent = parent != nullptr ? parent->shared_from_this() : total_;
  return account;
}

Account& Ledger::find_or_add(const std::string& name, Account* parent) {
  std::shared_ptr<Account>& account = accounts_[name];
  if (account == nullptr) {
    account = subaccount(parent);
    account->name = name;
  }
  return *account;
}

Account* Ledger::account(const std::string& principal) {
  if (principal.empty()) return nullptr;

  Account& found = find_or_add(principal, nullptr);
  found.is_principal = true;
  return &found;
}

Account& Ledger::registered_account(const std::string& name) {
  const std::string host = registered::host_account_of(name);
  return find_or_add(name, host.empty() ? nullptr : &find_or_add(host, nullptr));
}

Account* Ledger::caller_account(const RequestContext* context) {
  if (context == nullptr || !context->caller) return nullptr;

  const Caller& caller = *context->caller;
  if (caller.grant && caller.principal != access::network_principal) return account(caller.principal);
  return &find_or_add("host " + caller.host(), nullptr);
}

Account* Ledger::owner_of(std::uint32_t session) const {
  const auto it = owners_.find(session);
  return it == owners_.end() ? nullptr : it->second;
}

void Ledger::tick() {
  saga_quota_.scan(tables_.machine->sagas());

  // Charges and the applications of a host share the ownership of their account.
  std::erase_if(accounts_, [](const auto& entry) {
    const std::shared_ptr<Account>& account = entry.second;
    return !account->is_principal && account.use_count() == 1;
  });
}

Charge Ledger::charge(Limit limit, Account* account, std::size_t amount) {
  return Charge(account != nullptr ? *account : *total_, limit, amount);
}

std::size_t Ledger::state_bytes() const {
  // The charges for locks include the applied ones.
  const std::size_t replicated = tables_.machine->bytes() - tables_.machine->locks().bytes();
  const std::size_t charges = charged()[Limit::state] + charged()[Limit::pending_sagas] +
                              charged()[Limit::labels] + charged()[Limit::registered] +
                              charged_lock_bytes(*total_);
  return replicated + tables_.transactions->bytes() + charges;
}

std::size_t Ledger::used(Limit limit) const {
  const machine::Machine* const machine = tables_.machine;
  switch (limit) {
    case Limit::memory:
      return tables_.heap_bytes->load(std::memory_order_relaxed);
    case Limit::state:
      return state_bytes();
    case Limit::sagas:
      return machine->sagas().bytes();
    case Limit::keys:
      return machine->keys().bytes();
    case Limit::registered:
      return machine->registered().bytes() + charged()[limit];
    case Limit::locked_rows:
      return machine->registered().locked_rows() + charged()[limit];
    case Limit::open:
      return tables_.transactions->weights().undecided;
    case Limit::undelivered:
      return tables_.transactions->weights().committing;
    case Limit::tombstones:
      return tables_.transactions->weights().tombstones;
    case Limit::decided_names:
      // A name is charged from before its decision until after the decision is dropped.
      return std::max(machine->decisions().resources().size(), charged()[limit]);
    case Limit::served_names:
      return tables_.delivery->served_count();
    case Limit::sessions:
      return tables_.delivery->sessions_weight();
    default:
      return charged()[limit];
  }
}

std::size_t Ledger::used_by(Limit limit, const Account& account) const {
  const machine::Machine* const machine = tables_.machine;
  switch (limit) {
    case Limit::state:
      return account.transactions.bytes() + charged_lock_bytes(account) + used_by(Limit::sagas, account) +
             used_by(Limit::keys, account) + account.charged[Limit::pending_sagas];
    case Limit::sagas:
      return saga_quota_.principal_bytes(account.name);
    case Limit::keys:
      return machine->keys().principal_bytes(account.name);
    case Limit::registered:
      return machine->registered().account_bytes(account.name) + account.charged[limit];
    case Limit::locked_rows:
      return machine->registered().account_rows(account.name) + account.charged[limit];
    default:
      return account.charged[limit];
  }
}

std::vector<LimitUsage> Ledger::monitored_usage() const {
  std::vector<LimitUsage> result;
  for (const Limit limit :
       {Limit::memory, Limit::state, Limit::open, Limit::decided_names, Limit::sagas, Limit::keys,
        Limit::undelivered, Limit::registered, Limit::sessions, Limit::leases, Limit::lock_requests})
    result.push_back(usage(limit));
  return result;
}

bool Ledger::fits(const LimitUsage& usage, const Account* account, std::size_t added) const {
  if (account == nullptr) return usage.used + added < usage.max;
  return find_exhausted(usage, *account, usage.limit, added) == nullptr;
}

const Account* Ledger::find_exhausted(const LimitUsage& usage, const Account& account, Limit own,
                                      std::size_t added) const {
  const std::size_t total = usage.used + added;
  if (!is_within_share(used_by(own, account) + added, total, usage.max)) return &account;
  if (account.parent == total_) return nullptr;

  // A host may use 1.5 times as much as remains free, so that one of its applications cannot starve the
  // others. More would not leave room for the memory that phase two adds later.
  const Account& host = *account.parent;
  const std::size_t weighted = (used_by(own, host) + added) * 2 / 3;
  return is_within_share(weighted, total, usage.max) ? nullptr : &host;
}

std::optional<Error> Ledger::admit(Limit limit, const Account* account, std::size_t added) {
  const LimitUsage current = usage(limit);
  if (fits(current, account, added)) return std::nullopt;

  const Account* const exhausted =
      account != nullptr ? find_exhausted(current, *account, limit, added) : nullptr;
  return reject(current, client_name(exhausted));
}

std::optional<Error> Ledger::admit(const LimitUsage& usage, std::string_view client, std::size_t own) {
  if (is_within_share(own, usage.used, usage.max)) return std::nullopt;
  return reject(usage, client);
}

std::optional<Error> Ledger::admit_new_work(const Account* account) {
  if (VOW_INJECTED_BUG(admits_beyond_state_quota)) return std::nullopt;

  if (auto error = admit(Limit::memory, nullptr)) return error;
  return admit(Limit::state, account);
}

std::optional<Error> Ledger::admit_registered(const Account& account, std::size_t bytes) {
  // Native transactions and sagas may have taken more than their reserved part, so apply the limit that has
  // less capacity left.
  const LimitUsage part = usage(Limit::registered);
  const LimitUsage whole = usage(Limit::state);
  const LimitUsage& tighter = whole.used + part.max > part.used + whole.max ? whole : part;

  const Account* const exhausted = find_exhausted(tighter, account, Limit::registered, bytes);
  if (exhausted == nullptr) return std::nullopt;
  return reject(tighter, client_name(exhausted));
}

std::optional<Error> Ledger::admit_saga_work(const std::string& principal) {
  const LimitUsage work{Limit::saga_work, pacer_->debt(principal), max_[Limit::saga_work]};
  if (work.used < work.max) return std::nullopt;
  return reject(work, principal);
}

// One record may have a quarter of the limit, so a few accounts can use up all of it. Every account may
// therefore have one record in flight.
bool Ledger::fits_proposal(const Account& account) const {
  return account.charged[Limit::proposals] == 0 || fits(usage(Limit::proposals), &account);
}

std::optional<Error> Ledger::admit_proposal(const Account* account, std::size_t bytes) {
  if (account == nullptr || bytes <= max_small_record_bytes || fits_proposal(*account)) return std::nullopt;
  return reject(usage(Limit::proposals), client_name(account));
}

std::optional<Error> Ledger::admit_output(const sagas::SagaId& id, std::size_t bytes) {
  using Pressure = sagas::Quota::Pressure;
  const sagas::SagaTable& running = tables_.machine->sagas();
  const sagas::Saga* const saga = running.find(id);
  const Account* const owner = saga != nullptr ? account(saga->definition().principal) : nullptr;

  const LimitUsage state = usage(Limit::state);
  const bool is_state_full = is_exhausted() || (owner != nullptr && !fits(state, owner));
  Pressure pressure = is_state_full || is_memory_full() ? Pressure::full : Pressure::none;
  if (state.used > state_quota_bytes_ + state_quota_bytes_ / 8) pressure = Pressure::exceeded;

  // Exempt sagas must also leave room for others if their principal has used its share for something else.
  if (is_state_full && owner != nullptr) {
    constexpr std::size_t reserve = sagas::Quota::max_exempt_sagas * sagas::Saga::max_received_bytes;
    const bool leaves_room = is_within_share(used_by(Limit::state, *owner) / 3, state.used, state.max);
    if (!leaves_room && used_by(Limit::sagas, *owner) >= reserve) pressure = Pressure::exceeded;
  }
  if (saga_quota_.admit_output(id, bytes, running, pressure)) return std::nullopt;

  if (is_memory_full()) return reject(usage(Limit::memory), {});
  return reject(is_state_full ? state : usage(Limit::sagas), client_name(owner));
}

txn::PrincipalCounts* Ledger::principal_counts(std::uint32_t session) {
  Account* const owner = owner_of(session);
  return owner != nullptr ? &owner->transactions : nullptr;
}

bool Ledger::admits_transaction(std::uint32_t session, std::size_t session_bytes,
                                std::size_t sessions) const {
  const LimitUsage state = usage(Limit::state);
  if (session_bytes >= session_share(state.used, state.max, sessions)) return false;
  if (VOW_INJECTED_BUG(admits_beyond_state_quota)) return true;
  if (is_memory_full()) return false;

  // The principal's sagas do not count, because the transaction may be the step that ends one.
  const Account* const owner = owner_of(session);
  const std::size_t own = owner != nullptr ? owner->transactions.bytes() + charged_lock_bytes(*owner) : 0;
  return is_within_share(own, state.used, state.max);
}

bool Ledger::is_exhausted() const { return state_bytes() >= state_quota_bytes_ - state_quota_bytes_ / 20; }

bool Ledger::is_memory_full() const { return used(Limit::memory) >= max_[Limit::memory]; }

Error Ledger::reject(const LimitUsage& usage, std::string_view client) {
  record_rejection(usage, client);
  return last_rejection();
}

Error Ledger::last_rejection() const {
  const auto& [usage, client] = last_rejection_;
  const LimitInfo& info = limit_info(usage.limit);

  const std::string cause = client.empty()
                                ? std::string("the cluster is at a limit, or this client at its share")
                                : client + " has reached its quota";
  // Some limits have no total: they apply to each resource, or to each hour.
  const std::string amount = usage.used == 0
                                 ? fmt::format("the limit is {} {}", usage.max, info.unit)
                                 : fmt::format("{} of {} {} are in use", usage.used, usage.max, info.unit);
  return {Code::overloaded, fmt::format("{}: {} ({}); {}", cause, amount, info.setting, info.remedy), {}};
}

void Ledger::count_rejection(Limit limit, const Account* account) {
  record_rejection(usage(limit), client_name(account));
}

void Ledger::count_rejection(txn::Reason reason, std::uint32_t session) {
  Limit limit = limit_of(reason);
  if (limit == Limit::state && is_memory_full()) limit = Limit::memory;

  // These limits reject every client alike, so the owner of the transaction is not the cause.
  const bool is_shared = limit == Limit::memory || limit == Limit::backlog || limit == Limit::decided_names;
  count_rejection(limit, is_shared ? nullptr : owner_of(session));
}

void Ledger::record_rejection(const LimitUsage& usage, std::string_view client) {
  // A limit that is used up rejects every client, so the one that happens to ask is not the cause.
  if (usage.used >= usage.max) client = {};
  last_rejection_ = {usage, std::string(client)};

  if (client.empty())
    ++rejections_[usage.limit];
  else
    overloads_.count_overload(usage.setting(), fmt::format("{} has reached its quota", client));
}

}  // namespace vow::services
