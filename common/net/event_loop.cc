#include "common/net/event_loop.h"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <future>

#include <pthread.h>
#include <sys/eventfd.h>

#include "common/base/check.h"

namespace vow::net {
namespace {

thread_local const EventLoop* current_loop = nullptr;

event_base* new_unlocked_base() {
  const std::unique_ptr<event_config, void (*)(event_config*)> config(event_config_new(), event_config_free);
  VOW_CHECK(config != nullptr, "cannot allocate an event loop configuration");
  event_config_set_flag(config.get(), EVENT_BASE_FLAG_NOLOCK);
  event_base* const base = event_base_new_with_config(config.get());
  VOW_CHECK(base != nullptr, "cannot create an event loop: {}", std::strerror(errno));
  return base;
}

}  // namespace

Event::Event(const EventLoop& loop, int socket, short flags, std::function<void()> action)
    : action_(std::make_unique<std::function<void()>>(std::move(action))) {
  const auto call = [](evutil_socket_t, short, void* self) {
    (*static_cast<std::function<void()>*>(self))();
  };
  if (socket >= 0) flags |= EV_PERSIST;
  event_.reset(event_new(loop.base_.get(), socket, flags, call, action_.get()));
  VOW_CHECK(event_ != nullptr, "cannot allocate an event");
}

void Event::enable() {
  if (enabled_) return;
  VOW_CHECK(event_add(event_.get(), nullptr) == 0, "cannot add an event: {}", std::strerror(errno));
  enabled_ = true;
}

void Event::enable_after(std::uint64_t ms) {
  const timeval after{static_cast<time_t>(ms / 1000), static_cast<suseconds_t>(ms % 1000 * 1000)};
  VOW_CHECK(event_add(event_.get(), &after) == 0, "cannot add a timer: {}", std::strerror(errno));
  enabled_ = true;
}

void Event::disable() {
  if (!enabled_) return;
  enabled_ = false;
  event_del(event_.get());
}

Mailbox::Mailbox() : wakeup_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
  VOW_CHECK(wakeup_.is_open(), "cannot create an eventfd: {}", std::strerror(errno));
}

void Mailbox::post(std::function<void()> task) {
  std::unique_lock lock(mutex_);
  if (is_closed_) return;
  tasks_.push_back(std::move(task));
  if (tasks_.size() > 1) return;

  // Unlock first, or the woken loop would block on the mutex. From then on, the loop may be destroyed.
  const std::shared_ptr<Mailbox> self = shared_from_this();
  lock.unlock();
  ::eventfd_write(wakeup_.get(), 1);
}

EventLoop::EventLoop(const std::string& thread_name)
    : base_(new_unlocked_base(), event_base_free),
      wakeup_(*this, mailbox_->wakeup_.get(), EV_READ, [this] { run_posted(); }),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), thread_name.c_str());
}

void EventLoop::stop() {
  if (!thread_.joinable()) return;
  post([this] { event_base_loopbreak(base_.get()); });
  thread_.join();

  std::vector<std::function<void()>> dropped;  // destroyed without the lock, because a destructor may post
  const std::lock_guard lock(mailbox_->mutex_);
  mailbox_->is_closed_ = true;
  dropped.swap(mailbox_->tasks_);
}

void EventLoop::run_and_wait(const std::function<void()>& task) {
  if (is_current_thread()) {
    task();
    return;
  }

  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> finished = done->get_future();
  post([&task, done] {
    task();
    done->set_value();
  });
  finished.wait();
}

bool EventLoop::is_current_thread() const { return current_loop == this; }

void EventLoop::run() {
  current_loop = this;

  // A write to a closed connection must not end the process, which may be an application that links the SDK.
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &blocked, nullptr);

  wakeup_.enable();
  event_base_dispatch(base_.get());
}

void EventLoop::run_posted() {
  eventfd_t count = 0;
  ::eventfd_read(mailbox_->wakeup_.get(), &count);
  {
    const std::lock_guard lock(mailbox_->mutex_);
    running_.swap(mailbox_->tasks_);
  }

  for (const auto& task : running_) task();
  running_.clear();
}

}  // namespace vow::net
