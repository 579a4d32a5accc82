// A thread pool that starts its threads on demand. A task must not wait for another task in the same pool.
#pragma once

#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "participant-sdk/cpp/support/semaphore.h"

namespace vow::sdk {

// Runs `work` and returns the exception that it throws, or null.
std::exception_ptr capture_exception(const auto& work) try {
  work();
  return nullptr;
} catch (...) {
  return std::current_exception();
}

// Thread-safe.
class ThreadPool {
 public:
  explicit ThreadPool(std::uint32_t max_threads) : max_threads_(max_threads) {}
  ~ThreadPool() { finish(); }
  ThreadPool(const ThreadPool&) = delete;
  ThreadPool& operator=(const ThreadPool&) = delete;

  // Queues a task, which must not throw. Throws if the pool has no thread and cannot start one.
  void post(std::function<void()> task);
  // Same as post(), but drops the task if `max_queued` tasks already wait for a thread, or after finish().
  enum class Admission : std::uint8_t { queued, full, finished };
  [[nodiscard]] Admission try_post(std::function<void()> task, std::size_t max_queued);
  // Waits for all queued tasks. Tasks posted later run inline. Must not be called from a task.
  void finish();

 private:
  void enqueue(std::unique_lock<std::mutex> lock, std::function<void()> task);
  void run();

  const std::uint32_t max_threads_;
  Semaphore wakeups_;  // one for each queued task, and after finish() one for each thread
  std::mutex mutex_;   // guards the members below
  bool finished_ = false;
  std::uint32_t running_ = 0;  // threads that are in a task
  std::deque<std::function<void()>> tasks_;
  std::vector<std::thread> threads_;
};

// Runs the functions in parallel on the calling thread and the pool, and waits for all of them. Rethrows the
// exception of the first function in the list that failed.
void run_parallel(ThreadPool& pool, std::vector<std::function<void()>> functions);

}  // namespace vow::sdk
