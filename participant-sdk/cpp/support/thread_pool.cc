#include "participant-sdk/cpp/support/thread_pool.h"

#include <atomic>
#include <memory>
#include <system_error>
#include <utility>

#include <pthread.h>

namespace vow::sdk {

void ThreadPool::finish() {
  std::vector<std::thread> threads;
  {
    const std::lock_guard lock(mutex_);
    finished_ = true;
    threads.swap(threads_);
  }
  for (std::size_t i = 0; i < threads.size(); ++i) wakeups_.release();
  for (std::thread& thread : threads) thread.join();
}

void ThreadPool::post(std::function<void()> task) {
  std::unique_lock lock(mutex_);
  if (finished_) {
    lock.unlock();
    task();
    return;
  }

  enqueue(std::move(lock), std::move(task));
}

ThreadPool::Admission ThreadPool::try_post(std::function<void()> task, std::size_t max_queued) {
  std::unique_lock lock(mutex_);
  if (finished_) return Admission::finished;
  // Count free threads as capacity. In a burst, tasks_ also holds the tasks that they are about to take.
  if (running_ + tasks_.size() >= max_threads_ + max_queued) return Admission::full;

  enqueue(std::move(lock), std::move(task));
  return Admission::queued;
}

void ThreadPool::enqueue(std::unique_lock<std::mutex> lock, std::function<void()> task) {
  tasks_.push_back(std::move(task));
  if (running_ + tasks_.size() > threads_.size() && threads_.size() < max_threads_) {
    try {
      threads_.emplace_back([this] { run(); });
      pthread_setname_np(threads_.back().native_handle(), "vow-sdk-task");
    } catch (const std::system_error&) {
      // The task can stay queued only if an existing thread will run it.
      if (threads_.empty()) {
        tasks_.pop_back();
        throw;
      }
    }
  }

  lock.unlock();
  wakeups_.release();
}

void ThreadPool::run() {
  while (true) {
    wakeups_.acquire();
    std::unique_lock lock(mutex_);
    if (tasks_.empty()) return;
    std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    ++running_;

    lock.unlock();
    task();
    task = nullptr;  // The destructors of its captures may block, or post further tasks.
    lock.lock();
    --running_;
  }
}

namespace {

// A set of functions that threads claim one at a time, so the caller never waits for a busy pool thread. A
// helper that starts late finds no work and does not touch the caller's state.
class ParallelBatch {
 public:
  explicit ParallelBatch(std::vector<std::function<void()>> functions)
      : functions_(std::move(functions)), errors_(functions_.size()) {}

  void drain() {
    for (std::size_t index = next_++; index < functions_.size(); index = next_++) {
      errors_[index] = capture_exception(functions_[index]);
      if (++completed_ == functions_.size()) all_completed_.release();
    }
  }
  void wait() {
    all_completed_.acquire();

    // Move the exceptions out, because the last helper may destroy this object while the caller is handling
    // one.
    const std::vector<std::exception_ptr> errors = std::move(errors_);
    for (const std::exception_ptr& failure : errors) {
      if (failure) std::rethrow_exception(failure);
    }
  }

 private:
  const std::vector<std::function<void()>> functions_;
  std::atomic<std::size_t> next_{0};
  std::atomic<std::size_t> completed_{0};
  Semaphore all_completed_;
  std::vector<std::exception_ptr> errors_;  // each written by the thread that claimed the function
};

}  // namespace

void run_parallel(ThreadPool& pool, std::vector<std::function<void()>> functions) {
  if (functions.size() <= 1) {
    for (const auto& function : functions) function();
    return;
  }

  const std::size_t helpers = functions.size() - 1;
  const auto batch = std::make_shared<ParallelBatch>(std::move(functions));
  for (std::size_t i = 0; i < helpers; ++i) pool.post([batch] { batch->drain(); });
  batch->drain();
  batch->wait();
}

}  // namespace vow::sdk
