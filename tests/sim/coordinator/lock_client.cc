#include "tests/sim/coordinator/lock_client.h"

#include <fmt/format.h>

#include "coordinator/service/node_coordinator.h"

namespace vow::sim::coordinator {

using services::LockApi;
using services::NodeCoordinator;

LockClient::LockClient(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
                       LockChecker& checker, const Registry& registry, Random random)
    : Client(env, id, std::move(name), timeouts, random),
      locks_(checker),
      registry_(registry),
      own_clock_(env.world, 0) {
  own_clock_.set_speed(random_.between(960, 1'040));
  locks_.add_process([this] {
    std::vector<locks::Request> believed;
    for (const auto& [request, token, read] : held_) {
      if (is_lease_valid(request.lease) && !revoked_.contains(request.number))
        believed.push_back({locks::LeaseId(static_cast<std::uint64_t>(request.lease)),
                            static_cast<std::uint64_t>(request.number)});
    }
    return believed;
  });
}

void LockClient::on_crash() {
  Client::on_crash();
  lease_expiry_ms_ = 0;
  held_.clear();
}

template <class RequestType, class ResponseType>
void LockClient::send(void (LockApi::*method)(const RequestType&, services::Callback<ResponseType>),
                      const RequestType& request, const auto& done) {
  using CallResult = Result<ResponseType, services::Error>;
  send_request<CallResult>(
      pick_target(), 2 * timeouts_.request,
      [this, method, request, term_when_sent = locks_.term()](NodeCoordinator& coordinator,
                                                              const std::function<void(CallResult)>& reply) {
        (coordinator.locks().*method)(
            request, with_context(wait_context(), [&coordinator, reply, term_when_sent](CallResult result) {
              if (std::is_same_v<RequestType, wire::LeaseRequest> && result.ok())
                LockChecker::check_renewal(term_when_sent, coordinator.leader_state()->term());
              reply(std::move(result));
            }));
      },
      [this, done](const std::optional<CallResult>& result) {
        if (result && !result->ok() && result->error().code == services::Error::Code::not_ready)
          forget_leader();
        done(result && result->ok() ? std::optional(result->value()) : std::nullopt);
      });
}

void LockClient::open_lease() {
  wire::OpenLeaseRequest open;
  open.process = name();
  open.ttl_ms = ttl_ms_ = static_cast<std::int32_t>(random_.between(rounds_left_ ? 3'000 : 200, 4'000));
  send(&LockApi::open_lease, open, [this, sent_ms = now_ms()](const std::optional<wire::Lease>& opened) {
    if (!opened) return after(jitter(random_, timeouts_.backoff), [this] { begin_round(); });
    lease_ = opened->lease;
    lease_expiry_ms_ = sent_ms + static_cast<std::uint64_t>(ttl_ms_);
    last_number_ = 0;
    revoked_.clear();
    renew(lease_);
    begin_round();
  });
}

void LockClient::renew(std::int64_t lease) {
  if (is_finished()) return;
  if (!is_lease_valid(lease)) return world_.record_event(Rare::lease_lost);
  wire::LeaseRequest request;
  request.lease = lease;
  send(&LockApi::renew_lease, request,
       [this, lease, sent_ms = now_ms()](const std::optional<wire::Lease>& renewed) {
         if (!renewed || !is_lease_valid(lease)) return;
         lease_expiry_ms_ = std::max(lease_expiry_ms_, sent_ms + static_cast<std::uint64_t>(ttl_ms_));
         revoked_.insert(renewed->revoked.begin(), renewed->revoked.end());
         if (!revoked_.empty()) world_.record_event(Rare::lock_revoked);
       });
  after(static_cast<Time>(ttl_ms_) * millisecond / 5, [this, lease] { renew(lease); });
}

wire::AcquireLockRequest LockClient::draw_request() {
  wire::AcquireLockRequest request;
  request.lease = lease_;
  request.number = ++last_number_;
  request.name = fmt::format("l{}", random_.below(3));
  request.shared = random_.chance(0.3);
  request.queue = rounds_left_ || random_.chance(0.9);
  request.wait_ms = static_cast<std::int32_t>(timeouts_.request / millisecond);
  for (const HeldLock& held : held_) request.holding.push_back(held.request.number);
  return request;
}

void LockClient::begin_round() {
  if (is_finished()) return;
  if (!is_lease_valid(lease_)) return open_lease();
  if (!rounds_left_) send_extra_requests();
  acquire(draw_request());
}

void LockClient::send_extra_requests() {
  if (random_.chance(0.4) && !registry_.transactions.empty()) {
    wire::AcquireLockRequest request = draw_request();
    if (random_.chance(0.8)) request.name = fmt::format("t{}", random_.below(4));
    request.__set_xid(to_string(registry_.transactions.back()));
    send(&LockApi::acquire_lock, request, [](const auto&) {});
  }
  if (random_.chance(0.05)) {
    wire::RevokeLockRequest revoke;
    revoke.name = fmt::format("l{}", random_.below(3));
    send(&LockApi::revoke_lock, revoke, [](const auto&) {});
  }
}

void LockClient::acquire(const wire::AcquireLockRequest& request) {
  send(&LockApi::acquire_lock, request,
       [this, request](const std::optional<wire::AcquireLockResponse>& response) {
         const auto state = response ? response->state : wire::LockState::waiting;
         if (state == wire::LockState::deadlock) world_.record_event(Rare::lock_deadlock);
         if (state == wire::LockState::waiting && is_lease_valid(request.lease) &&
             (rounds_left_ || random_.chance(0.9)))
           return after(jitter(random_, timeouts_.backoff / 2), [this, request] { acquire(request); });
         if (state != wire::LockState::held) {
           release(request);
           return end_round();
         }
         const auto token = static_cast<std::uint64_t>(response->token);
         held_.push_back({request, token, locks_.read(request.name, token)});
         locks_.check_holders();
         if (held_.size() == 1 && random_.chance(0.3)) return acquire(draw_request());
         after(jitter(random_, !rounds_left_ && random_.chance(0.2) ? 3 * second : 100 * millisecond),
               [this] { end_round(); });
       });
}

void LockClient::end_round() {
  if (rounds_left_ && !held_.empty()) --*rounds_left_;
  for (const HeldLock& held : std::exchange(held_, {})) {
    if (!held.request.shared) locks_.write(held.request.name, held.token, held.read + 1);
    release(held.request);
  }
  after(jitter(random_, timeouts_.backoff), [this] { begin_round(); });
}

void LockClient::release(const wire::AcquireLockRequest& request) {
  if (!is_lease_valid(request.lease)) return;
  wire::ReleaseLockRequest release_request;
  release_request.lease = request.lease;
  release_request.number = request.number;
  send(&LockApi::release_lock, release_request, [this, request](const std::optional<wire::Empty>& done) {
    if (!done) after(jitter(random_, timeouts_.backoff), [this, request] { release(request); });
  });
}

}  // namespace vow::sim::coordinator
