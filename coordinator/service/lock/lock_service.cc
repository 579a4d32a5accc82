// Handles lock and lease requests. Every change is replicated as a record, whose effect determines the
// response. Renewals write nothing to the log.
#include "coordinator/service/lock/lock_service.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::services {
namespace {

Failure<Error> lease_not_found(locks::LeaseId lease) {
  std::string message = fmt::format(
      "lease {} has expired, was closed or never existed, so its locks are lost; open a new lease",
      lease.value());
  return reject(Code::not_found, std::move(message));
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

// Returns whether `acquire` repeats the request that created the entry.
bool is_same_lock_request(const locks::Entry& entry, const locks::AcquireLock& acquire) {
  return entry.name == acquire.name && entry.shared == acquire.shared && entry.xid == acquire.xid;
}

// Returns the error message for a revocation that has no effect. `holder` held the lock at the request.
std::string revocation_error(const std::string& name, const locks::Entry& holder, std::uint64_t token) {
  if (holder.xid && holder.token == token) {
    return fmt::format("lock {} is held by a transaction until it finishes; see `vow tx show {}`",
                       quoted(name), to_string(*holder.xid));
  }
  return fmt::format("lock {} is no longer held with token {}; check its current holder", quoted(name),
                     token);
}

// Returns an error unless the lease is within its share of all requests, and below its own limit.
std::optional<Error> admit_lease_request(Ledger& ledger, locks::LeaseId lease, const Account& account) {
  const std::size_t own = account.charged[Limit::lock_requests];
  const std::string name = fmt::format("lease {}", lease.value());
  if (auto error = ledger.admit(ledger.usage(Limit::lock_requests), name, own)) return error;

  LimitUsage usage = ledger.usage(Limit::lease_requests);
  usage.used = own;
  return ledger.admit(usage, {}, 0);
}

}  // namespace

template <class Response, class OnApplied>
void LockService::replicate(locks::Record record, Callback<Response> done, OnApplied on_applied,
                            Charge reservation) {
  auto on_result =
      [this, alive = leader_.lifetime(), done = std::move(done), on_applied = std::move(on_applied),
       charge = std::make_shared<Charge>(std::move(reservation))](const node::CommandResult& result) mutable {
        // If the record had an effect, update_charges() has charged it by now.
        charge.reset();

        if (result.outcome == node::Outcome::applied && !alive.expired())
          return on_applied(leader_.machine.lock_effect(), done);
        done(reject(result.reject_reason ? Code::not_ready : Code::unknown,
                    "leadership is changing; retry the same request"));
      };
  leader_.proposals.propose_and_report(Payload(machine::encode(machine::Command(std::move(record)))),
                                       std::move(on_result));
}

void LockService::open_lease(const wire::OpenLeaseRequest& request, Callback<wire::Lease> done) {
  if (auto error = leader_.check_home("named locks")) return done(Failure{*std::move(error)});

  Ledger& ledger = leader_.ledger;
  Account* const account = ledger.account(done.owner());
  if (auto error = ledger.admit(Limit::leases, account)) return done(Failure{*std::move(error)});
  if (auto error = ledger.admit_new_work(account)) return done(Failure{*std::move(error)});

  const locks::OpenLease open{leader_.clock_ms(), static_cast<std::uint32_t>(request.ttl_ms), request.process,
                              done.owner()};
  const auto on_opened = [this](const locks::Effect& effect, auto& respond) {
    respond(lease_response(*table().find(effect.opened), table()));
  };
  replicate(open, std::move(done), on_opened, ledger.charge(Limit::leases, account, 1));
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

  // A deposed leader must not renew a lease that its successor may let expire, so a majority first confirms
  // the leadership.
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

  // Respond to a repeated request from the table, without another record.
  if (table().find(acquire.request) != nullptr)
    return respond_to_acquire(acquire, locks::Effect(), wait_ms, std::move(done));

  if (leader_.machine.restore_info().is_recovering) {
    return done(reject(Code::not_ready,
                       "the cluster was restored from a backup, and grants no locks until an admin runs "
                       "`vow recover finish`"));
  }
  if (acquire.xid && !transactions_.is_open(*acquire.xid))
    return done(lock_response(wire::LockState::transaction_not_open));

  // Reserve the quota before proposing, so that concurrent requests cannot exceed it together.
  Result<Charge, Error> reservation = reserve_request(acquire.request.lease_id);
  if (!reservation) return done(Failure{reservation.error()});

  auto on_acquired = [this, acquire, wait_ms](const locks::Effect& effect, auto& respond) {
    respond_to_acquire(acquire, effect, wait_ms, std::move(respond));
  };
  replicate(acquire, std::move(done), std::move(on_acquired), *std::move(reservation));
}

Result<Charge, Error> LockService::reserve_request(locks::LeaseId lease) {
  Ledger& ledger = leader_.ledger;

  // The state machine rejects the request of an unknown lease. Until then, it is charged to the total.
  const auto known = charges_.find(lease);
  Account* const owner = known != charges_.end() ? known->second.owner : nullptr;
  Account* const account = known != charges_.end() ? known->second.account.get() : nullptr;

  std::optional<Error> error = ledger.admit(Limit::lock_requests, owner);
  if (!error && account != nullptr) error = admit_lease_request(ledger, lease, *account);
  if (!error) error = ledger.admit_new_work(owner);
  if (error) return Failure{*std::move(error)};

  return ledger.charge(Limit::lock_requests, account, 1);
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
  if (existing != nullptr && !is_same_lock_request(*existing, acquire)) {
    std::string message = fmt::format(
        "request number {} of this lease is already in use for {}; use a unique number for each request",
        acquire.request.request_id, quoted(existing->name));
    return done(reject(Code::invalid, std::move(message)));
  }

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

  // The record names a token, so that it cannot revoke the lock from a later holder.
  const std::uint64_t token = request.token == 0 ? holder->token : static_cast<std::uint64_t>(request.token);
  locks::RevokeLock revoke{request.name, token, fmt::format("{}: {}", request.operator_name, request.reason)};

  const std::string error_message = revocation_error(request.name, *holder, token);
  const auto on_revoked = [error_message](const locks::Effect& effect, auto& respond) {
    if (effect.kind == locks::Effect::Kind::applied) return respond(wire::Empty());
    respond(reject(Code::invalid, error_message));
  };
  replicate(std::move(revoke), std::move(done), on_revoked);
}

}  // namespace vow::services
