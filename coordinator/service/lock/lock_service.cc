// Handles lock and lease requests. Every change is replicated as a record, whose effect determines the
// response. Renewals write nothing to the log.
#include "coordinator/service/lock/lock_service.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::services {
namespace {

constexpr std::size_t holding_max = 32;

Failure<Problem> no_lease(locks::LeaseId lease) {
  return reject(
      Code::not_found,
      fmt::format("lease {} has expired, was closed or never existed, so its locks are lost; open a new lease",
                  lease.value()));
}

locks::LeaseId lease_in(const auto& request) {
  return locks::LeaseId(static_cast<std::uint64_t>(request.lease));
}
locks::Request request_in(const auto& request) {
  return {lease_in(request), static_cast<std::uint64_t>(request.number)};
}

wire::LockAnswer lock_answer(wire::LockState::type state) {
  wire::LockAnswer answer;
  answer.state = state;
  return answer;
}

wire::Lease lease_answer(const locks::Lease& lease, const locks::Locks& among) {
  wire::Lease answer;
  answer.lease = number(lease.id.value());
  answer.ttl_ms = static_cast<std::int32_t>(lease.ttl_ms);
  for (const std::uint64_t each : among.revoked_of(lease.id)) answer.revoked.push_back(number(each));
  return answer;
}

}  // namespace

template <class Answer, class Then>
void LockService::record(locks::Record record, Done<Answer> done, Then then) {
  const bool opens = std::holds_alternative<locks::OpenLease>(record);
  const auto* const acquire = std::get_if<locks::Acquire>(&record);
  const auto count = [this, opens,
                      of = acquire == nullptr ? locks::LeaseId() : acquire->request.lease](int change) {
    if (opens) proposed_.leases += change;
    if (of.is_zero()) return;
    proposed_.requests += change;
    if ((proposed_.requests_of[of] += change) == 0) proposed_.requests_of.erase(of);
  };
  count(+1);
  leader_.node.submit(
      Payload(machine::encode(machine::Command(std::move(record)))),
      [this, alive = leader_.lifetime(), count, done = std::move(done),
       then = std::move(then)](const node::CommandResult& result) mutable {
        const bool is_leading = !alive.expired();
        if (is_leading) count(-1);
        if (result.outcome == node::Outcome::done && is_leading)
          return then(leader_.machine.lock_effect(), done);
        if (result.refusal == raft::Refusal::overloaded)
          return done(reject(Code::overloaded, "too many proposals are pending; retry later"));
        done(reject(result.refusal ? Code::not_ready : Code::unknown,
                    "leadership is changing; retry the same request"));
      });
}

void LockService::open_lease(const wire::OpenLease& request, Done<wire::Lease> done) {
  locks::Record open =
      locks::OpenLease{leader_.clock_ms(), static_cast<std::uint32_t>(request.ttl_ms), request.process};
  const std::size_t used = all().leases().size() + proposed_.leases;
  if (used >= options_.leases_max) {
    leader_.count_refusal("locks.leases_max");
    return done(
        reject(Code::overloaded,
               fmt::format("too many leases: {} are open (locks.leases_max)", used)));
  }
  record(std::move(open), std::move(done), [this](const locks::Effect& effect, auto& answer) {
    answer(lease_answer(*all().find(effect.opened), all()));
  });
}

void LockService::renew_lease(const wire::OfLease& request, Done<wire::Lease> done) {
  auto confirmed = [this, id = lease_in(request), alive = leader_.lifetime(),
                    done = std::move(done)](std::optional<raft::Refusal> refused) {
    if (refused || alive.expired())
      return done(reject(Code::not_ready, "cannot confirm leadership with a majority; retry the request"));
    const locks::Lease* const lease = all().find(id);
    if (lease == nullptr || !leases_.renew(*lease, leader_.monotonic_ms())) return done(no_lease(id));
    done(lease_answer(*lease, all()));
  };
  if (VOW_INJECTED_BUG(lease_renewed_without_majority)) return confirmed(std::nullopt);
  leader_.node.read(std::move(confirmed));
}

void LockService::close_lease(const wire::OfLease& request, Done<wire::Done> done) {
  record(locks::EndLease{lease_in(request), Term()}, std::move(done),
         [](const locks::Effect&, auto& answer) { answer(wire::Done()); });
}

void LockService::acquire_lock(const wire::AcquireLock& request, Done<wire::LockAnswer> done) {
  if (request.holding.size() > holding_max)
    return done(reject(Code::invalid, fmt::format("holding: expected at most {} numbers, got {}", holding_max,
                                                  request.holding.size())));
  const locks::Acquire acquire{.stamp_ms = leader_.clock_ms(),
                               .request = request_in(request),
                               .name = request.name,
                               .shared = request.shared,
                               .queues = request.queue,
                               .holding = {request.holding.begin(), request.holding.end()},
                               .transaction = txn::parse_xid(request.xid),
                               .owner = request.owner,
                               .note = request.note};
  const auto wait_ms = static_cast<std::uint32_t>(request.wait_ms);
  if (all().find(acquire.request) != nullptr) return answer_acquire(acquire, {}, wait_ms, std::move(done));
  if (acquire.transaction && !transactions_.is_open(*acquire.transaction))
    return done(lock_answer(wire::LockState::transaction_not_open));

  // Fair share: a lease may have at most as many requests as remain free for other leases.
  const locks::LeaseId lease = acquire.request.lease;
  const std::size_t own =
      all().count_of(lease) + (proposed_.requests_of.contains(lease) ? proposed_.requests_of[lease] : 0);
  const std::size_t used = all().entries().size() + proposed_.requests;
  if (own + used >= options_.requests_max) {
    leader_.count_refusal("locks.requests_max");
    return done(reject(Code::overloaded,
                       fmt::format("too many lock requests: {} are held or waiting, "
                                   "{} of them under this lease (locks.requests_max)",
                                   used, own)));
  }
  record(acquire, std::move(done), [this, acquire, wait_ms](const locks::Effect& effect, auto& answer) {
    answer_acquire(acquire, effect, wait_ms, std::move(answer));
  });
}

void LockService::answer_acquire(const locks::Acquire& acquire, const locks::Effect& effect,
                                 std::uint32_t wait_ms, Done<wire::LockAnswer> done) {
  using Kind = locks::Effect::Kind;
  if (effect.kind == Kind::no_lease) return done(no_lease(acquire.request.lease));
  if (effect.kind == Kind::busy || effect.kind == Kind::deadlock) {
    wire::LockAnswer answer =
        lock_answer(effect.kind == Kind::busy ? wire::LockState::busy : wire::LockState::deadlock);
    answer.__set_holder(shown(*all().holder_of(acquire.name), all()));
    if (effect.kind == Kind::deadlock) answer.__set_cycle(effect.cycle);
    return done(std::move(answer));
  }
  const locks::Entry* const first = all().find(acquire.request);
  if (first != nullptr && (first->name != acquire.name || first->shared != acquire.shared ||
                           first->transaction != acquire.transaction))
    return done(reject(
        Code::invalid,
        fmt::format(
            "request number {} of this lease is already in use for {}; use a unique number for each request",
            acquire.request.number, quoted(first->name))));
  await(acquire.request, wait_ms, std::move(done));
}

void LockService::release_lock(const wire::ReleaseLock& request, Done<wire::Done> done) {
  record(locks::Release{request_in(request)}, std::move(done),
         [](const locks::Effect&, auto& answer) { answer(wire::Done()); });
}

void LockService::revoke_lock(const wire::RevokeLock& request, Done<wire::Done> done) {
  const locks::Entry* const holder = all().holder_of(request.name);
  if (holder == nullptr)
    return done(reject(Code::not_found, fmt::format("lock {} is not held", quoted(request.name))));
  const std::uint64_t token = request.token == 0 ? holder->token : static_cast<std::uint64_t>(request.token);
  const std::string otherwise =
      holder->transaction && holder->token == token
          ? fmt::format("lock {} is held by a transaction until it finishes; see `vow tx show {}`",
                        quoted(request.name), to_string(*holder->transaction))
          : fmt::format("lock {} is no longer held with token {}; check its current holder", quoted(request.name),
                        token);
  record(locks::Revoke{request.name, token, fmt::format("{}: {}", request.who, request.why)}, std::move(done),
         [otherwise](const locks::Effect& effect, auto& answer) {
           if (effect.kind == locks::Effect::Kind::done) return answer(wire::Done());
           answer(reject(Code::invalid, otherwise));
         });
}

}  // namespace vow::services
