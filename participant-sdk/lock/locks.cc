#include "participant-sdk/lock/locks.h"

#include <algorithm>

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"

namespace vow {
namespace sdk {
namespace {

// The long-poll duration. The coordinator responds as soon as the lock is granted; polling again detects a
// leader change.
constexpr std::chrono::milliseconds lock_call_wait{5'000};
constexpr std::chrono::milliseconds lock_ask_again{100};

std::string holder_named(const wire::LockRequestShown& holder) {
  std::string who = holder.process.empty() ? "a disconnected process" : holder.process;
  if (!holder.owner.empty()) who = holder.owner + " in " + who;
  if (!holder.xid.empty()) who += ", for transaction " + holder.xid;
  return holder.note.empty() ? who : who + " (" + holder.note + ")";
}

// Polls until the request leaves the queue or times out. Returns early on `stop` or if the lease is lost.
rpc::CallResult<wire::LockAnswer> wait_in_queue(Link& link, const HeldLock& held, wire::AcquireLock& asked,
                                                Instant until, Instant give_up, const std::stop_token& stop) {
  Runtime& runtime = held.runtime;
  std::stop_source either;
  const std::stop_callback at_stop(stop, [&] { either.request_stop(); });
  const std::stop_callback at_loss(held.request.lost.get_token(), [&] { either.request_stop(); });
  const auto patience = runtime.options().call_timeout;
  while (true) {
    const bool may_wait = held.leases.long_calls.try_acquire();
    const auto call = [&](rpc::Client at, auto done) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - runtime.clock().now());
      const auto wait =
          std::clamp(left, {}, may_wait && asked.queue ? lock_call_wait : std::chrono::milliseconds(0));
      asked.wait_ms = static_cast<std::int32_t>(wait.count());
      at.acquire_lock(asked, wait + patience, done);
    };
    auto answer = link.ask_leader<wire::LockAnswer>(call, give_up, either.get_token());
    if (may_wait) held.leases.long_calls.release();
    const wire::Problem* const why = answer ? nullptr : answer.error().problem();
    const bool has_no_room = why != nullptr && why->code == wire::ProblemCode::overloaded;
    const bool goes_on = has_no_room || (answer && answer->state == wire::LockState::waiting);
    if (!goes_on || either.stop_requested() || runtime.clock().now() >= until) return answer;
    if (!may_wait || has_no_room) runtime.pause(lock_ask_again, either.get_token());
  }
}

}  // namespace

std::unique_ptr<HeldLock> acquire_lock(Runtime& runtime, Link& link, LeaseKeeper& leases,
                                       std::string_view name, const lock_options& options, bool queue,
                                       const std::string& xid, Instant deadline) {
  wire::AcquireLock asked;
  asked.name = name;
  asked.shared = options.shared;
  asked.owner = options.owner;
  asked.note = options.note;
  asked.queue = queue;
  if (!xid.empty()) asked.__set_xid(xid);
  constexpr std::chrono::milliseconds forever = std::chrono::years(30);
  const Instant until =
      std::min<Instant>(deadline, runtime.clock().now() + std::clamp(options.wait, {}, forever));
  // Even with a short wait, allow enough time to find the leader among unresponsive members.
  const auto patience = runtime.options().call_timeout;
  const Instant give_up =
      std::max<Instant>(until,
                        runtime.clock().now() + patience * std::ssize(runtime.options().coordinators)) +
      patience;
  do {
    runtime.check_process();
    const auto begun = leases.begin(give_up, options.stop);
    const bool is_stopped = !begun && options.stop.stop_requested();
    if (!begun)
      throw is_stopped ? stopped("lock " + asked.name)
                       : lock_unavailable(asked.xid, asked.name, begun.error());
    auto held = std::make_unique<HeldLock>(runtime, leases, asked.name, *begun);
    asked.lease = begun->lease;
    asked.number = begun->number;
    asked.holding.clear();
    for (const lock* each : options.holding) {
      if (each->inside().request.lease == asked.lease) asked.holding.push_back(each->inside().request.number);
    }
    const auto answer = wait_in_queue(link, *held, asked, until, give_up, options.stop);
    if (options.stop.stop_requested()) throw stopped("lock " + asked.name);
    if (leases.time_left(held->request).count() == 0) continue;
    if (!answer) {
      const wire::Problem* const why = answer.error().problem();
      if (why != nullptr && why->code == wire::ProblemCode::invalid)
        throw bad_options("invalid lock request: " + why->why,
                          "correct the lock's name or options");
      if (why == nullptr || why->code != wire::ProblemCode::not_found)
        throw lock_unavailable(asked.xid, asked.name, answer.error().text());
      leases.has_ended(asked.lease);
      continue;
    }
    switch (answer->state) {
      case wire::LockState::held:
        held->token = static_cast<std::uint64_t>(answer->token);
        return held;
      case wire::LockState::busy:
        held->forget();
        return nullptr;
      case wire::LockState::waiting:
        throw lock_held(asked.xid, asked.name, holder_named(answer->holder));
      case wire::LockState::deadlock:
        held->forget();
        throw lock_cycle(asked.xid, fmt::join(answer->cycle, "', whose holder waits for '"));
      case wire::LockState::transaction_not_open:
        throw lock_without_transaction(asked.xid, asked.name);
      default:
        break;  // The request has ended, and the response with the reason was lost.
    }
  } while (!asked.__isset.xid && runtime.clock().now() < give_up);
  // The first request may have been granted, and a second one would wait behind it.
  if (asked.__isset.xid) throw lock_without_transaction(asked.xid, asked.name);
  throw lock_unavailable(asked.xid, asked.name,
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
  if (!held_->runtime.is_of_this_process()) return {};
  return held_->leases.time_left(held_->request);
}
void lock::release() noexcept { held_->release(); }

}  // namespace vow
