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

#include "participant-sdk/cpp/support/owner_process.h"

#include "vow/error.h"

namespace vow::sql {

// Thread-safe. It must outlive its leases.
template <class Session>
class Pool {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;
  // Creates the error that acquire() throws on timeout.
  using ExhaustedError = std::function<error(std::size_t in_use, std::chrono::milliseconds waited)>;

  Pool(std::size_t max_sessions, bool keeps_idle, std::function<std::unique_ptr<Session>()> open,
       ExhaustedError exhausted_error)
      : max_sessions_(max_sessions),
        keeps_idle_(keeps_idle),
        open_(std::move(open)),
        exhausted_error_(std::move(exhausted_error)) {}
  ~Pool() {
    for (auto& session : idle_) close(std::move(session));
  }
  Pool(const Pool&) = delete;
  Pool& operator=(const Pool&) = delete;

  // Exclusive use of one session. Not thread-safe.
  class Lease {
   public:
    Lease(Lease&& other) noexcept
        : pool_(std::exchange(other.pool_, nullptr)),
          session_(std::move(other.session_)),
          is_reused_(other.is_reused_) {}
    Lease& operator=(Lease&&) = delete;
    ~Lease() {
      if (pool_ == nullptr) return;
      pool_->close(std::move(session_));
      pool_->free_slot();
    }

    Session& operator*() const { return *session_; }
    Session* operator->() const { return session_.get(); }
    // Returns true if the session was idle in the pool, in which case its connection may be dead.
    [[nodiscard]] bool is_reused() const { return is_reused_; }
    // Closes the session and replaces it with an idle or new one.
    void replace() {
      pool_->close(std::move(session_));
      do {
        session_ = pool_->take_idle();
      } while (session_ != nullptr && !session_->is_reusable());

      is_reused_ = session_ != nullptr;
      if (!is_reused_) session_ = pool_->open_();
    }
    // Returns the session to the pool. It must be outside a transaction.
    void release() {
      Pool* const owner = std::exchange(pool_, nullptr);
      owner->recycle(std::move(session_));
      owner->free_slot();
    }

   private:
    friend class Pool;
    explicit Lease(Pool& owner) : pool_(&owner) {}

    Pool* pool_;
    std::unique_ptr<Session> session_;
    bool is_reused_ = false;
  };

  // Waits for a session until `until`. Callers that may block, or acquire a second session, pass `headroom`
  // to leave that many slots free for the operations that they depend on.
  [[nodiscard]] Lease acquire(TimePoint until, std::size_t headroom = 0, const std::stop_token& stop = {}) {
    {
      std::unique_lock lock(mutex_);
      const auto has_slot = [&] { return leased_ + headroom < max_sessions_; };
      const auto max_wait =
          std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
      if (!has_slot() && !slot_freed_.wait_until(lock, stop, until, has_slot))
        throw exhausted_error_(leased_, max_wait);
      ++leased_;
    }

    // The lease owns the slot from here on, and frees it if no session can be opened.
    Lease slot(*this);
    slot.replace();
    return slot;
  }

  // Returns the unit of headroom: an eighth of the pool.
  [[nodiscard]] std::size_t reserve() const {
    return max_sessions_ < 4 ? 0 : std::max<std::size_t>(1, max_sessions_ / 8);
  }
  // Closes all idle sessions. Called after one of them is found dead.
  void drop_idle() {
    while (auto session = take_idle()) close(std::move(session));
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
  void recycle(std::unique_ptr<Session> session) {
    if (!owner_.is_current() || !session->is_reusable()) {
      close(std::move(session));
      return;
    }

    session->end_work();
    session->clear_deadline();
    if (!keeps_idle_) {
      session->release_to_pool();
      return;
    }

    const std::lock_guard lock(mutex_);
    idle_.push_back(std::move(session));
  }
  void free_slot() {
    {
      const std::lock_guard lock(mutex_);
      --leased_;
    }
    slot_freed_.notify_all();  // waiters differ in the headroom that they need
  }
  // After fork(), the child leaks the session, because closing it would end the parent's session.
  void close(std::unique_ptr<Session> session) const {
    if (!owner_.is_current()) (void)session.release();
  }

  const std::size_t max_sessions_;
  const bool keeps_idle_;
  const std::function<std::unique_ptr<Session>()> open_;
  const ExhaustedError exhausted_error_;
  const sdk::OwnerProcess owner_;
  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any slot_freed_;
  std::vector<std::unique_ptr<Session>> idle_;
  std::size_t leased_ = 0;
};

}  // namespace vow::sql
