// Tracks the resources and sessions of one transaction for deadlock detection (deadlock_reporter.h).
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

// Thread-safe. The transaction's thread updates it; the DeadlockReporter reads it and may interrupt that
// thread.
class WatchedWork {
 public:
  using Instant = std::chrono::steady_clock::time_point;
  struct Session {
    std::string resource;
    std::int64_t number = 0;  // branch::session_id()
  };

  // `remote_resources` are the resources that the transaction uses in other processes.
  WatchedWork(std::string xid, std::uint64_t begun_ms, std::vector<std::string> elsewhere)
      : xid_(std::move(xid)), begun_ms_(begun_ms), works_in_(std::move(elsewhere)) {}

  [[nodiscard]] const std::string& xid() const { return xid_; }
  // Returns the start time of the first attempt, by the coordinator's clock.
  [[nodiscard]] std::uint64_t begun_ms() const { return begun_ms_; }
  [[nodiscard]] Instant since() const { return since_; }

  // Called by the transaction:

  // Records the start of an enlistment, which may block on a connection or a database-wide lock.
  void enters(const std::string& resource) {
    const std::lock_guard lock(mutex_);
    entering_ = resource;
    entering_since_ = std::chrono::steady_clock::now();
  }
  // Records that the enlistment succeeded.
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
  // A scope during which the transaction is locking or checking a row.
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
  // Returns the token that cancels a blocked enlistment.
  [[nodiscard]] std::stop_token gives_way() const { return stop_.get_token(); }
  // Disables interruption. Returns the xid of the winner if this transaction is a deadlock victim, or an
  // empty string.
  [[nodiscard]] std::string ends() {
    const std::lock_guard interrupting(interrupting_);
    const std::lock_guard lock(mutex_);
    is_over_ = true;
    return gives_way_to_;
  }

  // Called by the DeadlockReporter:

  [[nodiscard]] bool is_over() const {
    const std::lock_guard lock(mutex_);
    return is_over_;
  }
  [[nodiscard]] std::vector<Session> sessions() const {
    const std::lock_guard lock(mutex_);
    return is_over_ ? std::vector<Session>() : sessions_;
  }
  // Returns the resource whose enlistment has been blocked for at least `min_wait`, or an empty string.
  [[nodiscard]] std::string entering(std::chrono::milliseconds at_least) const {
    const std::lock_guard lock(mutex_);
    const bool is_long = std::chrono::steady_clock::now() - entering_since_ >= at_least;
    return is_long && !is_over_ ? entering_ : std::string();
  }
  // Returns a description of the row being accessed, or an empty string.
  [[nodiscard]] std::string row() const {
    const std::lock_guard lock(mutex_);
    return row_ == nullptr ? std::string() : row_named(*row_);
  }
  // Returns the resources that the transaction uses in any process.
  [[nodiscard]] std::vector<std::string> works_in() const {
    const std::lock_guard lock(mutex_);
    return works_in_;
  }
  // Marks the transaction as a deadlock victim and calls `interrupt` for its sessions in `resource`. Does
  // nothing after finish(), which blocks while an interrupt is in progress.
  void give_way(const std::string& to, const std::string& resource,
                const std::function<void(const Session& which)>& interrupt) {
    const std::unique_lock interrupting(interrupting_, std::try_to_lock);
    if (!interrupting) return;  // Another interrupt or finish() is in progress.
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
  std::mutex interrupting_;   // held during an interrupt; acquired before mutex_
  mutable std::mutex mutex_;  // guards the members below
  std::vector<std::string> works_in_;
  std::vector<Session> sessions_;
  std::string entering_;
  const row_request* row_ = nullptr;
  Instant entering_since_;
  std::string gives_way_to_;
  bool is_over_ = false;
};

}  // namespace vow::sdk
