/// @file
/// Interface to one transaction's work in one database. Adapters (database.h) implement it.
///
/// @verbatim
///            first statement            prepare()              commit(), rollback()
/// (nothing) ────────────────▶ working ─────────────▶ prepared ──────────────────────▶ (gone)
///                                │  prepare() threw, or rollback()
///                                └──────────────────────────────▶ (gone)
/// @endverbatim
///
/// Implementations must guarantee the following:
/// - prepare() returns `prepared` only when the work is stored under the preparation's name and would survive
///   a crash of this process and a power failure of the database.
/// - Only commit() and rollback() finish a prepared branch. A timeout, a lost connection or a destructor does
///   not.
/// - Any process can commit or roll back the branch by its name once this process has exited.
/// - commit() and rollback() return once the outcome is durable. If they throw, it may or may not be durable.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "vow/error.h"
#include "vow/export.h"
#include "vow/row.h"

namespace vow {

/// Identifier of one attempt to prepare a branch.
struct VOW_EXPORT preparation {
  std::string xid;          ///< Transaction ID, 40 characters.
  std::string branch;       ///< 1 to 10 characters of [0-9a-z_-]; a retried request reuses the name.
  std::uint64_t nonce = 0;  ///< 40 bits that differ for each attempt to prepare the branch.

  /// Returns the name used in databases: "vow.<xid>.<branch>.<nonce>", at most 64 ASCII characters.
  [[nodiscard]] std::string name() const;
  /// Parses a result of name() into `out`. Returns false if `name` is malformed.
  [[nodiscard]] static bool parse(std::string_view name, preparation& out);
  /// Returns true if the branch is stored as a row of vow_branch (record.h) instead of being prepared.
  [[nodiscard]] bool is_barrier() const { return branch.starts_with('-'); }
  /// Returns true if this identifies a step of a saga that the transaction started, such as "-0_12".
  [[nodiscard]] bool is_saga_step() const { return is_barrier() && branch.find('_') != std::string::npos; }

  /// Compares all fields.
  bool operator==(const preparation&) const = default;
};

/// Error thrown when an earlier request has already prepared the branch. The work must not be repeated.
class VOW_EXPORT already_prepared : public error {
 public:
  /// Constructs the error for the earlier preparation `existing`.
  already_prepared(details info, preparation existing)
      : error(std::move(info)), existing_(std::move(existing)) {}
  /// Returns the earlier preparation.
  [[nodiscard]] const preparation& existing() const noexcept { return existing_; }

 private:
  preparation existing_;
};

/// Declares whether a branch may write or lock rows.
enum class access_mode : std::uint8_t {
  read_write,
  /// The branch is not prepared, takes no part in the decision, and lets later calls use the database. The
  /// server rejects its writes. SQLite ignores the declaration, and detects read-only branches itself.
  read_only,
};

/// Result of branch::prepare(). A branch that cannot prepare throws instead.
enum class prepare_result : std::uint8_t {
  prepared,
  /// The branch is read-only. It is finished and needs no phase two.
  read_only,
};

/// One transaction's work on one resource in this process. Owned by the transaction. Not thread-safe.
class VOW_EXPORT branch {
 public:
  branch() = default;
  branch(const branch&) = delete;
  branch& operator=(const branch&) = delete;
  /// Discards unprepared work; a prepared branch stays prepared. Does not block on the network.
  virtual ~branch() = default;

  /// Returns the driver object that the application uses until the branch is prepared or finished.
  [[nodiscard]] virtual void* handle() { return nullptr; }
  /// Returns the ID of the session that runs the application's statements, for database::blocked_sessions().
  /// Returns 0 to exclude the branch from deadlock detection.
  [[nodiscard]] virtual std::int64_t session_id() const { return 0; }
  /// Locks or inserts a row, or checks or advances its version. Returns false if the row is missing or has a
  /// different version. Throws sql::failure on a database error, or misuse if the database does not support
  /// rows. Locks must be held until the transaction finishes, even if the branch changes nothing.
  [[nodiscard]] virtual bool access_row(const row_request& request);
  /// Sets a savepoint before a call uses this shared branch.
  virtual void begin_call() {}
  /// Releases that savepoint, and first returns to it unless `keep` is true. Throws if the work of this or an
  /// earlier call is lost; the branch can then only be rolled back.
  virtual void end_call(bool keep);
  /// Prepares the branch. Throws if that fails; the work is then rolled back, by recovery if necessary.
  [[nodiscard]] virtual prepare_result prepare() = 0;
  /// Returns true if a called service may respond before it prepares this branch. Then prepare() may run on another
  /// thread once the request has ended, and must not return read_only.
  [[nodiscard]] virtual bool can_prepare_late() const { return false; }
  /// Returns true if the branch supports commit_one_phase(). Called only for an unprepared branch that is the
  /// sole branch of its transaction.
  [[nodiscard]] virtual bool can_commit_one_phase() const { return false; }
  /// Commits without prepare() or the coordinator, and records the commit under `record_id`. Throws
  /// outcome_unknown if the outcome is uncertain. Any other exception means that the work was rolled back.
  virtual void commit_one_phase(const preparation& record_id);
  /// Commits a prepared branch. May be retried after an exception, and must succeed if another process has
  /// already committed the branch.
  virtual void commit() = 0;
  /// Rolls back the branch, whether or not it is prepared. May be retried after an exception. Throws misuse
  /// if the application has committed some of the branch's work by itself.
  virtual void rollback() = 0;
  /// Lets other processes finish this prepared branch, if it holds something that prevents that. Called
  /// repeatedly while this process is cut off from the cluster. Must not block.
  virtual void detach() {}
  /// Returns true if work that threw this exception may succeed in a new transaction, as after a deadlock or
  /// a lock timeout.
  [[nodiscard]] virtual bool is_transient(const std::exception&) const { return false; }

  /// Keeps `object` alive as long as the branch, because an abandoned transaction may outlive its resource.
  void keep_alive(std::shared_ptr<const void> object) { keep_alive_ = std::move(object); }
  /// Internal callback, invoked once with the branch's outcome, or with nullopt if it was read-only.
  /// @private
  using completion_callback = std::function<void(std::optional<bool> is_committed)>;
  /// @private
  void on_completion(completion_callback callback) { callbacks_.push_back(std::move(callback)); }
  /// @private
  void notify_completion(std::optional<bool> is_committed) {
    for (const auto& callback : std::exchange(callbacks_, {})) callback(is_committed);
  }

 private:
  std::vector<completion_callback> callbacks_;
  std::shared_ptr<const void> keep_alive_;
};

}  // namespace vow
