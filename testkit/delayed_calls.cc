#include "testkit/delayed_calls.h"

#include <mutex>
#include <set>
#include <utility>

namespace vow::testing {
namespace {

constexpr const char* closed_message = "the connection closed before the call was sent";

}  // namespace

struct DelayedCalls::PendingCall {
  rpc::CallFrame frame;
  rpc::CallTimeout timeout;
  rpc::CallCallback done;  // empty once invoked
};

// Shared with the timers, which may fire after close().
struct DelayedCalls::Shared {
  std::mutex mutex;               // guards the members below; held while a call is forwarded
  rpc::Caller* target = nullptr;  // null after close()
  std::set<std::shared_ptr<PendingCall>> pending;

  void forward(const std::shared_ptr<PendingCall>& call) {
    const std::lock_guard lock(mutex);
    if (pending.erase(call) == 0) return;

    // The caller may have timed out already, but the call is still delivered.
    rpc::CallCallback done = std::exchange(call->done, nullptr);
    if (done == nullptr) done = [](const rpc::CallOutcome&) {};
    target->call(call->frame, call->timeout, std::move(done));
  }
  void fail_call(const std::shared_ptr<PendingCall>& call, rpc::CallFailure::Kind kind, const char* reason) {
    rpc::CallCallback done;
    {
      const std::lock_guard lock(mutex);
      done = std::exchange(call->done, nullptr);
    }
    const rpc::CallFailure failure{kind, reason};
    if (done) done({nullptr, &failure});
  }
};

DelayedCalls::DelayedCalls(Timers& timers, rpc::Caller& target)
    : timers_(timers), shared_(std::make_shared<Shared>()) {
  shared_->target = &target;
}

void DelayedCalls::close() {
  std::set<std::shared_ptr<PendingCall>> remaining;
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->target = nullptr;
    remaining.swap(shared_->pending);
  }
  for (const auto& call : remaining) shared_->fail_call(call, rpc::CallFailure::Kind::unsent, closed_message);
}

void DelayedCalls::add(const rpc::CallFrame& frame, rpc::CallTimeout timeout, std::chrono::milliseconds delay,
                       rpc::CallCallback done) {
  const auto call = std::make_shared<PendingCall>(PendingCall{frame, timeout, std::move(done)});
  bool is_closed = false;
  {
    const std::lock_guard lock(shared_->mutex);
    is_closed = shared_->target == nullptr;
    if (!is_closed) shared_->pending.insert(call);
  }
  if (is_closed) {
    shared_->fail_call(call, rpc::CallFailure::Kind::unsent, closed_message);
    return;
  }

  timers_.schedule(delay, [shared = shared_, call] { shared->forward(call); });
  if (timeout >= delay) return;
  timers_.schedule(timeout, [shared = shared_, call] {
    shared->fail_call(call, rpc::CallFailure::Kind::no_response, "timed out: delayed by an injected fault");
  });
}

}  // namespace vow::testing
