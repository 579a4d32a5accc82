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

class line {
 public:
  using clock = std::chrono::steady_clock;

  // `poll_interval` is how often the head checks whether another process has finished the branch.
  explicit line(std::chrono::milliseconds look_every = std::chrono::milliseconds(10))
      : look_every_(look_every) {}

  // A thread's position in the queue.
  class place {
   public:
    explicit place(line& in) : in_(in) {
      const std::lock_guard lock(in_.mutex_);
      in_.places_.push_back(this);
    }
    ~place() {
      const std::lock_guard lock(in_.mutex_);
      in_.places_.erase(std::find(in_.places_.begin(), in_.places_.end(), this));
      if (!in_.places_.empty()) in_.places_.front()->is_first_.notify_one();
    }
    place(const place&) = delete;
    place& operator=(const place&) = delete;

    // Acquires the connection. Returns false on timeout or cancellation.
    [[nodiscard]] bool take(clock::time_point until, const std::stop_token& stop = {}) {
      std::unique_lock lock(in_.mutex_);
      if (!is_first_.wait_until(lock, stop, until, [&] { return in_.places_.front() == this; })) return false;
      while (in_.is_in_use() || in_.is_held_until_looked_at()) {
        if (clock::now() >= until || stop.stop_requested()) return false;
        const bool was_in_use = in_.is_in_use();
        in_.is_free_.wait_until(lock, stop, was_in_use ? until : std::min(until, in_.look_at_), [&] {
          return was_in_use ? !in_.is_in_use() : !in_.is_held_until_looked_at();
        });
      }
      in_.is_taken_ = true;
      return true;
    }

   private:
    line& in_;
    std::condition_variable_any is_first_;
  };

  // Acquires the connection ahead of the queue. Returns false on timeout.
  [[nodiscard]] bool take_between(clock::time_point until) {
    std::unique_lock lock(mutex_);
    ++between_;
    const bool is_mine = is_free_.wait_until(lock, until, [&] { return !is_taken_; });
    --between_;
    if (is_mine) is_taken_ = true;  // otherwise the current user's release() wakes the head
    return is_mine;
  }
  void give_back() {
    const std::lock_guard lock(mutex_);
    is_taken_ = false;
    is_free_.notify_all();  // the head of the queue and the priority waiters
  }

  void is_held(std::string by) {
    const std::lock_guard lock(mutex_);
    holder_ = std::move(by);
    look_at_ = clock::now() + look_every_;
  }
  void may_be_free() {
    const std::lock_guard lock(mutex_);
    holder_.clear();
    is_free_.notify_all();
  }
  // Describes why the connection is unavailable, for error messages.
  [[nodiscard]] std::string obstacle() {
    const std::lock_guard lock(mutex_);
    return holder_.empty() ? "another branch of this process is active in it" : "it is held by " + holder_;
  }

 private:
  [[nodiscard]] bool is_in_use() const { return is_taken_ || between_ > 0; }
  [[nodiscard]] bool is_held_until_looked_at() const { return !holder_.empty() && clock::now() < look_at_; }

  const std::chrono::milliseconds look_every_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable_any is_free_;
  bool is_taken_ = false;
  int between_ = 0;     // threads in acquire_priority()
  std::string holder_;  // last known holder; empty if none
  clock::time_point look_at_;
  std::deque<place*> places_;
};

}  // namespace vow::sqlite
