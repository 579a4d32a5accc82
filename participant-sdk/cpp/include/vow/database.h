/// @file
/// Interface implemented by database adapters, such as postgres.h, mysql.h and sqlite.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "vow/branch.h"
#include "vow/doctor.h"
#include "vow/export.h"
#include "vow/record.h"

namespace vow {

/// Parameters of database::begin().
struct begin_request {
  preparation id;                                  ///< ID of the new branch.
  std::chrono::steady_clock::time_point deadline;  ///< Deadline of the transaction.
  access_mode mode = access_mode::read_write;      ///< As declared by the application.
  /// Signaled when the transaction is chosen as a deadlock victim. begin() must then stop waiting for a
  /// connection or for the database, and may throw any exception.
  std::stop_token cancellation{};
  /// True if the transaction can no longer commit in one phase. A database that cannot prepare the branch should
  /// then throw, before the application does its work.
  bool is_two_phase = false;
  /// True if the branch stays open between calls. Two transactions can then wait for each other's connections, so begin()
  /// should wait only briefly for one.
  bool is_shared = false;
};

/// A database as used by this process. Thread-safe. Outlives its branches.
class VOW_EXPORT database {
 public:
  database() = default;
  database(const database&) = delete;
  database& operator=(const database&) = delete;
  virtual ~database() = default;

  /// Called once, before any other use, by the resource that owns the database. Until detach() returns, the
  /// adapter may call `on_failover` from its own thread to request a recovery scan.
  virtual void attach(const std::string& /*resource*/, const std::function<void()>& /*on_failover*/) {}
  /// Called when the resource is destroyed. Abandoned branches may still use the database.
  virtual void detach() {}
  /// Returns the number of prepared branches that can be finished in parallel.
  [[nodiscard]] virtual std::uint32_t phase_two_concurrency() const { return 1; }
  /// Describes prepares and commits that keep failing or hang, for `vow status`. Returns an empty string
  /// otherwise.
  [[nodiscard]] virtual std::string write_error() { return {}; }

  /// Begins a branch. Its changes are invisible to other transactions until it commits.
  [[nodiscard]] virtual std::unique_ptr<branch> begin(const begin_request& request) = 0;

  /// Commits a prepared branch for which this process has no branch object. Idempotent. Returns once the
  /// commit is durable. Throws if the commit fails or its outcome is unknown.
  virtual void commit_prepared(const preparation& id) = 0;
  /// Rolls back a prepared branch; see commit_prepared(). Succeeds if the branch is missing and has not
  /// committed.
  virtual void rollback_prepared(const preparation& id) = 0;
  /// Finishes a branch that is known only from list_prepared(), and may thus belong to another resource.
  /// Returns false if that does not prove its outcome, for example because it has vanished.
  virtual bool finish_listed(const preparation& id, bool is_commit) {
    if (is_commit) {
      commit_prepared(id);
    } else {
      rollback_prepared(id);
    }
    return true;
  }

  /// A branch that is prepared in the database, and the time since it was prepared.
  struct prepared_branch {
    preparation id;
    std::chrono::milliseconds age{0};
  };
  /// Lists the branches that any process has prepared in this database.
  [[nodiscard]] virtual std::vector<prepared_branch> list_prepared() = 0;
  /// Runs `task` under a lock that excludes all other callers on this database, in any process. Returns false
  /// without running `task` if the lock is taken.
  virtual bool try_run_exclusive(const std::function<void()>& task) = 0;
  /// Returns the store for the vow_branch table, or null if the adapter does not support actions.
  [[nodiscard]] virtual record::store* records() { return nullptr; }
  /// Creates the table of a fence, publish or once request if it is missing. Returns its name for the
  /// request. The caller may have an active branch.
  [[nodiscard]] virtual std::string create_table_for(row_request::kind operation);

  /// Returns those of `sessions` (see branch::session_id()) that have waited at least `min_wait` for another
  /// transaction's lock. Used to detect deadlocks that span databases, which no single database can see.
  [[nodiscard]] virtual std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                                   std::chrono::milliseconds min_wait) {
    (void)sessions;
    (void)min_wait;
    return {};
  }
  /// Returns true if the session certainly waits for a lock of a prepared branch of its own transaction.
  /// `waiter` is the session's branch, whose duplicates do not count.
  /// `prepared_sessions` are the branch::session_id() of that transaction's prepared branches in this
  /// process.
  [[nodiscard]] virtual bool is_blocked_by(std::int64_t /*session*/, const preparation& /*waiter*/,
                                           const std::vector<std::int64_t>& /*prepared_sessions*/) {
    return false;
  }
  /// Cancels the statement that the session is running, if any.
  virtual void interrupt(std::int64_t session) { (void)session; }

  /// Returns the problems that the resource logs once, when it is created.
  [[nodiscard]] virtual std::vector<finding> startup_warnings() const { return {}; }
  /// Returns the findings that doctor() reports for this database.
  [[nodiscard]] virtual std::vector<finding> diagnose() { return {}; }
};

}  // namespace vow
