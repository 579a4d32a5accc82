// Tracks the resources and sessions of one transaction for deadlock detection (deadlock_reporter.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

// Thread-safe. The transaction's threads update it, one at a time for each resource. The DeadlockReporter reads
// it and may interrupt them.
class WaitTracker {
 public:
  using Instant = std::chrono::steady_clock::time_point;
  struct Session {
    std::string resource;
    std::int64_t id = 0;  // branch::session_id()
    std::string branch{};
  };

  // `remote_resources` are the resources that the transaction uses in other processes.
  WaitTracker(std::string xid, std::uint64_t start_time_ms, std::vector<std::string> remote_resources)
      : xid_(std::move(xid)), start_time_ms_(start_time_ms), held_resources_(std::move(remote_resources)) {}

  [[nodiscard]] const std::string& xid() const { return xid_; }
  // Returns the start time of the first attempt, by the coordinator's clock.
  [[nodiscard]] std::uint64_t start_time_ms() const { return start_time_ms_; }
  [[nodiscard]] Instant since() const { return since_; }

  // Called by the transaction:

  // Records the start of an enlistment, which may block on a connection or a database-wide lock.
  void begin_enlist(const std::string& resource) {
    const std::lock_guard lock(mutex_);
    enlisting_since_[resource] = std::chrono::steady_clock::now();
  }
  // Records that the enlistment succeeded.
  void end_enlist(const Session& session) {
    const std::lock_guard lock(mutex_);
    held_resources_.push_back(session.resource);
    if (session.id != 0) sessions_.push_back(session);
    enlisting_since_.erase(session.resource);
  }
  void cancel_enlist(const std::string& resource) {
    const std::lock_guard lock(mutex_);
    enlisting_since_.erase(resource);
  }
  // Records that the transaction is or makes a call, and may therefore have prepared branches.
  void set_spans_calls() {
    const std::lock_guard lock(mutex_);
    spans_calls_ = true;
  }
  // Returns the resource in which the transaction waited for its own branch, or an empty string.
  [[nodiscard]] std::string self_deadlock() const {
    const std::lock_guard lock(mutex_);
    return self_deadlock_;
  }
  // A scope during which the transaction is locking or checking a row.
  class RowAccess {
   public:
    RowAccess(WaitTracker& tracker, const std::string& resource, const row_request& row)
        : tracker_(tracker), resource_(resource) {
      set(&row);
    }
    RowAccess(const RowAccess&) = delete;
    ~RowAccess() { set(nullptr); }

   private:
    void set(const row_request* row) {
      const std::lock_guard lock(tracker_.mutex_);
      tracker_.rows_[resource_] = row;
    }
    WaitTracker& tracker_;
    const std::string& resource_;
  };
  // Returns the token that cancels a blocked enlistment.
  [[nodiscard]] std::stop_token cancellation() const { return stop_.get_token(); }
  // Disables interruption. Returns the xid of the winner if this transaction is a deadlock victim, or an
  // empty string.
  [[nodiscard]] std::string finish() {
    const std::lock_guard interrupt_lock(interrupt_mutex_);
    const std::lock_guard lock(mutex_);
    finished_ = true;
    return conflicts_with_;
  }

  // Called by the DeadlockReporter:

  [[nodiscard]] bool is_finished() const {
    const std::lock_guard lock(mutex_);
    return finished_;
  }
  [[nodiscard]] std::vector<Session> sessions() const {
    const std::lock_guard lock(mutex_);
    return finished_ ? std::vector<Session>() : sessions_;
  }
  // Returns the resources whose enlistment has been blocked for at least `min_wait`.
  [[nodiscard]] std::vector<std::string> blocked_enlistments(std::chrono::milliseconds min_wait) const {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> blocked;
    for (const auto& [resource, began] : enlisting_since_) {
      if (!finished_ && std::chrono::steady_clock::now() - began >= min_wait) blocked.push_back(resource);
    }
    return blocked;
  }
  // Returns a description of the row being accessed in the resource, or an empty string.
  [[nodiscard]] std::string row(const std::string& resource) const {
    const std::lock_guard lock(mutex_);
    const auto found = rows_.find(resource);
    return found == rows_.end() || found->second == nullptr ? std::string() : describe_row(*found->second);
  }
  // Returns the resources that the transaction uses in any process.
  [[nodiscard]] std::vector<std::string> held_resources() const {
    const std::lock_guard lock(mutex_);
    return held_resources_;
  }
  // Returns true if a check for a self-deadlock is due. The first is due `delay` after the first call. No
  // other is due until end_self_check().
  [[nodiscard]] bool begin_self_check(std::chrono::milliseconds delay) {
    const std::lock_guard lock(mutex_);
    const Instant now = std::chrono::steady_clock::now();
    if (next_self_check_ == Instant()) next_self_check_ = now + delay;
    if (!spans_calls_ || now < next_self_check_) return false;
    next_self_check_ = Instant::max();
    return true;
  }
  void end_self_check(std::chrono::milliseconds delay) {
    const std::lock_guard lock(mutex_);
    next_self_check_ = std::chrono::steady_clock::now() + delay;
  }
  void set_self_deadlock(const std::string& resource) {
    const std::lock_guard lock(mutex_);
    self_deadlock_ = resource;
  }
  // Marks the transaction as a deadlock victim and calls `interrupt` for its sessions in `resource`. Does
  // nothing after finish(), which blocks while an interrupt is in progress.
  void abort_as_victim(const std::string& winner, const std::string& resource,
                       const std::function<void(const Session& session)>& interrupt) {
    const std::unique_lock interrupt_lock(interrupt_mutex_, std::try_to_lock);
    if (!interrupt_lock) return;  // Another interrupt or finish() is in progress.
    {
      const std::lock_guard lock(mutex_);
      if (finished_) return;
      conflicts_with_ = winner;
    }

    stop_.request_stop();
    for (const Session& item : sessions()) {
      if (item.resource == resource) interrupt(item);
    }
  }

 private:
  const std::string xid_;
  const std::uint64_t start_time_ms_;
  const Instant since_ = std::chrono::steady_clock::now();
  std::stop_source stop_;
  std::mutex interrupt_mutex_;  // held during an interrupt; acquired before mutex_
  mutable std::mutex mutex_;    // guards the members below
  std::vector<std::string> held_resources_;
  std::vector<Session> sessions_;
  std::map<std::string, Instant> enlisting_since_;  // by resource
  std::map<std::string, const row_request*> rows_;  // by resource; null between accesses
  std::string conflicts_with_;
  std::string self_deadlock_;
  Instant next_self_check_;
  bool spans_calls_ = false;
  bool finished_ = false;
};

}  // namespace vow::sdk
