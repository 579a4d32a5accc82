#include "tests/sim/coordinator/lock_client.h"

#include <fmt/format.h>

#include "coordinator/service/node_coordinator.h"

namespace vow::sim::coordinator {

using services::LockApi;
using services::NodeCoordinator;

Locker::Locker(const Surroundings& around, NodeId id, std::string name, const Habits& habits,
               LockChecker& checker, const Business& business, Random random)
    : Client(around, id, std::move(name), habits, random),
      locks_(checker),
      business_(business),
      own_clock_(around.world, 0) {
  own_clock_.set_speed(random_.between(960, 1'040));
  locks_.add_process([this] {
    std::vector<locks::Request> believed;
    for (const auto& [request, token, read] : held_) {
      if (has(request.lease) && !revoked_.contains(request.number))
        believed.push_back({locks::LeaseId(static_cast<std::uint64_t>(request.lease)),
                            static_cast<std::uint64_t>(request.number)});
    }
    return believed;
  });
}

void Locker::crashed() {
  Client::crashed();
  until_ms_ = 0;
  held_.clear();
}

template <class Asked, class Answer>
void Locker::send(void (LockApi::*call)(const Asked&, services::Done<Answer>), Asked request, auto done) {
  using Told = Result<Answer, services::Problem>;
  ask<Told>(
      somebody(), 2 * habits_.patience,
      [call, request, when_sent = locks_.term()](NodeCoordinator& at,
                                                 const std::function<void(Told)>& reply) {
        (at.locks().*call)(request, [&at, reply, when_sent](Told told) {
          if (std::is_same_v<Asked, wire::OfLease> && told.ok())
            LockChecker::check_renewal(when_sent, at.leading()->term());
          reply(std::move(told));
        });
      },
      [this, done](const std::optional<Told>& told) {
        if (told && !told->ok() && told->error().code == services::Problem::Code::not_ready) look_elsewhere();
        done(told && told->ok() ? std::optional(told->value()) : std::nullopt);
      });
}

void Locker::open_lease() {
  wire::OpenLease open;
  open.process = name();
  open.ttl_ms = ttl_ms_ = static_cast<std::int32_t>(random_.between(rounds_left_ ? 3'000 : 200, 4'000));
  send(&LockApi::open_lease, open, [this, sent_ms = now_ms()](const std::optional<wire::Lease>& opened) {
    if (!opened) return after(around(random_, habits_.retry), [this] { begin_round(); });
    lease_ = opened->lease;
    until_ms_ = sent_ms + static_cast<std::uint64_t>(ttl_ms_);
    last_number_ = 0;
    revoked_.clear();
    renew(lease_);
    begin_round();
  });
}

void Locker::renew(std::int64_t lease) {
  if (is_through()) return;
  if (!has(lease)) return world_.happened(Rare::lease_lost);
  wire::OfLease request;
  request.lease = lease;
  send(&LockApi::renew_lease, request,
       [this, lease, sent_ms = now_ms()](const std::optional<wire::Lease>& renewed) {
         if (!renewed || !has(lease)) return;
         until_ms_ = std::max(until_ms_, sent_ms + static_cast<std::uint64_t>(ttl_ms_));
         revoked_.insert(renewed->revoked.begin(), renewed->revoked.end());
         if (!revoked_.empty()) world_.happened(Rare::lock_revoked);
       });
  after(static_cast<Time>(ttl_ms_) * millisecond / 5, [this, lease] { renew(lease); });
}

wire::AcquireLock Locker::draw_request() {
  wire::AcquireLock request;
  request.lease = lease_;
  request.number = ++last_number_;
  request.name = fmt::format("l{}", random_.below(3));
  request.shared = random_.chance(0.3);
  request.queue = rounds_left_ || random_.chance(0.9);
  request.wait_ms = static_cast<std::int32_t>(habits_.patience / millisecond);
  for (const Held& each : held_) request.holding.push_back(each.request.number);
  return request;
}

void Locker::begin_round() {
  if (is_through()) return;
  if (!has(lease_)) return open_lease();
  if (!rounds_left_) meddle();
  acquire(draw_request());
}

void Locker::meddle() {
  if (random_.chance(0.4) && !business_.begun.empty()) {
    wire::AcquireLock request = draw_request();
    if (random_.chance(0.8)) request.name = fmt::format("t{}", random_.below(4));
    request.__set_xid(to_string(business_.begun.back()));
    send(&LockApi::acquire_lock, request, [](const auto&) {});
  }
  if (random_.chance(0.05)) {
    wire::RevokeLock revoke;
    revoke.name = fmt::format("l{}", random_.below(3));
    send(&LockApi::revoke_lock, revoke, [](const auto&) {});
  }
}

void Locker::acquire(const wire::AcquireLock& request) {
  send(&LockApi::acquire_lock, request, [this, request](const std::optional<wire::LockAnswer>& answer) {
    const auto state = answer ? answer->state : wire::LockState::waiting;
    if (state == wire::LockState::deadlock) world_.happened(Rare::lock_deadlock);
    if (state == wire::LockState::waiting && has(request.lease) && (rounds_left_ || random_.chance(0.9)))
      return after(around(random_, habits_.retry / 2), [this, request] { acquire(request); });
    if (state != wire::LockState::held) {
      release(request);
      return end_round();
    }
    const auto token = static_cast<std::uint64_t>(answer->token);
    held_.push_back({request, token, locks_.read(request.name, token)});
    locks_.check_beliefs();
    if (held_.size() == 1 && random_.chance(0.3)) return acquire(draw_request());
    after(around(random_, !rounds_left_ && random_.chance(0.2) ? 3 * second : 100 * millisecond),
          [this] { end_round(); });
  });
}

void Locker::end_round() {
  if (rounds_left_ && !held_.empty()) --*rounds_left_;
  for (const Held& each : std::exchange(held_, {})) {
    if (!each.request.shared) locks_.write(each.request.name, each.token, each.read + 1);
    release(each.request);
  }
  after(around(random_, habits_.retry), [this] { begin_round(); });
}

void Locker::release(const wire::AcquireLock& request) {
  if (!has(request.lease)) return;
  wire::ReleaseLock asked;
  asked.lease = request.lease;
  asked.number = request.number;
  send(&LockApi::release_lock, asked, [this, request](const std::optional<wire::Done>& done) {
    if (!done) after(around(random_, habits_.retry), [this, request] { release(request); });
  });
}

}  // namespace vow::sim::coordinator
