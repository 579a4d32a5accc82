// What clients and operators ask about named locks. Whatever changes a lock is a record, and is answered with what that
// record did. Renewals write nothing.
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/service/node_coordinator.h"

namespace vow::services {
namespace {

constexpr std::size_t holding_max = 32;
// Of each lock, a list shows so many holders and waiters.
constexpr std::size_t queue_shown_max = 10;

Failure<Problem> refusal(Problem::Code code, std::string what) {
  return Failure{Problem{code, std::move(what), {}}};
}

Failure<Problem> no_lease(locks::LeaseId lease) {
  return refusal(
      Problem::Code::not_found,
      fmt::format("lease {} has expired, was closed or never existed, so its locks are lost: open another",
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
void NodeCoordinator::record(locks::Record record, Done<Answer> done, Then then) {
  if (!leading_) return done(Failure{not_leading()});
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
  node_->submit(Payload(machine::encode(machine::Command(std::move(record)))),
                [this, count, done = std::move(done),
                 then = std::move(then)](const node::CommandResult& result) mutable {
                  count(-1);
                  if (result.outcome == node::Outcome::done && leading_)
                    return then(machine().lock_effect(), done);
                  if (result.refusal == raft::Refusal::overloaded)
                    return done(refusal(Problem::Code::overloaded,
                                        "too many changes wait to be replicated: try again later"));
                  done(refusal(result.refusal ? Problem::Code::not_ready : Problem::Code::unknown,
                               "the leader is changing: send the same request again"));
                });
}

void NodeCoordinator::open_lease(const wire::OpenLease& request, Done<wire::Lease> done) {
  if (!leading_) return done(Failure{not_leading()});
  locks::Record open =
      locks::OpenLease{leading_->clock_ms(), static_cast<std::uint32_t>(request.ttl_ms), request.process};
  const std::size_t used = machine().locks().leases().size() + proposed_.leases;
  if (used >= options_.leader.locks.leases_max) {
    leading_->count_refusal("locks.leases_max");
    return done(
        refusal(Problem::Code::overloaded,
                fmt::format("{} leases are open, as many as this node allows (locks.leases_max)", used)));
  }
  record(std::move(open), std::move(done), [this](const locks::Effect& effect, auto& answer) {
    answer(lease_answer(*machine().locks().find(effect.opened), machine().locks()));
  });
}

void NodeCoordinator::renew_lease(const wire::OfLease& request, Done<wire::Lease> done) {
  if (!leading_) return done(Failure{not_leading()});
  auto confirmed = [this, id = lease_in(request), nth = leaderships_,
                    done = std::move(done)](std::optional<raft::Refusal> refused) {
    if (refused || !leading_ || leaderships_ != nth)
      return done(refusal(Problem::Code::not_ready,
                          "no majority has confirmed that this node still leads: ask again"));
    const locks::Lease* const lease = machine().locks().find(id);
    if (lease == nullptr || !leading_->locks().renew(*lease)) return done(no_lease(id));
    done(lease_answer(*lease, machine().locks()));
  };
  if (VOW_INJECTED_BUG(lease_renewed_without_majority)) return confirmed(std::nullopt);
  node_->read(std::move(confirmed));
}

void NodeCoordinator::close_lease(const wire::OfLease& request, Done<wire::Done> done) {
  record(locks::EndLease{lease_in(request), Term()}, std::move(done),
         [](const locks::Effect&, auto& answer) { answer(wire::Done()); });
}

void NodeCoordinator::acquire_lock(const wire::AcquireLock& request, Done<wire::LockAnswer> done) {
  if (!leading_) return done(Failure{not_leading()});
  if (request.holding.size() > holding_max)
    return done(refusal(Problem::Code::invalid, fmt::format("holding: expected at most {} numbers, got {}",
                                                            holding_max, request.holding.size())));
  const locks::Acquire acquire{.stamp_ms = leading_->clock_ms(),
                               .request = request_in(request),
                               .name = request.name,
                               .shared = request.shared,
                               .queues = request.queue,
                               .holding = {request.holding.begin(), request.holding.end()},
                               .transaction = txn::parse_xid(request.xid),
                               .owner = request.owner,
                               .note = request.note};
  const auto wait_ms = static_cast<std::uint32_t>(request.wait_ms);
  const locks::Locks& all = machine().locks();
  if (all.find(acquire.request) != nullptr) return answer_acquire(acquire, {}, wait_ms, std::move(done));
  if (acquire.transaction && !leading_->transactions().is_open(*acquire.transaction))
    return done(lock_answer(wire::LockState::transaction_not_open));

  // A lease may have as many as are left for the others.
  const locks::LeaseId lease = acquire.request.lease;
  const std::size_t own =
      all.count_of(lease) + (proposed_.requests_of.contains(lease) ? proposed_.requests_of[lease] : 0);
  const std::size_t used = all.entries().size() + proposed_.requests;
  if (own + used >= options_.leader.locks.requests_max) {
    leading_->count_refusal("locks.requests_max");
    return done(refusal(Problem::Code::overloaded,
                        fmt::format("{} locks are held or waited for, {} of them under this lease, which "
                                    "leaves it no more room (locks.requests_max)",
                                    used, own)));
  }
  record(acquire, std::move(done), [this, acquire, wait_ms](const locks::Effect& effect, auto& answer) {
    answer_acquire(acquire, effect, wait_ms, std::move(answer));
  });
}

void NodeCoordinator::answer_acquire(const locks::Acquire& acquire, const locks::Effect& effect,
                                     std::uint32_t wait_ms, Done<wire::LockAnswer> done) {
  using Kind = locks::Effect::Kind;
  const locks::Locks& all = machine().locks();
  if (effect.kind == Kind::no_lease) return done(no_lease(acquire.request.lease));
  if (effect.kind == Kind::busy || effect.kind == Kind::deadlock) {
    wire::LockAnswer answer =
        lock_answer(effect.kind == Kind::busy ? wire::LockState::busy : wire::LockState::deadlock);
    answer.__set_holder(shown(*all.holder_of(acquire.name), all));
    if (effect.kind == Kind::deadlock) answer.__set_cycle(effect.cycle);
    return done(std::move(answer));
  }
  const locks::Entry* const first = all.find(acquire.request);
  if (first != nullptr && (first->name != acquire.name || first->shared != acquire.shared ||
                           first->transaction != acquire.transaction))
    return done(refusal(
        Problem::Code::invalid,
        fmt::format(
            "number {} of this lease is another request, for {}: give each request a number of its own",
            acquire.request.number, quoted(first->name))));
  leading_->locks().await(acquire.request, wait_ms, std::move(done));
}

// A transaction that has only read writes no record, which would show that this node still leads. If another one does, it
// may have passed the locks on while the transaction was reading.
AnswerDone NodeCoordinator::once_confirmed(AnswerDone done) {
  return [this, done = std::move(done)](const txn::Answer& answer) {
    if (answer.verdict != txn::Verdict::nothing_to_commit) return done(answer);
    node_->read([done, answer](std::optional<raft::Refusal> refused) {
      done(refused ? txn::Answer{txn::Verdict::unknown} : answer);
    });
  };
}

void NodeCoordinator::release_lock(const wire::ReleaseLock& request, Done<wire::Done> done) {
  record(locks::Release{request_in(request)}, std::move(done),
         [](const locks::Effect&, auto& answer) { answer(wire::Done()); });
}

void NodeCoordinator::revoke_lock(const wire::RevokeLock& request, Done<wire::Done> done) {
  if (!leading_) return done(Failure{not_leading()});
  const locks::Entry* const holder = machine().locks().holder_of(request.name);
  if (holder == nullptr)
    return done(
        refusal(Problem::Code::not_found, fmt::format("nobody holds the lock {}", quoted(request.name))));
  const std::uint64_t token = request.token == 0 ? holder->token : static_cast<std::uint64_t>(request.token);
  const std::string otherwise =
      holder->transaction && holder->token == token
          ? fmt::format("a transaction holds {} until it has ended: `vow tx show {}` says what it waits for",
                        quoted(request.name), to_string(*holder->transaction))
          : fmt::format("{} is not held under token {} any more: look at it again", quoted(request.name),
                        token);
  record(locks::Revoke{request.name, token, fmt::format("{}: {}", request.who, request.why)}, std::move(done),
         [otherwise](const locks::Effect& effect, auto& answer) {
           if (effect.kind == locks::Effect::Kind::done) return answer(wire::Done());
           answer(refusal(Problem::Code::invalid, otherwise));
         });
}

std::vector<wire::LockShown> NodeCoordinator::list_locks(const wire::ListLocks& request) const {
  const locks::Locks& all = machine().locks();
  std::vector<wire::LockShown> found;
  for (auto at = all.queues().lower_bound(request.prefix);
       at != all.queues().end() && at->first.starts_with(request.prefix) && std::ssize(found) < request.limit;
       ++at) {
    wire::LockShown& lock = found.emplace_back();
    lock.name = at->first;
    for (const auto& [place, slot] : at->second) {
      if (lock.queue.size() == queue_shown_max) break;
      lock.queue.push_back(shown(*all.entries().at(slot), all));
    }
    lock.left_out = number(at->second.size() - lock.queue.size());
  }
  return found;
}

}  // namespace vow::services
