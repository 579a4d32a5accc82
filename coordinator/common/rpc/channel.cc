#include "coordinator/common/rpc/channel.h"

#include <condition_variable>
#include <mutex>
#include <utility>

#include "coordinator/common/base/check.h"
#include "coordinator/common/rpc/channel_link.h"

namespace vow::rpc {

namespace {

// State of a blocking call. It is thread-local, so it remains valid if the caller resumes before the
// notifying thread has finished with it.
struct Waiting {
  std::mutex mutex;
  std::condition_variable wake;
  bool is_done = false;
};

}  // namespace

Channel::Channel(Reactor& reactor, const ChannelOptions& options)
    : reactor_(reactor), link_(std::make_unique<Link>(reactor, options)) {}

Channel::~Channel() {
  reactor_.run_and_wait([this] { link_->close(); });
}

void Channel::call(CallFrame& frame, CallTimeout timeout, CallDone done) {
  link_->call(frame, timeout, std::move(done));
}

void Channel::call_and_wait(CallFrame& frame, CallTimeout timeout, const CallDone& done) {
  VOW_CHECK(!reactor_.is_here(), "a blocking call on the reactor thread would deadlock");
  thread_local Waiting waiting;
  waiting.is_done = false;
  link_->call(frame, timeout, [&done, here = &waiting](const CallOutcome& outcome) {
    done(outcome);
    const std::lock_guard lock(here->mutex);
    here->is_done = true;
    here->wake.notify_one();
  });
  std::unique_lock lock(waiting.mutex);
  waiting.wake.wait(lock, [] { return waiting.is_done; });
}

Channel::Figures Channel::figures() const { return link_->figures(); }

}  // namespace vow::rpc
