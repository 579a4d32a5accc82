#include "participant-sdk/support/thread_pool.h"

#include <atomic>
#include <memory>
#include <system_error>
#include <utility>

#include <pthread.h>

namespace vow::sdk {

void Tasks::finish() {
  std::vector<std::thread> threads;
  {
    const std::lock_guard lock(mutex_);
    finished_ = true;
    threads.swap(threads_);
  }
  changed_.notify_all();
  for (std::thread& thread : threads) thread.join();
}

void Tasks::post(std::function<void()> task) {
  std::unique_lock lock(mutex_);
  if (finished_) {
    lock.unlock();
    return task();
  }
  tasks_.push_back(std::move(task));
  if (idle_ < tasks_.size() && threads_.size() < threads_max_) {
    try {
      threads_.emplace_back([this] { run(); });
      pthread_setname_np(threads_.back().native_handle(), "vow-sdk-task");
    } catch (const std::system_error&) {
      if (threads_.empty()) {
        tasks_.pop_back();
        throw;
      }
    }
  }
  lock.unlock();
  changed_.notify_one();
}

void Tasks::run() {
  while (true) {
    std::function<void()> task;
    {
      std::unique_lock lock(mutex_);
      ++idle_;
      changed_.wait(lock, [&] { return finished_ || !tasks_.empty(); });
      --idle_;
      if (tasks_.empty()) return;
      task = std::move(tasks_.front());
      tasks_.pop_front();
    }
    task();
  }
}

namespace {

// A set of functions that threads claim one at a time, so the caller never waits for a busy pool thread. A
// helper that starts late finds no work and does not touch the caller's state.
class Round {
 public:
  explicit Round(std::vector<std::function<void()>> all) : all_(std::move(all)), problems_(all_.size()) {}

  void help() {
    for (std::size_t mine = next_++; mine < all_.size(); mine = next_++) {
      problems_[mine] = exception_of(all_[mine]);
      const std::lock_guard lock(mutex_);
      if (++over_ == all_.size()) changed_.notify_one();
    }
  }
  void wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return over_ == all_.size(); });
    // Move the exceptions out, because the last helper may destroy this object while the caller is handling
    // one.
    const std::vector<std::exception_ptr> problems = std::move(problems_);
    for (const std::exception_ptr& problem : problems) {
      if (problem) std::rethrow_exception(problem);
    }
  }

 private:
  const std::vector<std::function<void()>> all_;
  std::atomic<std::size_t> next_{0};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t over_ = 0;                      // guarded by mutex_
  std::vector<std::exception_ptr> problems_;  // each written by the thread that claimed the function
};

}  // namespace

void side_by_side(Tasks& with, std::vector<std::function<void()>> all) {
  if (all.size() == 1) return all.front()();
  const std::size_t others = all.empty() ? 0 : all.size() - 1;
  const auto round = std::make_shared<Round>(std::move(all));
  for (std::size_t i = 0; i < others; ++i) with.post([round] { round->help(); });
  round->help();
  round->wait();
}

}  // namespace vow::sdk
