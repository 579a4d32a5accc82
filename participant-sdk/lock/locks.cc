// Named locks (vow/lock.h): asking for one, holding it, and having a database check its token.
#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/core/client_core.h"
#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

#include "vow/lock.h"

namespace vow {
namespace sdk {

// A request, which is released or withdrawn when this is destroyed.
struct HeldLock {
  HeldLock(client_core& of, std::string lock_name, LockRequest numbered)
      : core(of), name(std::move(lock_name)), request(std::move(numbered)) {}
  HeldLock(const HeldLock&) = delete;
  HeldLock& operator=(const HeldLock&) = delete;
  ~HeldLock() { release(); }

  // The child of a fork() leaves its parent's locks alone.
  void release() {
    if (!is_over.exchange(true) && core.is_of_this_process()) core.leases().release(request);
  }
  // The coordinator needs no word about it any more.
  void forget() {
    is_over = true;
    core.leases().forget(request);
  }

  client_core& core;
  std::shared_ptr<client_core> keeps_core;
  const std::string name;
  const LockRequest request;
  std::uint64_t token = 0;
  std::atomic<bool> is_over{false};
};

namespace {

// The coordinator answers as soon as the lock is granted. A call ends before that to find out whether it still leads.
constexpr std::chrono::milliseconds lock_call_wait{5'000};
constexpr std::chrono::milliseconds lock_ask_again{100};

Instant end_of_wait(const client_core& core, const lock_options& options) {
  constexpr std::chrono::milliseconds for_ever = std::chrono::years(30);
  return core.clock().now() + std::clamp(options.wait, std::chrono::milliseconds(0), for_ever);
}

wire::AcquireLock request_for(std::string_view name, const lock_options& options) {
  wire::AcquireLock asked;
  asked.name = name;
  asked.shared = options.shared;
  asked.owner = options.owner;
  asked.note = options.note;
  return asked;
}

std::string holder_named(const wire::LockRequestShown& holder) {
  std::string who = holder.process.empty() ? "a process that is gone" : holder.process;
  if (!holder.owner.empty()) who = holder.owner + " in " + who;
  if (!holder.xid.empty()) who += ", for transaction " + holder.xid;
  return holder.note.empty() ? who : who + " (" + holder.note + ")";
}

// Asks until the request does not wait any more, or the time is up. Ends early if its lease is lost, or at `stop`.
rpc::CallResult<wire::LockAnswer> wait_in_queue(const HeldLock& held, wire::AcquireLock& asked, Instant until,
                                                Instant give_up, const std::stop_token& stop) {
  client_core& core = held.core;
  std::stop_source either;
  const std::stop_callback at_stop(stop, [&] { either.request_stop(); });
  const std::stop_callback at_loss(held.request.lost.get_token(), [&] { either.request_stop(); });
  const auto patience = core.options().call_timeout;
  while (true) {
    const bool may_wait = core.leases().long_calls.try_acquire();
    const auto call = [&](rpc::Client at, auto done) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - core.clock().now());
      const auto wait =
          std::clamp(left, {}, may_wait && asked.queue ? lock_call_wait : std::chrono::milliseconds(0));
      asked.wait_ms = static_cast<std::int32_t>(wait.count());
      at.acquire_lock(asked, wait + patience, done);
    };
    auto answer = core.link().ask_leader<wire::LockAnswer>(call, give_up, either.get_token());
    if (may_wait) core.leases().long_calls.release();
    const wire::Problem* const why = answer ? nullptr : answer.error().problem();
    const bool has_no_room = why != nullptr && why->code == wire::ProblemCode::overloaded;
    const bool goes_on = has_no_room || (answer && answer->state == wire::LockState::waiting);
    if (!goes_on || either.stop_requested() || core.clock().now() >= until) return answer;
    if (!may_wait || has_no_room) core.pause(lock_ask_again, either.get_token());
  }
}

// Null: others hold it, and the request was not to queue. A request whose lease is lost begins again under the next one.
std::unique_ptr<HeldLock> acquire(client_core& core, wire::AcquireLock asked, const lock_options& options,
                                  Instant until) {
  // However short the wait for others is, there is time to look for the leader among members that hang.
  const auto patience = core.options().call_timeout;
  const Instant give_up =
      std::max<Instant>(until, core.clock().now() + patience * std::ssize(core.options().coordinators)) +
      patience;
  do {
    core.check_process();
    const auto begun = core.leases().begin(give_up, options.stop);
    const bool is_stopped = !begun && options.stop.stop_requested();
    if (!begun)
      throw is_stopped ? stopped("lock " + asked.name)
                       : lock_unavailable(asked.xid, asked.name, begun.error());
    auto held = std::make_unique<HeldLock>(core, asked.name, *begun);
    asked.lease = begun->lease;
    asked.number = begun->number;
    asked.holding.clear();
    for (const lock* each : options.holding) {
      if (each->inside().request.lease == asked.lease) asked.holding.push_back(each->inside().request.number);
    }
    const auto answer = wait_in_queue(*held, asked, until, give_up, options.stop);
    if (options.stop.stop_requested()) throw stopped("lock " + asked.name);
    if (core.leases().time_left(held->request).count() == 0) continue;
    if (!answer) {
      const wire::Problem* const why = answer.error().problem();
      if (why != nullptr && why->code == wire::ProblemCode::invalid)
        throw bad_options("a lock cannot be asked for like this: " + why->why,
                          "correct its name or its options");
      if (why == nullptr || why->code != wire::ProblemCode::not_found)
        throw lock_unavailable(asked.xid, asked.name, answer.error().text());
      core.leases().has_ended(asked.lease);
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
        break;  // it has ended, and the answer that said why was lost
    }
  } while (!asked.__isset.xid && core.clock().now() < give_up);
  // The first request may have been granted, and a second one would wait for it.
  if (asked.__isset.xid) throw lock_without_transaction(asked.xid, asked.name);
  throw lock_unavailable(asked.xid, asked.name,
                         "an answer or the lease was lost, and there was no time to ask again");
}

}  // namespace

std::uint64_t transaction::take_lock(std::string_view name, lock_options options) {
  if (state_ != State::working) throw is_over(xid_, name_);
  if (path_ != root_path)
    throw bad_options("lock() was called in a part of a transaction that began elsewhere",
                      "call it where the transaction is begun and committed");
  if (const auto known = locks_.find(name); known != locks_.end()) {
    if (options.shared || !known->second.is_shared) return known->second.token;
    throw bad_options(
        fmt::format("'{}' holds the lock '{}' shared, and now wants it for itself", name_, name),
        "ask for it exclusively the first time");
  }
  need_coordinator();
  has_asked_for_lock_ = true;
  if (options.owner.empty()) options.owner = name_.substr(0, 128);
  if (!options.stop.stop_possible()) options.stop = options_.stop;
  wire::AcquireLock asked = request_for(name, options);
  asked.__set_xid(tell_xid());
  const auto held =
      acquire(core_, std::move(asked), options, std::min(deadline_, end_of_wait(core_, options)));
  held->forget();
  locks_.emplace(name, OwnLock{held->token, options.shared});
  return held->token;
}

}  // namespace sdk

std::uint64_t tx::lock(std::string_view name, const lock_options& options) {
  return transaction_->take_lock(name, options);
}

vow::lock client::lock(std::string_view name, const lock_options& options) {
  auto held =
      sdk::acquire(*core_, sdk::request_for(name, options), options, sdk::end_of_wait(*core_, options));
  held->keeps_core = core_;
  return vow::lock(std::move(held));
}

std::optional<vow::lock> client::try_lock(std::string_view name, const lock_options& options) {
  wire::AcquireLock asked = sdk::request_for(name, options);
  asked.queue = false;
  auto held = sdk::acquire(*core_, std::move(asked), options, sdk::end_of_wait(*core_, options));
  if (!held) return std::nullopt;
  held->keeps_core = core_;
  return vow::lock(std::move(held));
}

lock::lock(std::unique_ptr<sdk::HeldLock> held) : held_(std::move(held)) {}
lock::lock(lock&& other) noexcept = default;
lock& lock::operator=(lock&& other) noexcept = default;
lock::~lock() = default;

const std::string& lock::name() const { return held_->name; }
std::uint64_t lock::token() const { return held_->token; }
std::stop_token lock::lost() const { return held_->request.lost.get_token(); }
bool lock::is_held() const { return time_left().count() > 0; }
std::chrono::milliseconds lock::time_left() const {
  if (!held_->core.is_of_this_process()) return {};
  return held_->core.leases().time_left(held_->request);
}
void lock::release() noexcept { held_->release(); }

// --- fences

std::string database::make_fence_table() { return "vow_fence"; }

void resource::fence(tx& in, const vow::lock& held) {
  if (held.is_held()) return fence(in, held.name(), held.token());
  const lock_lost why =
      sdk::lock_is_lost(in.inside().xid(), held.name(), "its lease has ended, or it was released or revoked");
  in.inside().has_failed(std::make_exception_ptr(why));
  throw why;
}

void resource::fence(tx& in, const std::string& lock_name, std::uint64_t token) {
  try {
    row_request about{
        .is = row_request::kind::fence, .table = {}, .key = {{"name", lock_name}}, .version = token};
    {
      const std::lock_guard guard(fence_mutex_);
      if (fence_table_.empty()) fence_table_ = database_->make_fence_table();
      about.table = fence_table_;
    }
    if (!ask(in, about))
      throw sdk::lock_is_lost(in.inside().xid(), lock_name,
                              fmt::format("{} has seen a later token than {}", name_, token));
  } catch (...) {
    in.inside().has_failed(std::current_exception());
    throw;
  }
}

}  // namespace vow
