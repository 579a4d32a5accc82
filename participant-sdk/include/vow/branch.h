/// @file
/// One transaction's work in one database, as an adapter (database.h) provides it.
///
/// @verbatim
///            first statement            prepare()              commit(), rollback()
/// (nothing) ────────────────▶ working ─────────────▶ prepared ──────────────────────▶ (gone)
///                                │  prepare() threw, or rollback()
///                                └──────────────────────────────▶ (gone)
/// @endverbatim
///
/// What must hold:
///   - prepare() returns `prepared` only when the work, under the preparation's name, would survive the loss
///     of this process and a power failure of the database.
///   - Only commit() and rollback() end a prepared branch. A timeout, a lost connection or a destructor does
///     not.
///   - Whoever knows the preparation's name can end the branch: another process too, once this one is gone.
///   - commit() and rollback() return once the end is durable. If they throw, it may be durable or not.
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

/// Identifies one single attempt to prepare one branch.
struct VOW_EXPORT preparation {
  std::string xid;          ///< of the transaction: 40 characters
  std::string branch;       ///< 1 to 10 of [0-9a-z_-]; a repeated request uses the same name again
  std::uint64_t nonce = 0;  ///< 40 bits that differ each time a branch is prepared

  /// Its name in databases: "vow.<xid>.<branch>.<nonce>", at most 64 ASCII characters.
  [[nodiscard]] std::string name() const;
  /// Returns false if `name` is not the name() of any preparation.
  [[nodiscard]] static bool parse(std::string_view name, preparation& into);
  /// True if the branch is prepared as a row of vow_branch (record.h), not as a prepared transaction.
  [[nodiscard]] bool is_recorded() const { return branch.starts_with('-'); }
  /// Then it is no branch of the transaction, but a step of a saga that began with it: "-0_12".
  [[nodiscard]] bool is_saga_step() const { return is_recorded() && branch.find('_') != std::string::npos; }

  /// Compares all fields.
  bool operator==(const preparation&) const = default;
};

/// The branch was prepared before, by an earlier request for it: its work must not be done again.
class VOW_EXPORT already_prepared : public error {
 public:
  /// Constructs the error for the earlier preparation `which`.
  already_prepared(facts about, preparation which) : error(std::move(about)), which_(std::move(which)) {}
  /// Returns the earlier preparation.
  [[nodiscard]] const preparation& which() const noexcept { return which_; }

 private:
  preparation which_;
};

/// The answer of a branch that is asked to prepare. A branch that cannot prepare throws instead.
enum class ballot : std::uint8_t {
  prepared,
  /// The branch has written and locked nothing, so there was nothing to prepare. It is over.
  read_only,
};

/// One transaction's work on one resource, in this process. The transaction owns it; one thread uses it at a
/// time.
class VOW_EXPORT branch {
 public:
  branch() = default;
  branch(const branch&) = delete;
  branch& operator=(const branch&) = delete;
  /// The work of a branch that is not prepared is lost. A prepared branch stays prepared. Does not wait for
  /// the network.
  virtual ~branch() = default;

  /// What the program works with until the branch is prepared or ends: a pointer to the driver's own object.
  [[nodiscard]] virtual void* handle() { return nullptr; }
  /// The session that runs the program's statements, as database::waiting() knows it. 0: it never waits for locks.
  [[nodiscard]] virtual std::int64_t session_number() const { return 0; }
  /// Does what a transaction asks of a row. False: there is no such row, or it has another version. Throws sql::failure
  /// with what the database said, or misuse if this kind of database has no rows. What is locked so stays locked until
  /// the transaction has ended, also if the branch has changed nothing.
  [[nodiscard]] virtual bool ask(const row_request& about);
  /// Throws if the branch cannot be prepared. Then nothing is left of its work.
  [[nodiscard]] virtual ballot prepare() = 0;
  /// After prepare(): its name, if the adapter has chosen another nonce than the one that it was begun with.
  [[nodiscard]] virtual preparation prepared_as(const preparation& begun_as) const { return begun_as; }
  /// For a branch that is the only one of its transaction and is not prepared: whether it can commit without
  /// prepare() and without the coordinator. commit_alone() does so, and leaves a record under that name. It throws
  /// outcome_unknown if the outcome is not certain, and any other exception if nothing is left of the work.
  [[nodiscard]] virtual bool can_commit_alone() const { return false; }
  /// Commits in one phase; see can_commit_alone().
  virtual void commit_alone(const preparation& recorded_as);
  /// Commits a prepared branch. May be called again after it threw.
  virtual void commit() = 0;
  /// Rolls back a branch, whether it is prepared or not. May be called again after it threw.
  virtual void rollback() = 0;
  /// Whether the same work may succeed in a new transaction after it threw this exception: a deadlock, or a
  /// lock that was not granted in time.
  [[nodiscard]] virtual bool is_transient(const std::exception&) const { return false; }

  /// Keeps what the branch uses until it is destroyed: a transaction that is dropped may end after its resource.
  void keep(std::shared_ptr<const void> what) { kept_ = std::move(what); }
  /// The SDK's own: who wants to be told, once, how the branch has ended. None: it had only read.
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
