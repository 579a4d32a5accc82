// Who may use the one connection next.
//
// Threads that want to begin work wait in line, in the order in which they came. Only one can write at a
// time, and if all of them looked whenever something changes, nearly all would look in vain. The first in
// line waits until nobody uses the connection and no prepared branch holds the database. Threads that end a
// prepared branch, or look for one, go first: the line waits for them.
//
// Whether a branch holds the database is only a hint, which comes from this process's own branches and from
// the last look. Another process may have ended that branch without telling. So the first in line looks again
// every 10 ms.
//
// Thread-safe.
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

  // `look_every`: how often the first in line looks whether another process has ended the prepared branch.
  explicit line(std::chrono::milliseconds look_every = std::chrono::milliseconds(10))
      : look_every_(look_every) {}

  // The place of one thread that wants to begin work.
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

    // Returns false if its turn did not come in time.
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

  // For a thread that does not want to begin work. It does not stand in line.
  [[nodiscard]] bool take_between(clock::time_point until) {
    std::unique_lock lock(mutex_);
    ++between_;
    const bool is_mine = is_free_.wait_until(lock, until, [&] { return !is_taken_; });
    --between_;
    if (is_mine) is_taken_ = true;  // if not, the current user gives it back and notifies the first in line
    return is_mine;
  }
  void give_back() {
    const std::lock_guard lock(mutex_);
    is_taken_ = false;
    is_free_.notify_all();  // the first in line, and those between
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
  // Why one waits.
  [[nodiscard]] std::string obstacle() {
    const std::lock_guard lock(mutex_);
    return holder_.empty() ? "another branch of this process is at work in it" : "it is held by " + holder_;
  }

 private:
  [[nodiscard]] bool is_in_use() const { return is_taken_ || between_ > 0; }
  [[nodiscard]] bool is_held_until_looked_at() const { return !holder_.empty() && clock::now() < look_at_; }

  const std::chrono::milliseconds look_every_;
  std::mutex mutex_;  // guards what follows
  std::condition_variable_any is_free_;
  bool is_taken_ = false;
  int between_ = 0;     // how many wait in take_between()
  std::string holder_;  // as far as is known; empty: nobody
  clock::time_point look_at_;
  std::deque<place*> places_;
};

}  // namespace vow::sqlite
