// A bounded number of sessions on one database, kept open between branches.
//
//            take()            give_back()
//   (none) ─────────▶ leased ─────────────▶ idle ──take()──▶ leased
//                       │ lease destroyed
//                       └─────────────────▶ closed
//
// A session returns to the pool only if its user says, by give_back(), that it is as new. Otherwise it is closed. So
// the pool never hands out a session in a doubtful state. A pool that keeps none idle hands them back instead, to the
// pool of the program from which they come.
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

  // `none_free` makes the error for who has waited in vain.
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

  // The right to use a session. One thread uses it at a time.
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
    // The session was idle for some time, so it may be dead although a new one would work.
    [[nodiscard]] bool is_reused() const { return is_reused_; }
    // Closes the session and takes the next one: an idle one, or a new one.
    void replace() {
      pool_->close(std::move(session_));
      session_ = pool_->take_idle();
      is_reused_ = session_ != nullptr;
      if (!is_reused_) session_ = pool_->open_();
    }
    // To be called only if the session is as new.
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

  // What may take long, or takes another session meanwhile, leaves some places free for what it may wait for.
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

  // An eighth of the places: enough for the ends of branches to keep up with those who work.
  [[nodiscard]] std::size_t reserve() const {
    return sessions_max_ < 4 ? 0 : std::max<std::size_t>(1, sessions_max_ / 8);
  }
  // Closes all idle sessions, because one of them was found dead.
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
    place_free_.notify_all();  // some of those who wait may need more free places than this one
  }
  // The child of a fork() must not close a connection: that would end the session of its parent.
  void close(std::unique_ptr<Session> one) const {
    if (owner_ != ::getpid()) (void)one.release();
  }

  const std::size_t sessions_max_;
  const bool keeps_idle_;
  const std::function<std::unique_ptr<Session>()> open_;
  const std::function<error()> none_free_;
  const ::pid_t owner_ = ::getpid();
  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable_any place_free_;
  std::vector<std::unique_ptr<Session>> idle_;
  std::size_t leased_ = 0;
};

}  // namespace vow::sql
