#include "testkit/timers.h"

#include <utility>

namespace vow::testing {

Timers::~Timers() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void Timers::schedule(std::chrono::milliseconds time, Task task) {
  {
    const std::lock_guard lock(mutex_);
    tasks_.emplace(now() + time, std::move(task));
  }
  changed_.notify_all();
}

void Timers::time_jumped() {
  // Ensures that the thread is not between reading the clock and waiting.
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
}

void Timers::run() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    if (tasks_.empty()) {
      changed_.wait(lock);
    } else if (tasks_.begin()->first > now()) {
      changed_.wait_until(lock, tasks_.begin()->first - clock_.offset());
    } else {
      auto due = tasks_.extract(tasks_.begin());
      lock.unlock();
      due.mapped()();
      lock.lock();
    }
  }
}

}  // namespace vow::testing
