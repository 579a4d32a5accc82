// Where one transaction has work, for the search for deadlocks (deadlock_reporter.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {

// Thread-safe. One thread works in the transaction; the watch looks, and may end that thread's wait.
class WatchedWork {
 public:
  using Instant = std::chrono::steady_clock::time_point;
  struct Session {
    std::string resource;
    std::int64_t number = 0;  // branch::session_number()
  };

  // `elsewhere`: resources where other processes work for it.
  WatchedWork(std::string xid, std::uint64_t begun_ms, std::vector<std::string> elsewhere)
      : xid_(std::move(xid)), begun_ms_(begun_ms), works_in_(std::move(elsewhere)) {}

  [[nodiscard]] const std::string& xid() const { return xid_; }
  // When the first attempt at the same work began, by the coordinator's clock.
  [[nodiscard]] std::uint64_t begun_ms() const { return begun_ms_; }
  [[nodiscard]] Instant since() const { return since_; }

  // --- for the transaction

  // Its work in this resource begins. It may have to wait for a connection, or for the database as a whole.
  void enters(const std::string& resource) {
    const std::lock_guard lock(mutex_);
    entering_ = resource;
    entering_since_ = std::chrono::steady_clock::now();
  }
  // It has begun there.
  void has_entered(std::int64_t session) {
    const std::lock_guard lock(mutex_);
    works_in_.push_back(entering_);
    if (session != 0) sessions_.push_back({entering_, session});
    entering_.clear();
  }
  void has_not_entered() {
    const std::lock_guard lock(mutex_);
    entering_.clear();
  }
  // While this lives, the transaction asks its database for that row.
  class Asking {
   public:
    Asking(WatchedWork& work, const row_request& row) : work_(work) { set(&row); }
    Asking(const Asking&) = delete;
    ~Asking() { set(nullptr); }

   private:
    void set(const row_request* row) {
      const std::lock_guard lock(work_.mutex_);
      work_.row_ = row;
    }
    WatchedWork& work_;
  };
  // Ends the wait before has_entered().
  [[nodiscard]] std::stop_token gives_way() const { return stop_.get_token(); }
  // From now on nobody interrupts it. Returns whom it has to give way to; empty: nobody.
  [[nodiscard]] std::string ends() {
    const std::lock_guard interrupting(interrupting_);
    const std::lock_guard lock(mutex_);
    is_over_ = true;
    return gives_way_to_;
  }

  // --- for the watch

  [[nodiscard]] bool is_over() const {
    const std::lock_guard lock(mutex_);
    return is_over_;
  }
  [[nodiscard]] std::vector<Session> sessions() const {
    const std::lock_guard lock(mutex_);
    return is_over_ ? std::vector<Session>() : sessions_;
  }
  // The resource that it has been entering for so long; empty: none.
  [[nodiscard]] std::string entering(std::chrono::milliseconds at_least) const {
    const std::lock_guard lock(mutex_);
    const bool is_long = std::chrono::steady_clock::now() - entering_since_ >= at_least;
    return is_long && !is_over_ ? entering_ : std::string();
  }
  // The row that it asks for now, for people; empty: none.
  [[nodiscard]] std::string row() const {
    const std::lock_guard lock(mutex_);
    return row_ == nullptr ? std::string() : row_named(*row_);
  }
  // Where it has work, here and elsewhere.
  [[nodiscard]] std::vector<std::string> works_in() const {
    const std::lock_guard lock(mutex_);
    return works_in_;
  }
  // It cannot commit any more. What its thread waits for in that resource ends now: `interrupt` is called unless the
  // transaction has begun to end, and the transaction waits until it has returned.
  void give_way(const std::string& to, const std::string& resource,
                const std::function<void(const Session& which)>& interrupt) {
    const std::unique_lock interrupting(interrupting_, std::try_to_lock);
    if (!interrupting) return;  // it is being interrupted, or ends
    {
      const std::lock_guard lock(mutex_);
      if (is_over_) return;
      gives_way_to_ = to;
    }
    stop_.request_stop();
    for (const Session& each : sessions())
      if (each.resource == resource) interrupt(each);
  }

 private:
  const std::string xid_;
  const std::uint64_t begun_ms_;
  const Instant since_ = std::chrono::steady_clock::now();
  std::stop_source stop_;
  std::mutex interrupting_;   // held while a database is told; locked before the other
  mutable std::mutex mutex_;  // guards what follows
  std::vector<std::string> works_in_;
  std::vector<Session> sessions_;
  std::string entering_;
  const row_request* row_ = nullptr;
  Instant entering_since_;
  std::string gives_way_to_;
  bool is_over_ = false;
};

}  // namespace vow::sdk
