#include "common/rpc/channel.h"

#include <condition_variable>
#include <mutex>
#include <utility>

#include "common/base/check.h"
#include "common/rpc/channel_link.h"

namespace vow::rpc {

namespace {

// State of a blocking call. It is thread-local, so it remains valid if the caller resumes before the
// notifying thread has finished with it.
struct Waiter {
  std::mutex mutex;
  std::condition_variable wake;
  bool is_done = false;
};

}  // namespace

Channel::Channel(net::EventLoop& loop, const ChannelOptions& options)
    : loop_(loop), link_(std::make_shared<Link>(loop, options)) {}

Channel::~Channel() { close(); }

void Channel::close() {
  loop_.run_and_wait([this] { link_->close(); });
}

void Channel::call(CallFrame& frame, CallTimeout timeout, CallCallback done) {
  link_->call(frame, timeout, std::move(done));
}

void Channel::call_and_wait(CallFrame& frame, CallTimeout timeout, const CallCallback& done) {
  VOW_CHECK(!loop_.is_current_thread(), "a blocking call on the loop would deadlock");

  thread_local Waiter waiter;
  waiter.is_done = false;
  link_->call(frame, timeout, [&done, target = &waiter](const CallOutcome& outcome) {
    done(outcome);
    const std::lock_guard lock(target->mutex);
    target->is_done = true;
    target->wake.notify_one();
  });

  std::unique_lock lock(waiter.mutex);
  waiter.wake.wait(lock, [] { return waiter.is_done; });
}

Channel::Stats Channel::stats() const { return link_->stats(); }

}  // namespace vow::rpc
