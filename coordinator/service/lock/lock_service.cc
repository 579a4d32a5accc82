// Handles lock and lease requests. Every change is replicated as a record, whose effect determines the
// response. Renewals write nothing to the log.
#include "coordinator/service/lock/lock_service.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::services {
namespace {

Failure<Error> lease_not_found(locks::LeaseId lease) {
  return reject(
      Code::not_found,
      fmt::format(
          "lease {} has expired, was closed or never existed, so its locks are lost; open a new lease",
          lease.value()));
}

locks::LeaseId lease_id(const auto& request) {
  return locks::LeaseId(static_cast<std::uint64_t>(request.lease));
}
locks::Request request_key(const auto& request) {
  return {lease_id(request), static_cast<std::uint64_t>(request.number)};
}

wire::AcquireLockResponse lock_response(wire::LockState::type state) {
  wire::AcquireLockResponse response;
  response.state = state;
  return response;
}

wire::Lease lease_response(const locks::Lease& lease, const locks::LockTable& table) {
  wire::Lease response;
  response.lease = number(lease.lease_id.value());
  response.ttl_ms = static_cast<std::int32_t>(lease.ttl_ms);
  for (const std::uint64_t revoked_id : table.revoked_request_ids(lease.lease_id))
    response.revoked.push_back(number(revoked_id));
  return response;
}

}  // namespace

Account* LockService::account_of(locks::LeaseId lease) const {
  const auto it = lease_accounts_.find(lease);
  return it == lease_accounts_.end() ? nullptr : it->second.account;
}

template <class Response, class OnApplied>
void LockService::replicate(locks::Record replicate, Callback<Response> done, OnApplied on_applied) {
  const auto* const open = std::get_if<locks::OpenLease>(&replicate);
  const auto* const acquire = std::get_if<locks::AcquireLock>(&replicate);
  const locks::LeaseId target_lease = acquire == nullptr ? locks::LeaseId() : acquire->request.lease_id;
  Account* const account =
      open != nullptr ? leader_.owners.account(open->principal) : account_of(target_lease);
  const auto adjust_counts = [this, is_open_lease = open != nullptr, target_lease, account](int delta) {
    if (is_open_lease) proposed_.leases += delta;
    if (is_open_lease) leader_.in_flight_bytes += delta * locks::LockTable::lease_bytes;
    if (account != nullptr) (is_open_lease ? account->leases : account->lock_requests) += delta;
    if (target_lease.is_zero()) return;
    proposed_.requests += delta;
    leader_.in_flight_bytes += delta * locks::LockTable::request_bytes;
    if ((proposed_.requests_by_lease[target_lease] += delta) == 0)
      proposed_.requests_by_lease.erase(target_lease);
  };
  adjust_counts(+1);
  leader_.node.submit(
      Payload(machine::encode(machine::Command(std::move(replicate)))),
      [this, alive = leader_.lifetime(), adjust_counts, done = std::move(done),
       on_applied = std::move(on_applied)](const node::CommandResult& result) mutable {
        const bool is_leader = !alive.expired();
        if (is_leader) adjust_counts(-1);
        if (result.outcome == node::Outcome::applied && is_leader)
          return on_applied(leader_.machine.lock_effect(), done);
        if (result.reject_reason == raft::RejectReason::overloaded)
          return done(reject(Code::overloaded, "too many proposals are pending; retry later"));
        done(reject(result.reject_reason ? Code::not_ready : Code::unknown,
                    "leadership is changing; retry the same request"));
      });
}

void LockService::open_lease(const wire::OpenLeaseRequest& request, Callback<wire::Lease> done) {
  if (auto error = leader_.check_home("named locks")) return done(Failure{*std::move(error)});
  const locks::OpenLease open{leader_.clock_ms(), static_cast<std::uint32_t>(request.ttl_ms), request.process,
                              done.owner()};
  const std::size_t used = table().leases().size() + proposed_.leases;
  if (used >= options_.max_leases) {
    leader_.count_rejection("locks.max_leases");
    return done(
        reject(Code::overloaded, fmt::format("too many leases: {} are open (locks.max_leases)", used)));
  }
  if (const Account* account = leader_.owners.account(open.principal)) {
    if (auto error =
            leader_.check_quota(*account, account->leases, {"locks.max_leases", used, options_.max_leases}))
      return done(Failure{*std::move(error)});
  }
  if (auto error = transactions_.check_state_quota(leader_.owners.account(open.principal)))
    return done(Failure{*std::move(error)});
  replicate(open, std::move(done), [this](const locks::Effect& effect, auto& respond) {
    respond(lease_response(*table().find(effect.opened), table()));
  });
}

void LockService::renew_lease(const wire::LeaseRequest& request, Callback<wire::Lease> done) {
  auto on_read = [this, id = lease_id(request), alive = leader_.lifetime(),
                  done = std::move(done)](std::optional<raft::RejectReason> rejection) {
    if (rejection || alive.expired())
      return done(reject(Code::not_ready, "cannot confirm leadership with a majority; retry the request"));
    const locks::Lease* const lease = table().find(id);
    if (lease == nullptr || !leases_.renew(*lease, leader_.monotonic_ms())) return done(lease_not_found(id));
    done(lease_response(*lease, table()));
  };
  if (VOW_INJECTED_BUG(lease_renewed_without_majority)) return on_read(std::nullopt);
  leader_.node.read(std::move(on_read));
}

void LockService::close_lease(const wire::LeaseRequest& request, Callback<wire::Empty> done) {
  replicate(locks::EndLease{lease_id(request), Term()}, std::move(done),
            [](const locks::Effect&, auto& respond) { respond(wire::Empty()); });
}

void LockService::acquire_lock(const wire::AcquireLockRequest& request,
                               Callback<wire::AcquireLockResponse> done) {
  const locks::AcquireLock acquire{.timestamp_ms = leader_.clock_ms(),
                                   .request = request_key(request),
                                   .name = request.name,
                                   .shared = request.shared,
                                   .wait = request.queue,
                                   .held_request_ids = {request.holding.begin(), request.holding.end()},
                                   .xid = txn::parse_xid(request.xid),
                                   .owner = request.owner,
                                   .note = request.note};
  const auto wait_ms = static_cast<std::uint32_t>(request.wait_ms);
  if (table().find(acquire.request) != nullptr)
    return respond_to_acquire(acquire, {}, wait_ms, std::move(done));
  if (leader_.machine.restore_info().is_recovering)
    return done(reject(Code::not_ready,
                       "the cluster was restored from a backup, and grants no locks until an admin runs `vow "
                       "recover finish`"));
  if (acquire.xid && !transactions_.is_open(*acquire.xid))
    return done(lock_response(wire::LockState::transaction_not_open));

  // Fair share: a lease may have at most as many requests as remain free for other leases.
  const locks::LeaseId lease = acquire.request.lease_id;
  const std::size_t lease_used =
      table().request_count(lease) +
      (proposed_.requests_by_lease.contains(lease) ? proposed_.requests_by_lease[lease] : 0);
  const std::size_t used = table().entries().size() + proposed_.requests;
  if (!is_within_share(lease_used, used, options_.max_requests)) {
    leader_.count_rejection("locks.max_requests");
    return done(reject(Code::overloaded, fmt::format("too many lock requests: {} are held or waiting, "
                                                     "{} of them under this lease (locks.max_requests)",
                                                     used, lease_used)));
  }
  if (const Account* account = account_of(lease)) {
    if (auto error = leader_.check_quota(*account, account->lock_requests,
                                         {"locks.max_requests", used, options_.max_requests}))
      return done(Failure{*std::move(error)});
  }
  if (auto error = transactions_.check_state_quota(account_of(lease)))
    return done(Failure{*std::move(error)});
  replicate(acquire, std::move(done), [this, acquire, wait_ms](const locks::Effect& effect, auto& respond) {
    respond_to_acquire(acquire, effect, wait_ms, std::move(respond));
  });
}

void LockService::respond_to_acquire(const locks::AcquireLock& acquire, const locks::Effect& effect,
                                     std::uint32_t wait_ms, Callback<wire::AcquireLockResponse> done) {
  using Kind = locks::Effect::Kind;
  if (effect.kind == Kind::no_lease) return done(lease_not_found(acquire.request.lease_id));
  if (effect.kind == Kind::busy || effect.kind == Kind::deadlock) {
    wire::AcquireLockResponse response =
        lock_response(effect.kind == Kind::busy ? wire::LockState::busy : wire::LockState::deadlock);
    response.__set_holder(to_info(*table().first_holder(acquire.name), table()));
    if (effect.kind == Kind::deadlock) response.__set_cycle(effect.cycle);
    return done(std::move(response));
  }
  const locks::Entry* const existing = table().find(acquire.request);
  if (existing != nullptr &&
      (existing->name != acquire.name || existing->shared != acquire.shared || existing->xid != acquire.xid))
    return done(reject(
        Code::invalid,
        fmt::format(
            "request number {} of this lease is already in use for {}; use a unique number for each request",
            acquire.request.request_id, quoted(existing->name))));
  await(acquire.request, wait_ms, std::move(done));
}

void LockService::release_lock(const wire::ReleaseLockRequest& request, Callback<wire::Empty> done) {
  replicate(locks::ReleaseLock{request_key(request)}, std::move(done),
            [](const locks::Effect&, auto& respond) { respond(wire::Empty()); });
}

void LockService::revoke_lock(const wire::RevokeLockRequest& request, Callback<wire::Empty> done) {
  const locks::Entry* const holder = table().first_holder(request.name);
  if (holder == nullptr)
    return done(reject(Code::not_found, fmt::format("lock {} is not held", quoted(request.name))));
  const std::uint64_t token = request.token == 0 ? holder->token : static_cast<std::uint64_t>(request.token);
  const std::string error_message =
      holder->xid && holder->token == token
          ? fmt::format("lock {} is held by a transaction until it finishes; see `vow tx show {}`",
                        quoted(request.name), to_string(*holder->xid))
          : fmt::format("lock {} is no longer held with token {}; check its current holder",
                        quoted(request.name), token);
  replicate(
      locks::RevokeLock{request.name, token, fmt::format("{}: {}", request.operator_name, request.reason)},
      std::move(done), [error_message](const locks::Effect& effect, auto& respond) {
        if (effect.kind == locks::Effect::Kind::applied) return respond(wire::Empty());
        respond(reject(Code::invalid, error_message));
      });
}

}  // namespace vow::services
