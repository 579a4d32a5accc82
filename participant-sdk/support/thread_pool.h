// A queue of work with threads of its own, which start with the first task. Work that waits for other work needs another
// queue.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace vow::sdk {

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

}  // namespace vow::sdk
