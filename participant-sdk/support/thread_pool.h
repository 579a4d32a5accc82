// A queue of work with threads of its own, which start with the first task. Work that waits for other work needs another
// queue.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace vow::sdk {

// Runs `work` and returns the exception that it throws, or null.
std::exception_ptr exception_of(const auto& work) try {
  work();
  return nullptr;
} catch (...) {
  return std::current_exception();
}

// Thread-safe.
class Tasks {
 public:
  explicit Tasks(std::uint32_t threads_max) : threads_max_(threads_max) {}
  ~Tasks() { finish(); }
  Tasks(const Tasks&) = delete;
  Tasks& operator=(const Tasks&) = delete;

  // `task` must not throw. Throws if there is no thread for it, and none can be started.
  void post(std::function<void()> task);
  // Waits for all tasks that were posted. Later ones run at once, on the thread that posts them. A task must
  // not call this.
  void finish();
  [[nodiscard]] bool has_finished() {
    const std::lock_guard lock(mutex_);
    return finished_;
  }

 private:
  void run();

  const std::uint32_t threads_max_;
  std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  bool finished_ = false;
  std::uint32_t idle_ = 0;
  std::deque<std::function<void()>> tasks_;
  std::vector<std::thread> threads_;
};

// Runs each of them once, here or wherever a thread is free; returns when
// all are over. If some throw, throws what the first of those did.
void side_by_side(Tasks& with, std::vector<std::function<void()>> all);

}  // namespace vow::sdk
