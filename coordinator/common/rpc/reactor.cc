#include "coordinator/common/rpc/reactor.h"

#include <algorithm>
#include <future>

#include <event2/dns.h>
#include <pthread.h>

#include "coordinator/common/base/check.h"

namespace vow::rpc {

namespace {

constexpr std::size_t read_bytes = 64u << 10;

}  // namespace

Reactor::Reactor(const std::string& thread_name) : read_buffer_(read_bytes), wake_(base_, [] {}) {
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), thread_name.c_str());
}

Reactor::~Reactor() {
  run_and_wait([this] { stopping_ = true; });
  thread_.join();
  if (resolver_ != nullptr) evdns_base_free(resolver_, 1);
}

void Reactor::schedule(Handler& handler) {
  if (is_current_thread()) {
    scheduled_.push_back(&handler);
    return;
  }
  const std::lock_guard lock(mutex_);
  posted_handlers_.push_back(&handler);
  if (posted_handlers_.size() + posted_tasks_.size() == 1) wake_.wake();
}

void Reactor::run_and_wait(const std::function<void()>& task) {
  if (is_current_thread()) return task();
  std::promise<void> done;
  {
    const std::lock_guard lock(mutex_);
    posted_tasks_.emplace_back([&] {
      task();
      done.set_value();
    });
    if (posted_handlers_.size() + posted_tasks_.size() == 1) wake_.wake();
  }
  done.get_future().wait();
}

void Reactor::cancel(const Handler& handler) {
  std::erase(scheduled_, &handler);
  std::replace(running_.begin(), running_.end(), const_cast<Handler*>(&handler),
               static_cast<Handler*>(nullptr));
  const std::lock_guard lock(mutex_);
  std::erase(posted_handlers_, &handler);
}

evdns_base* Reactor::resolver() {
  if (resolver_ == nullptr) {
    resolver_ = evdns_base_new(base_.get(), EVDNS_BASE_DISABLE_WHEN_INACTIVE);
    VOW_CHECK(resolver_ != nullptr, "cannot allocate a DNS resolver");
    // If the file is missing, evdns queries localhost. Resolution failures are reported to the calls.
    evdns_base_resolv_conf_parse(resolver_, DNS_OPTIONS_ALL, "/etc/resolv.conf");
  }
  return resolver_;
}

void Reactor::run() {
  while (!stopping_) {
    base_.run_once();
    run_posted();
    // Handlers may schedule more work, which runs before the thread waits again.
    while (!scheduled_.empty()) {
      running_.swap(scheduled_);
      for (std::size_t i = 0; i < running_.size(); ++i)
        if (running_[i] != nullptr) running_[i]->on_iteration_end();
      running_.clear();
    }
  }
}

void Reactor::run_posted() {
  std::vector<std::function<void()>> tasks;
  {
    const std::lock_guard lock(mutex_);
    scheduled_.insert(scheduled_.end(), posted_handlers_.begin(), posted_handlers_.end());
    posted_handlers_.clear();
    tasks.swap(posted_tasks_);
  }
  for (const auto& task : tasks) task();
}

}  // namespace vow::rpc
