/// @file
/// Adapter interface to the vow_branch table, which stores branches that the database does not prepare
/// itself. The table is in the same database as the application's data.
///
/// @verbatim
///                    try                          confirm
/// (no row) ──▶ attempting ──▶ prepared ──────────────────────▶ committed ──┐
///    │              │             │                                        │ past retention
///    │              └─────────────┴──▶ cancel ──▶ cancelled ───────────────┴──▶ (no row)
///    └─ cancelled before try began ──────────────▶ cancelled
///
/// xid, branch   Primary key, so that the second of two concurrent attempts finds the row of the first.
/// nonce         Distinguishes attempts to prepare the same branch.
/// kind          `tcc`, `hooks`: an action, finished by the application's callbacks.
///               `onephase`: a one-phase commit. The row is the only record of its outcome.
///               `step`: a saga step; `committed` once executed, `cancelled` once compensated or refused.
///               `xa`: a prepared branch in SQLite, which has no prepared transactions.
/// action        Name of the action whose callbacks finish the branch.
/// state         See above.
/// payload       Input of the callbacks, cleared when the branch finishes. For a step, its output or the
///               reason for its refusal.
/// created_at    Time of the last state change, in Unix milliseconds by the database's clock.
/// deadline      Deadline from the xid, in Unix milliseconds. For a step, when its saga was found finished.
/// @endverbatim
///
/// Implementations must guarantee the following:
/// - A row changes in the same local transaction as the work that it describes. Effects outside the database
///   happen between two local transactions: the first writes `attempting`, the second `prepared`.
/// - A local transaction that changes a row holds the row's lock until it ends.
/// - `cancelled` and `committed` are final. Such rows are retained for as long as a delayed try, or a
///   duplicate commit or rollback, may arrive.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "vow/branch.h"
#include "vow/error.h"
#include "vow/export.h"

namespace vow::record {

/// Kind of a row; see the file comment.
enum class kind : std::uint8_t { tcc, hooks, one_phase, step, xa };
/// State of a row; see the file comment.
enum class state : std::uint8_t { attempting, prepared, committed, cancelled };
/// Returns the name under which the kind is stored.
[[nodiscard]] VOW_EXPORT std::string_view name(kind value);
/// Returns the name under which the state is stored.
[[nodiscard]] VOW_EXPORT std::string_view name(state value);
/// Parses the name of a kind. Returns `hooks` for an unknown name.
[[nodiscard]] VOW_EXPORT kind parse_kind(std::string_view name);
/// Parses the name of a state. Throws vow::error for an unknown name.
[[nodiscard]] VOW_EXPORT state parse_state(std::string_view name);

/// The row of one branch.
struct row {
  preparation id;
  record::kind kind = kind::tcc;
  std::string action;
  record::state state = state::prepared;
  std::string payload;
  bool ignore_deadline = false;  ///< Lets rows::add() insert the row after the deadline.
};

/// Returns the deadline of a transaction in Unix milliseconds.
[[nodiscard]] VOW_EXPORT std::int64_t row_deadline_ms(std::string_view xid);
/// Returns the deadline for a new row: that of its transaction, or `running_saga_deadline` for a saga step.
[[nodiscard]] VOW_EXPORT std::int64_t row_deadline_ms(const preparation& id);
inline constexpr std::int64_t running_saga_deadline = 253'402'300'800'000;  ///< The year 10000.

/// Access to the table within one local transaction.
class VOW_EXPORT rows {
 public:
  rows() = default;
  rows(const rows&) = delete;
  rows& operator=(const rows&) = delete;
  virtual ~rows() = default;

  /// Inserts a row. Returns false and changes nothing if the branch already has a row, or if the
  /// transaction's deadline has passed by the database's clock (see row::ignore_deadline). Waits up to the
  /// lock timeout for a concurrent insert of the same branch.
  [[nodiscard]] virtual bool add(const row& entry) = 0;
  /// Locks and returns the row of a branch, or returns nullopt if there is none. A primary can show a row
  /// that its standbys lack, so on a server this also updates a finished row, which makes the commit wait for
  /// them. Report a result that depends on such a row only after this transaction has committed.
  [[nodiscard]] virtual std::optional<row> find(const preparation& id) = 0;
  /// Sets the state and payload of a row that this transaction has found or added.
  virtual void update(const preparation& id, state new_state, std::string_view payload) = 0;
  /// Performs branch::access_row() in this local transaction. Throws sql::failure if the request is invalid,
  /// and vow::error for other failures.
  [[nodiscard]] virtual bool access_row(const row_request& request);
};

/// Access to the table from outside a transaction.
class VOW_EXPORT store {
 public:
  store() = default;
  store(const store&) = delete;
  store& operator=(const store&) = delete;
  virtual ~store() = default;

  /// Creates the table if it is missing.
  virtual void create_table() = 0;
  /// Stores a random ID in a permanent row, unless there is one. The coordinator uses it to detect a replaced
  /// table.
  virtual void create_table_id(std::uint64_t /*id*/) {}
  /// Returns that ID, -1 if its row is missing, or 0 if the store does not support it.
  [[nodiscard]] virtual std::int64_t table_id() { return 0; }
  /// The values by which a cluster recognizes the database of a resource.
  struct identity {
    std::int64_t table_id = 0;  ///< As for table_id().
    std::int64_t position = 0;  ///< The latest one that an agent has stored for the resource.
    std::string role{};         ///< That prepares and finishes branches, if the database distinguishes roles.
    bool is_superuser = false;
  };
  /// Returns whether the store supports identify().
  [[nodiscard]] virtual bool has_identity() const { return false; }
  /// Reads the identity for a cluster. Throws instead of waiting for a lock on the table.
  [[nodiscard]] virtual identity identify(std::uint32_t /*cluster_id*/) { return {}; }
  /// Same as identify(), on one particular connection, and without the role.
  using identity_reader = std::function<identity(std::uint32_t cluster_id)>;
  /// Sets a function that receives each new connection for work, and throws to reject it. Precedes all concurrent use.
  virtual void on_new_connection(const std::function<void(const identity_reader&)>& /*check*/) {}
  /// Returns the secret with which the instances of a service sign their addresses, or an empty string if the store does
  /// not support it. If there is none yet, stores `candidate`, which has 64 hexadecimal digits, in a permanent row.
  [[nodiscard]] virtual std::string holder_key(const std::string& /*candidate*/) { return {}; }
  /// Checks whether the table exists, and caches the result for table_exists(). One-phase commit needs it.
  virtual void detect_table() {}
  /// Returns whether the table is known to exist, or is created on demand. If so, recovery removes expired
  /// rows even if the resource has no actions.
  [[nodiscard]] virtual bool table_exists() const { return false; }
  /// Body of a local transaction. `handle` is the driver object for the application's callbacks.
  using transaction = std::function<void(void* handle, rows& table)>;
  /// Runs `work` in one local transaction and commits it. If `work` throws, rolls back and rethrows.
  virtual void transact(const preparation& id, const transaction& work) = 0;

  /// Summary of a row, as returned by list().
  struct row_summary {
    preparation id;
    std::string kind;
    record::state state = record::state::prepared;
    std::chrono::milliseconds age{0};
  };
  /// Returns up to `limit` unfinished rows, oldest first, of one cluster or of all. Omits saga steps.
  [[nodiscard]] virtual std::vector<row_summary> list(std::size_t limit,
                                                      std::optional<std::uint32_t> cluster_id) = 0;
  /// Selection of finished rows.
  struct finished_query {
    bool saga_steps = false;                    ///< Selects the rows of saga steps instead of all others.
    std::optional<std::uint32_t> cluster_id{};  ///< Selects only the xids of this cluster.
    std::vector<std::string> xids{};            ///< If not empty, selects only these xids.
    std::size_t limit = 0;
  };
  /// Returns true if the table has a committed branch of the transaction. Throws if a failover could still lose
  /// that commit.
  [[nodiscard]] virtual bool has_committed_branch(const std::string& /*xid*/) { return false; }
  /// Function that returns those of `xids` whose sagas have finished, or nullopt if no row may be removed
  /// now.
  using saga_filter =
      std::function<std::optional<std::vector<std::string>>(const std::vector<std::string>& xids)>;
  /// Selection of the rows that may expire.
  struct expiry_scope {
    std::uint32_t cluster_id = 0;  ///< Of their xids.
    /// Rows from this Unix millisecond on are kept, because their transaction may be unfinished.
    std::int64_t finished_before = std::numeric_limits<std::int64_t>::max();
  };
  /// Removes the finished rows of the scope whose retention period has expired. The work of a
  /// call is bounded; the next call continues it. Sagas may run for days, so the period of their steps starts
  /// only once `finished_sagas`, which may be null, has returned their xid. Returns true if the call reached
  /// its bound while removing rows, so that the next one should follow soon.
  virtual bool remove_expired(const expiry_scope& scope, const saga_filter& finished_sagas) = 0;
  /// Same as remove_expired(), for the markers that prepared transactions leave in vow_xa.
  virtual bool remove_expired_markers(const expiry_scope& /*scope*/) { return false; }
  /// Returns true if the branch's row may have expired, which implies that a commit of it was confirmed
  /// earlier.
  [[nodiscard]] virtual bool is_below_expiry_bound(const preparation& /*id*/) { return false; }

  /// State of the oldest messages in vow_outbox.
  struct outbox_summary {
    std::int64_t messages = 0;            ///< At most 10,000.
    std::chrono::milliseconds oldest{0};  ///< Age of the oldest message.
    std::int64_t blocked = 0;             ///< Number of messages with an error.
    std::string blocked_id{};             ///< Of the oldest message with an error.
    std::string blocked_topic{};          ///< Of that message.
    std::string blocked_error{};          ///< Of that message.
  };
  /// Returns the state of vow_outbox, or nullopt if there is no such table.
  [[nodiscard]] virtual std::optional<outbox_summary> summarize_outbox() { return std::nullopt; }
  /// Same as remove_expired(), for the rows of vow_inbox that are older than 14 days.
  virtual bool remove_expired_inbox_rows() { return false; }
};

/// Returns the outcome of a one-phase commit. If the branch has no row, ensures that it can never commit.
[[nodiscard]] VOW_EXPORT outcome resolve_one_phase(store& records, const preparation& id);
/// Like the overload above, but retries. Returns `unknown` if no attempt succeeds by `until`.
[[nodiscard]] VOW_EXPORT outcome resolve_one_phase(store& records, const preparation& id,
                                                   std::chrono::steady_clock::time_point until);

}  // namespace vow::record
