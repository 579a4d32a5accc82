#include "participant-sdk/cpp/lock/locks.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow {
namespace sdk {
namespace {

// The long-poll duration. The coordinator responds as soon as the lock is granted; polling again detects a
// leader change.
constexpr std::chrono::milliseconds lock_call_wait{5'000};
constexpr std::chrono::milliseconds lock_retry_delay{100};

std::string describe_holder(const wire::LockRequestInfo& holder) {
  std::string text = holder.process.empty() ? "a disconnected process" : holder.process;
  if (!holder.owner.empty()) text = holder.owner + " in " + text;
  if (!holder.xid.empty()) text += ", for transaction " + holder.xid;
  return holder.note.empty() ? text : text + " (" + holder.note + ")";
}

// Polls until the request leaves the queue or times out. Returns early on `stop` or if the lease is lost.
rpc::CallResult<wire::AcquireLockResponse> wait_in_queue(CoordinatorSession& session, const HeldLock& held,
                                                         wire::AcquireLockRequest& request, Instant until,
                                                         Instant hard_deadline, const std::stop_token& stop) {
  Runtime& runtime = held.runtime;
  std::stop_source cancel;
  const std::stop_callback on_stop(stop, [&] { cancel.request_stop(); });
  const std::stop_callback on_loss(held.request.lost.get_token(), [&] { cancel.request_stop(); });

  const auto call_timeout = runtime.options().call_timeout;
  while (true) {
    // Without a permit for a long poll, request the state without waiting, and sleep between requests.
    const bool may_wait = held.leases.long_polls.try_acquire();
    const auto call = [&](rpc::Client rpc_client, auto done) {
      const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - runtime.clock().now());
      const auto max_wait = may_wait && request.queue ? lock_call_wait : std::chrono::milliseconds(0);
      const auto wait = std::clamp(remaining, {}, max_wait);
      request.wait_ms = static_cast<std::int32_t>(wait.count());
      rpc_client.acquire_lock(request, wait + call_timeout, std::move(done));
    };
    auto response = session.request_idempotent<wire::AcquireLockResponse>(call, hard_deadline,
                                                                          cancel.get_token(), OnOutage::fail);
    if (may_wait) held.leases.long_polls.release();

    const wire::Error* const cause = response ? nullptr : response.error().server_error();
    const bool is_overloaded = cause != nullptr && cause->code == wire::ErrorCode::overloaded;
    const bool is_pending = is_overloaded || (response && response->state == wire::LockState::waiting);
    if (!is_pending || cancel.stop_requested() || runtime.clock().now() >= until) return response;
    if (!may_wait || is_overloaded) runtime.sleep_for(lock_retry_delay, cancel.get_token());
  }
}

// Extends even a short wait by enough time to find the leader among unresponsive members.
Instant allow_for_discovery(const Runtime& runtime, Clusters& clusters, Instant until) {
  std::ptrdiff_t members = 0;
  for (const CoordinatorSession& session : clusters.sessions()) {
    members = std::max(members, std::ssize(session.endpoints()));
  }
  const auto call_timeout = runtime.options().call_timeout;
  return std::max<Instant>(until, runtime.clock().now() + call_timeout * members) + call_timeout;
}

CoordinatorSession& await_home(const Runtime& runtime, Clusters& clusters,
                               const wire::AcquireLockRequest& request, Instant until,
                               const std::stop_token& stop) {
  runtime.throw_if_forked();

  // The home is among the unidentified clusters, so waiting is pointless if all of them deny access.
  const auto may_appear = [](const CoordinatorSession& session) {
    return session.cluster_id() == 0 && session.denial().empty();
  };
  do {
    const Instant next_check = std::min<Instant>(until, runtime.clock().now() + lock_retry_delay);
    CoordinatorSession* const home = clusters.resolve({.home = true}, next_check, stop, OnOutage::fail);
    if (home != nullptr) return *home;
    if (std::ranges::none_of(clusters.sessions(), may_appear)) {
      clusters.throw_if_denied({.home = true}, "lock " + request.name);
    }
  } while (runtime.clock().now() < std::min(until, clusters.outage_deadline()) && !stop.stop_requested() &&
           !clusters.is_stopping());

  if (stop.stop_requested()) throw stopped("lock " + request.name);
  throw lock_unavailable(request.xid, request.name, clusters.last_error({.home = true}));
}

wire::AcquireLockRequest make_acquire_request(std::string_view name, const lock_options& options, bool queue,
                                              const std::string& xid) {
  wire::AcquireLockRequest request;
  request.name = name;
  request.shared = options.shared;
  request.owner = options.owner;
  request.note = options.note;
  request.queue = queue;
  if (!xid.empty()) request.__set_xid(xid);
  return request;
}

// Sets the lease and the number of one attempt, and lists the caller's locks under that lease.
void assign_ticket(wire::AcquireLockRequest& request, const LockRequest& ticket,
                   const lock_options& options) {
  request.lease = ticket.lease;
  request.number = ticket.number;

  request.holding.clear();
  for (const lock* item : options.holding) {
    const LockRequest& other = item->impl().request;
    if (other.lease == request.lease) request.holding.push_back(other.number);
  }
}

// Throws the exception for a failed request, unless the leader no longer knows the lease.
void throw_unless_lease_missing(const wire::AcquireLockRequest& request, const rpc::CallError& failure) {
  const wire::Error* const cause = failure.server_error();
  if (cause != nullptr && cause->code == wire::ErrorCode::not_found) return;

  if (cause != nullptr && cause->code == wire::ErrorCode::invalid) {
    throw bad_options("invalid lock request: " + cause->message, "correct the lock's name or options");
  }
  if (is_denial(cause)) throw access_denied("lock " + request.name, cause->message);
  throw lock_unavailable(request.xid, request.name, failure.message());
}

}  // namespace

std::unique_ptr<HeldLock> acquire_lock(Runtime& runtime, Clusters& clusters, LeaseKeeper& leases,
                                       std::string_view name, const lock_options& options, bool queue,
                                       const std::string& xid, Instant deadline) {
  wire::AcquireLockRequest request = make_acquire_request(name, options, queue, xid);

  // `until` ends the wait in the queue, and `hard_deadline` the attempts to reach the leader.
  const Instant until = std::min<Instant>(deadline, runtime.clock().now() + bounded(options.wait));
  const Instant hard_deadline = allow_for_discovery(runtime, clusters, until);
  CoordinatorSession& session = await_home(runtime, clusters, request, hard_deadline, options.stop);

  // Each attempt is a new request. Unless it is returned or detached, `held` cancels that request.
  do {
    runtime.throw_if_forked();
    const auto ticket = leases.begin(session, hard_deadline, options.stop);
    if (!ticket) {
      if (options.stop.stop_requested()) throw stopped("lock " + request.name);
      session.throw_if_denied("lock " + request.name);
      throw lock_unavailable(request.xid, request.name, ticket.error());
    }
    auto held = std::make_unique<HeldLock>(runtime, leases, request.name, *ticket);
    assign_ticket(request, *ticket, options);

    const auto response = wait_in_queue(session, *held, request, until, hard_deadline, options.stop);
    if (options.stop.stop_requested()) throw stopped("lock " + request.name);

    // Even a granted lock is void if its lease was lost meanwhile.
    if (leases.time_left(held->request).count() == 0) continue;
    if (!response) {
      session.throw_if_denied("lock " + request.name);
      throw_unless_lease_missing(request, response.error());
      leases.mark_expired(request.lease);
      continue;
    }

    switch (response->state) {
      case wire::LockState::held:
        held->token = static_cast<std::uint64_t>(response->token);
        return held;
      case wire::LockState::busy:
        held->detach();
        return nullptr;
      case wire::LockState::waiting:
        throw lock_held(request.xid, request.name, describe_holder(response->holder));
      case wire::LockState::deadlock:
        held->detach();
        throw lock_cycle(request.xid, fmt::join(response->cycle, " -> "), request.name);
      case wire::LockState::transaction_not_open:
        throw lock_without_transaction(request.xid, request.name);
      default:
        break;  // The request has ended, and the response with the reason was lost.
    }
  } while (!request.__isset.xid && runtime.clock().now() < hard_deadline);

  // A transaction makes only one attempt: its request may have been granted, and a second would wait behind
  // it.
  if (request.__isset.xid) throw lock_without_transaction(request.xid, request.name);
  throw lock_unavailable(request.xid, request.name,
                         "a response or the lease was lost, and no time remained to retry");
}

}  // namespace sdk

lock::lock(std::unique_ptr<sdk::HeldLock> held) : held_(std::move(held)) {}
lock::lock(lock&& other) noexcept = default;
lock& lock::operator=(lock&& other) noexcept = default;
lock::~lock() = default;

const std::string& lock::name() const { return held_->name; }
std::uint64_t lock::token() const { return held_->token; }
std::stop_token lock::lost() const { return held_->request.lost.get_token(); }
bool lock::is_held() const { return time_left().count() > 0; }
std::chrono::milliseconds lock::time_left() const {
  if (!held_->runtime.is_owner_process()) return {};
  return held_->leases.time_left(held_->request);
}
void lock::release() noexcept { held_->release(); }

}  // namespace vow
