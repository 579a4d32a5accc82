#include "coordinator/service/access/access_service.h"

namespace vow::services {
namespace {

// The owner of an object that no authenticated caller may use.
constexpr std::string_view no_principal;

}  // namespace

Owner AccessService::session_owner(txn::SessionNumber session) const {
  const auto index = static_cast<std::uint32_t>(leader_.local_session(session).value());
  if (const Account* account = leader_.ledger.owner_of(index)) return account->name;
  if (index == 0 || transactions_.open().is_retired(index)) return std::nullopt;
  return no_principal;  // anonymous, or not opened yet
}

Owner AccessService::transaction_owner(const txn::Xid& xid) const {
  if (xid.is_registered()) {
    const registered::Transaction* const entry = leader_.machine.registered().find(xid);
    if (entry == nullptr) return std::nullopt;
    // RegisteredService stores this principal as the empty one.
    return entry->principal.empty() ? access::network_principal : std::string_view(entry->principal);
  }

  // A native transaction belongs to the principal of the session in its xid, in the term of that session.
  if (xid.deciding_term() != leader_.term || !leader_.machine.decisions().is_local(xid)) return std::nullopt;
  if (const Account* account = leader_.ledger.owner_of(xid.session)) return account->name;
  // The table rejects the xids of sessions that were not opened yet.
  if (xid.session > leader_.sessions_opened()) return std::nullopt;
  if (!transactions_.open().is_retired(xid.session)) return no_principal;

  // A transaction of a retired session could still commit until the next sweep aborts it.
  const txn::Transaction* const transaction = transactions_.open().find(xid);
  const bool is_undecided = transaction != nullptr && (transaction->state == txn::State::open ||
                                                       transaction->state == txn::State::preparing);
  return is_undecided ? Owner(no_principal) : std::nullopt;
}

Owner AccessService::lease_owner(std::int64_t lease) const {
  const locks::LeaseId id(static_cast<std::uint64_t>(lease));
  if (const locks::Lease* found = leader_.machine.locks().find(id)) return found->principal;
  // A higher ID may be assigned by a record that is already proposed.
  return id.value() > leader_.machine.locks().counter() ? Owner(no_principal) : std::nullopt;
}

Owner AccessService::saga_owner(const sagas::SagaId& saga) const {
  if (const sagas::Saga* running = leader_.machine.sagas().find(saga)) return running->definition().principal;
  if (const sagas::KeyTable::Entry* keyed = leader_.machine.keys().find(saga)) return keyed->principal;
  if (const auto* const outcome = leader_.local.recent_sagas.find_outcome(saga)) return outcome->principal;
  return std::nullopt;
}

const sagas::Definition* AccessService::saga_definition(const sagas::SagaId& saga) const {
  const sagas::Saga* const running = leader_.machine.sagas().find(saga);
  return running == nullptr ? nullptr : &running->definition();
}

std::optional<sagas::SagaId> AccessService::keyed_saga(const std::string& principal,
                                                       const sagas::Digest& key_hash) const {
  const sagas::KeyTable::Entry* const keyed = leader_.machine.keys().find(principal, key_hash);
  return keyed == nullptr ? std::nullopt : std::optional(keyed->saga);
}

const std::string* AccessService::branch_resource(const txn::Xid& xid, const txn::BranchName& branch) const {
  return router_.branch_resource(xid, branch);
}

const std::string* AccessService::committed_resource(const txn::Xid& xid,
                                                     const txn::BranchName& branch) const {
  if (const std::string* const resource = branch_resource(xid, branch)) return resource;

  const txn::Decisions& decisions = leader_.machine.decisions();
  if (const auto decision = decisions.find(xid)) {
    for (const txn::DecidedBranch& decided : decision->branches)
      if (decided.preparation.branch == branch) return &decisions.resources().name(decided.resource_index);
  }

  // The decision may have been compacted.
  const RecentTransactions::Entry* const finished = leader_.local.recent_transactions.find(xid);
  if (finished == nullptr) return nullptr;
  for (const txn::OpenBranch& candidate : finished->branches)
    if (candidate.preparation.branch == branch) return &candidate.resource;
  const registered::Branch* const registered = finished->details ? finished->details->find(branch) : nullptr;
  return registered != nullptr ? &registered->resource : nullptr;
}

const std::string* AccessService::command_resource(const txn::Xid& xid, const WorkKey& key) const {
  return router_.command_resource(xid, key);
}

const std::string* AccessService::step_resource(const sagas::SagaId& saga, std::size_t step) const {
  const sagas::Saga* const running = leader_.machine.sagas().find(saga);
  if (running == nullptr || step >= running->definition().steps.size()) return nullptr;
  return &running->definition().steps[step].call;
}

bool AccessService::may_keep_session(const Caller& caller) const {
  if (caller.is_expired(leader_.local.now.wall_ms)) return false;
  if (!caller.token_id.empty() && table().find_token(caller.token_id) == nullptr) return false;
  if (access::is_gateway_principal(caller.principal)) return true;

  const auto grant = table().find_grant(caller.principal);
  if (grant == nullptr) return access::Grant().keeps_sessions_of(*caller.grant);
  return grant == caller.grant || grant->keeps_sessions_of(*caller.grant);
}

void AccessService::check_sessions() {
  const std::uint64_t now_ms = leader_.monotonic_ms();
  std::vector<std::uint32_t> ended;
  for (const auto& [session, details] : leader_.owners.open_sessions()) {
    if (!leader_.delivery.has_session(txn::SessionNumber(session)) || !may_keep_session(*details.caller))
      ended.push_back(session);
  }
  for (const std::uint32_t session : ended) {
    leader_.delivery.close(txn::SessionNumber(session), now_ms);
    leader_.owners.close(session, now_ms);
  }

  // After this time, every transaction that began while the session was open has passed its deadline.
  const txn::TransactionLimits& limits = transactions_.options().open;
  const std::uint64_t retention_ms = limits.max_timeout_s * std::uint64_t{1'000} + limits.max_clock_skew_ms;
  const std::uint64_t before_ms = now_ms > retention_ms ? now_ms - retention_ms : 0;
  for (const std::uint32_t session : leader_.owners.forget(before_ms, max_closed_sessions_))
    transactions_.retire_session(session);
}

void AccessService::record_denied_rollback(const txn::Xid& xid, const std::string& principal) {
  constexpr std::uint64_t finding_lifetime_ms = 3'600'000;
  denied_rollback_ = DeniedRollback{xid, principal, leader_.monotonic_ms() + finding_lifetime_ms};
}

void AccessService::tick() {
  if (denied_rollback_ && leader_.monotonic_ms() >= denied_rollback_->expiry_ms) denied_rollback_.reset();

  if (leader_.monotonic_ms() < next_check_ms_) return;
  next_check_ms_ = leader_.monotonic_ms() + 1'000;
  check_sessions();
}

}  // namespace vow::services
