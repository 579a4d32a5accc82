// Arbitrates access to the single connection. Thread-safe.
//
// Threads that want to begin work wait in FIFO order, which avoids a thundering herd, since only one can
// write at a time. The head of the queue waits until the connection is free and no prepared branch holds the
// database. Threads that finish or list prepared branches have priority over the queue.
//
// The recorded holder of the database is only a hint, taken from this process's branches and from the last
// poll. Another process may finish that branch without notice, so the head of the queue polls every 10 ms.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>

namespace vow::sqlite {

class ConnectionQueue {
 public:
  using Clock = std::chrono::steady_clock;

  // `poll_interval` is how often the head checks whether another process has finished the branch.
  explicit ConnectionQueue(std::chrono::milliseconds poll_interval = std::chrono::milliseconds(10))
      : poll_interval_(poll_interval) {}

  // A thread's position in the queue.
  class Ticket {
   public:
    explicit Ticket(ConnectionQueue& queue) : queue_(queue) {
      const std::lock_guard lock(queue_.mutex_);
      queue_.tickets_.push_back(this);
    }
    ~Ticket() {
      const std::lock_guard lock(queue_.mutex_);
      queue_.tickets_.erase(std::find(queue_.tickets_.begin(), queue_.tickets_.end(), this));
      if (!queue_.tickets_.empty()) queue_.tickets_.front()->is_first_.notify_one();
    }
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    // Acquires the connection. Returns false on timeout or cancellation.
    [[nodiscard]] bool acquire(Clock::time_point until, const std::stop_token& stop = {}) {
      std::unique_lock lock(queue_.mutex_);
      const auto is_head = [&] { return queue_.tickets_.front() == this; };
      if (!is_first_.wait_until(lock, stop, until, is_head)) return false;

      while (queue_.is_in_use() || queue_.is_presumed_held()) {
        if (Clock::now() >= until || stop.stop_requested()) return false;
        if (queue_.is_in_use()) {
          queue_.is_free_.wait_until(lock, stop, until, [&] { return !queue_.is_in_use(); });
        } else {
          // Another process may finish the branch without notice, so wait only until the next poll.
          const Clock::time_point wake_at = std::min(until, queue_.next_poll_);
          queue_.is_free_.wait_until(lock, stop, wake_at, [&] { return !queue_.is_presumed_held(); });
        }
      }

      queue_.is_taken_ = true;
      return true;
    }

   private:
    ConnectionQueue& queue_;
    std::condition_variable_any is_first_;
  };

  // Acquires the connection ahead of the queue. Returns false on timeout.
  [[nodiscard]] bool acquire_priority(Clock::time_point until) {
    std::unique_lock lock(mutex_);
    ++priority_waiters_;
    const bool acquired = is_free_.wait_until(lock, until, [&] { return !is_taken_; });
    --priority_waiters_;
    if (acquired) is_taken_ = true;  // otherwise the current user's release() wakes the head
    return acquired;
  }
  void release() {
    const std::lock_guard lock(mutex_);
    is_taken_ = false;
    is_free_.notify_all();  // the head of the queue and the priority waiters
  }

  void set_holder(std::string holder) {
    const std::lock_guard lock(mutex_);
    holder_ = std::move(holder);
    next_poll_ = Clock::now() + poll_interval_;
  }
  void clear_holder() {
    const std::lock_guard lock(mutex_);
    holder_.clear();
    is_free_.notify_all();
  }
  // Describes why the connection is unavailable, for error messages.
  [[nodiscard]] std::string wait_reason() {
    const std::lock_guard lock(mutex_);
    return holder_.empty() ? "another branch of this process is active in it" : "it is held by " + holder_;
  }

 private:
  [[nodiscard]] bool is_in_use() const { return is_taken_ || priority_waiters_ > 0; }
  [[nodiscard]] bool is_presumed_held() const { return !holder_.empty() && Clock::now() < next_poll_; }

  const std::chrono::milliseconds poll_interval_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable_any is_free_;
  bool is_taken_ = false;
  int priority_waiters_ = 0;  // threads in acquire_priority()
  std::string holder_;        // last known holder; empty if none
  Clock::time_point next_poll_;
  std::deque<Ticket*> tickets_;
};

}  // namespace vow::sqlite
