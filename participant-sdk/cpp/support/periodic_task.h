// A thread that calls a function at an interval until it is destroyed.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "participant-sdk/cpp/support/owner_process.h"

namespace vow::sdk {

class PeriodicTask {
 public:
  // The first call starts immediately. `task` must not throw.
  PeriodicTask(std::chrono::milliseconds interval, std::function<void()> task)
      : thread_(std::make_unique<std::jthread>(run, interval, std::move(task))) {}
  // Waits for a running call. The child of a fork() has no thread to join.
  ~PeriodicTask() {
    if (!owner_.is_current()) (void)thread_.release();
  }

 private:
  static void run(const std::stop_token& stop, std::chrono::milliseconds interval,
                  const std::function<void()>& task) {
    std::mutex mutex;
    std::condition_variable_any timer;
    while (!stop.stop_requested()) {
      task();
      std::unique_lock lock(mutex);
      timer.wait_for(lock, stop, interval, [] { return false; });
    }
  }

  const OwnerProcess owner_;
  std::unique_ptr<std::jthread> thread_;
};

}  // namespace vow::sdk
