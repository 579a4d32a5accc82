// Bounded pool of sessions to one database.
//
//            acquire()          release()
//    (none) ─────────▶ leased ─────────────▶ idle ──acquire()──▶ leased
//                        │ lease destroyed
//                        └─────────────────▶ closed
//
// A session is reused only if its user calls release() to declare it clean; otherwise it is closed. The pool
// therefore never hands out a session in an unknown state. If `keeps_idle` is false, released sessions go
// back to the application's pool.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <utility>
#include <vector>

#include <unistd.h>

#include "vow/error.h"

namespace vow::sql {

// Thread-safe. It must outlive its leases.
template <class Session>
class pool {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  // `exhausted_error` creates the error that acquire() throws on timeout.
  pool(std::size_t sessions_max, bool keeps_idle, std::function<std::unique_ptr<Session>()> open,
       std::function<error()> none_free)
      : sessions_max_(sessions_max),
        keeps_idle_(keeps_idle),
        open_(std::move(open)),
        none_free_(std::move(none_free)) {}
  ~pool() {
    for (auto& each : idle_) close(std::move(each));
  }
  pool(const pool&) = delete;
  pool& operator=(const pool&) = delete;

  // Exclusive use of one session. Not thread-safe.
  class lease {
   public:
    lease(lease&& from) noexcept
        : pool_(std::exchange(from.pool_, nullptr)),
          session_(std::move(from.session_)),
          is_reused_(from.is_reused_) {}
    lease& operator=(lease&&) = delete;
    ~lease() {
      if (pool_ == nullptr) return;
      pool_->close(std::move(session_));
      pool_->free_place();
    }

    Session& operator*() const { return *session_; }
    Session* operator->() const { return session_.get(); }
    // Returns true if the session was idle in the pool, in which case its connection may be dead.
    [[nodiscard]] bool is_reused() const { return is_reused_; }
    // Closes the session and replaces it with an idle or new one.
    void replace() {
      pool_->close(std::move(session_));
      session_ = pool_->take_idle();
      is_reused_ = session_ != nullptr;
      if (!is_reused_) session_ = pool_->open_();
    }
    // Returns the session to the pool. The session must have been reset.
    void give_back() {
      pool* const to = std::exchange(pool_, nullptr);
      to->keep(std::move(session_));
      to->free_place();
    }

   private:
    friend class pool;
    explicit lease(pool& of) : pool_(&of) {}

    pool* pool_;
    std::unique_ptr<Session> session_;
    bool is_reused_ = false;
  };

  // Waits for a session until `until`. Callers that may block, or acquire a second session, pass `headroom`
  // to leave that many slots free for the operations that they depend on.
  [[nodiscard]] lease take(time_point until, std::size_t leaves_free = 0, const std::stop_token& stop = {}) {
    {
      std::unique_lock lock(mutex_);
      const auto has_place = [&] { return leased_ + leaves_free < sessions_max_; };
      if (!has_place() && !place_free_.wait_until(lock, stop, until, has_place)) throw none_free_();
      ++leased_;
    }
    lease place(*this);
    place.replace();
    return place;
  }

  // Returns the unit of headroom: an eighth of the pool, enough for phase two to keep up.
  [[nodiscard]] std::size_t reserve() const {
    return sessions_max_ < 4 ? 0 : std::max<std::size_t>(1, sessions_max_ / 8);
  }
  // Closes all idle sessions. Called after one of them is found dead.
  void drop_idle() {
    while (auto one = take_idle()) close(std::move(one));
  }
  [[nodiscard]] std::size_t idle() const {
    const std::lock_guard lock(mutex_);
    return idle_.size();
  }
  [[nodiscard]] std::size_t leased() const {
    const std::lock_guard lock(mutex_);
    return leased_;
  }

 private:
  [[nodiscard]] std::unique_ptr<Session> take_idle() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return nullptr;
    auto last = std::move(idle_.back());
    idle_.pop_back();
    return last;
  }
  void keep(std::unique_ptr<Session> one) {
    if (owner_ != ::getpid()) return close(std::move(one));
    if (!keeps_idle_) return one->hand_back();
    const std::lock_guard lock(mutex_);
    idle_.push_back(std::move(one));
  }
  void free_place() {
    {
      const std::lock_guard lock(mutex_);
      --leased_;
    }
    place_free_.notify_all();  // waiters differ in the headroom that they need
  }
  // After fork(), the child leaks the session, because closing it would end the parent's session.
  void close(std::unique_ptr<Session> one) const {
    if (owner_ != ::getpid()) (void)one.release();
  }

  const std::size_t sessions_max_;
  const bool keeps_idle_;
  const std::function<std::unique_ptr<Session>()> open_;
  const std::function<error()> none_free_;
  const ::pid_t owner_ = ::getpid();
  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any place_free_;
  std::vector<std::unique_ptr<Session>> idle_;
  std::size_t leased_ = 0;
};

}  // namespace vow::sql
