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
  [[nodiscard]] static bool parse(std::string_view name, preparation& into);
  /// Returns true if the branch is stored as a row of vow_branch (record.h) instead of being prepared.
  [[nodiscard]] bool is_recorded() const { return branch.starts_with('-'); }
  /// Returns true if this identifies a step of a saga that the transaction started, such as "-0_12".
  [[nodiscard]] bool is_saga_step() const { return is_recorded() && branch.find('_') != std::string::npos; }

  /// Compares all fields.
  bool operator==(const preparation&) const = default;
};

/// Error thrown when an earlier request has already prepared the branch. The work must not be repeated.
class VOW_EXPORT already_prepared : public error {
 public:
  /// Constructs the error for the earlier preparation `existing`.
  already_prepared(facts about, preparation which) : error(std::move(about)), which_(std::move(which)) {}
  /// Returns the earlier preparation.
  [[nodiscard]] const preparation& which() const noexcept { return which_; }

 private:
  preparation which_;
};

/// Result of branch::prepare(). A branch that cannot prepare throws instead.
enum class ballot : std::uint8_t {
  prepared,
  /// The branch wrote and locked nothing. It is finished and needs no phase two.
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
  [[nodiscard]] virtual std::int64_t session_number() const { return 0; }
  /// Locks a row, or checks or advances its version. Returns false if the row is missing or has a different
  /// version. Throws sql::failure on a database error, or misuse if the database does not support rows. Locks
  /// must be held until the transaction finishes, even if the branch changes nothing.
  [[nodiscard]] virtual bool ask(const row_request& about);
  /// Prepares the branch. Throws if that fails; the work is then rolled back, by recovery if necessary.
  [[nodiscard]] virtual ballot prepare() = 0;
  /// Returns the ID under which prepare() stored the branch. The adapter may change the nonce.
  [[nodiscard]] virtual preparation prepared_as(const preparation& begun_as) const { return begun_as; }
  /// Returns true if the branch supports commit_one_phase(). Called only for an unprepared branch that is the
  /// sole branch of its transaction.
  [[nodiscard]] virtual bool can_commit_alone() const { return false; }
  /// Commits without prepare() or the coordinator, and records the commit under `record_id`. Throws
  /// outcome_unknown if the outcome is uncertain. Any other exception means that the work was rolled back.
  virtual void commit_alone(const preparation& recorded_as);
  /// Commits a prepared branch. May be retried after an exception.
  virtual void commit() = 0;
  /// Rolls back the branch, whether or not it is prepared. May be retried after an exception.
  virtual void rollback() = 0;
  /// Returns true if work that threw this exception may succeed in a new transaction, as after a deadlock or
  /// a lock timeout.
  [[nodiscard]] virtual bool is_transient(const std::exception&) const { return false; }

  /// Keeps `object` alive as long as the branch, because an abandoned transaction may outlive its resource.
  void keep(std::shared_ptr<const void> what) { kept_ = std::move(what); }
  /// Internal callback, invoked once with the branch's outcome, or with nullopt if it was read-only.
  /// @private
  using end_call = std::function<void(std::optional<bool> is_committed)>;
  /// @private
  void when_ended(end_call call) { when_ended_.push_back(std::move(call)); }
  /// @private
  void has_ended(std::optional<bool> is_committed) {
    for (const auto& call : std::exchange(when_ended_, {})) call(is_committed);
  }

 private:
  std::vector<end_call> when_ended_;
  std::shared_ptr<const void> kept_;
};

}  // namespace vow
