#include "coordinator/node/runner.h"

#include <algorithm>

#include <pthread.h>

namespace vow::node {

void Runner::start(std::unique_ptr<Node> node) {
  node_ = std::move(node);
  loop_ = std::thread([this] { run(); });
  pthread_setname_np(loop_.native_handle(), "vow-node");
}

void Runner::stop() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  if (loop_.joinable()) loop_.join();
  node_.reset();
}

bool Runner::post(Task task) {
  {
    const std::lock_guard lock(mutex_);
    if (closing_ || stopped_ || tasks_.size() >= options_.max_requests) return false;
    tasks_.push_back(std::move(task));
  }
  wake_.notify_one();
  return true;
}

void Runner::report(DiskEvent event) {
  {
    const std::lock_guard lock(mutex_);
    events_.push_back(std::move(event));
  }
  wake_.notify_one();
}

std::optional<storage::Error> Runner::stopped() const {
  const std::lock_guard lock(mutex_);
  return stopped_;
}

void Runner::run() {
  using Clock = std::chrono::steady_clock;
  std::vector<Task> tasks;
  std::vector<DiskEvent> events;
  auto next_tick = Clock::now() + options_.tick;
  auto wake_at = next_tick;
  bool more = false;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      wake_.wait_until(lock, wake_at,
                       [&] { return more || closing_ || !tasks_.empty() || !events_.empty(); });
      if (closing_) return;
      std::swap(tasks, tasks_);
      std::swap(events, events_);
    }
    hooks_.wake(*node_);
    for (DiskEvent& event : events) node_->disk_event(std::move(event));
    for (const Task& task : tasks) task(*node_);
    events.clear();
    tasks.clear();
    if (const auto now = Clock::now(); now >= next_tick) {
      hooks_.tick(*node_);
      // Missed ticks are skipped. A stall of this loop must not count as silence from its peers.
      next_tick = now + options_.tick;
    }
    more = hooks_.process(*node_);
    wake_at = next_tick;
    if (const auto delay_ms = hooks_.timer_delay_ms())
      wake_at = std::min(wake_at, Clock::now() + std::chrono::milliseconds(*delay_ms));
    if (node_->stopped()) {
      const std::lock_guard lock(mutex_);
      stopped_ = node_->stopped();
      return;
    }
  }
}

}  // namespace vow::node
