/// @file
/// What an adapter provides for branches that are recorded as a row instead of prepared by the database: the
/// table vow_branch, in the database where the work is done.
///
/// @verbatim
///                  the attempt                    confirm
/// (no row) ──▶ attempting ──▶ prepared ──────────────────────▶ committed ──┐
///    │              │             │                                        │ past retention
///    │              └─────────────┴──▶ cancel ──▶ cancelled ───────────────┴──▶ (no row)
///    └─ cancelled before the attempt began ──────▶ cancelled
///
/// xid, branch   which branch: at most one row for each, so that of two attempts one finds the other's row
/// nonce         which preparing of it
/// kind, action  how it is ended, and by whose functions. Kind `alone`: work that is all of its transaction,
///               and was committed by itself. The row is the only one who knows. Kind `step`: a step of a saga. It is
///               `committed` once it is done, and `cancelled` once it was undone, or was refused and so never will be done.
///               Kind `xa`: a prepared branch in SQLite, which cannot prepare by itself
/// state         as above
/// payload       what its functions are given; gone once it has ended. Of a step: its output, or why it was refused
/// created_at    when the row came into its state: milliseconds since 1970, by the database's clock
/// deadline      of its transaction, as the xid says: likewise. Of a step: when its saga was found to have ended
/// @endverbatim
///
/// What must hold:
///   - A row changes in the same local transaction as the work that it describes. (Effects outside of the
///     database happen between two local transactions: the first writes `attempting`, the second `prepared`.)
///   - Whoever changes a row has it locked until that local transaction ends.
///   - `cancelled` and `committed` are final. Such a row is kept for as long as a late attempt, or a repeated
///     commit or rollback, may come.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "vow/branch.h"
#include "vow/export.h"
#include "vow/outcome.h"

namespace vow::record {

/// The kind and the state of a row; see above.
enum class kind : std::uint8_t { tcc, hooks, alone, step, xa };
/// The state of a row.
enum class state : std::uint8_t { attempting, prepared, committed, cancelled };
/// Returns the name under which the kind is stored.
[[nodiscard]] VOW_EXPORT std::string_view name(kind of);
/// Returns the name under which the state is stored.
[[nodiscard]] VOW_EXPORT std::string_view name(state of);
/// An unknown name is taken for `hooks`, and for `cancelled`.
[[nodiscard]] VOW_EXPORT kind kind_of(std::string_view name);
/// Parses the name of a state; see kind_of().
[[nodiscard]] VOW_EXPORT state state_of(std::string_view name);

/// The row of one branch.
struct row {
  preparation which;
  record::kind kind = kind::tcc;
  std::string action;
  record::state state = state::prepared;
  std::string payload;
  bool although_late = false;  ///< add() adds it even after the deadline
};

/// The deadline of that transaction, in milliseconds since 1970.
[[nodiscard]] VOW_EXPORT std::int64_t deadline_ms_of(std::string_view xid);
/// Of a row: that of its transaction, or `saga_runs`.
[[nodiscard]] VOW_EXPORT std::int64_t deadline_ms_of(const preparation& which);
inline constexpr std::int64_t saga_runs = 253'402'300'800'000;  ///< the year 10000

/// The table, as one local transaction sees it.
class VOW_EXPORT rows {
 public:
  rows() = default;
  rows(const rows&) = delete;
  rows& operator=(const rows&) = delete;
  virtual ~rows() = default;

  /// Adds a row. Returns false and changes nothing if the branch has a row already, or if the deadline of its
  /// transaction is past by the database's clock (unless although_late). If another transaction is adding a
  /// row for this branch, waits for it, up to the lock timeout.
  [[nodiscard]] virtual bool add(const row& one) = 0;
  /// Locks the row that it returns.
  [[nodiscard]] virtual std::optional<row> find(const preparation& which) = 0;
  /// Only for a row that was found or added in this transaction.
  virtual void change(const preparation& which, state to, std::string_view payload) = 0;
  /// As branch::ask(), in this local transaction. Throws sql::failure if the request is at fault, and any vow::error
  /// otherwise.
  [[nodiscard]] virtual bool ask(const row_request& about);
};

/// The table, from outside of any transaction.
class VOW_EXPORT book {
 public:
  book() = default;
  book(const book&) = delete;
  book& operator=(const book&) = delete;
  virtual ~book() = default;

  /// Makes the table if it is not there.
  virtual void make() = 0;
  /// Finds out whether the table exists. If it does, a branch that is all of its transaction commits without the
  /// coordinator, and leaves a row there.
  virtual void look_for_table() {}
  /// Returns whether the table is known to exist.
  [[nodiscard]] virtual bool is_there() const { return false; }
  using transaction = std::function<void(void* handle, rows& table)>;
  /// Runs `work` in one local transaction and commits it. If `work` throws, everything is rolled back and the
  /// exception is passed on. `handle` is what the adapter gives to its users' functions.
  virtual void transact(const preparation& as, const transaction& work) = 0;

  /// A row, as lists have it.
  struct listed {
    preparation which;
    std::string kind;
    record::state state = record::state::prepared;
    std::chrono::milliseconds age{0};
  };
  /// The rows that have not ended, the oldest first; or those that have, the latest first.
  [[nodiscard]] virtual std::vector<listed> list(bool have_ended, std::size_t at_most) = 0;
  /// Whether a branch of that transaction is on record as committed.
  [[nodiscard]] virtual bool says_committed(const std::string& /*xid*/) { return false; }
  /// Sagas may run for days, and a row of theirs is kept for as long. These have rows that are old enough to be removed, if the
  /// coordinator no longer knows the saga. The xids of their transactions that come after this one, in order.
  [[nodiscard]] virtual std::vector<std::string> old_sagas(const std::string& /*after*/,
                                                           std::size_t /*at_most*/) {
    return {};
  }
  /// From now on, the rows of these count as those of any transaction whose deadline is past.
  virtual void sagas_have_ended(const std::vector<std::string>& /*xids*/) {}
  /// Removes rows that ended so long ago that nobody asks for them any more.
  virtual void clean() = 0;
};

/// The outcome of a branch that was to commit without the coordinator. If its row is not there, this call
/// makes sure that the branch never commits.
[[nodiscard]] VOW_EXPORT outcome settle_alone(book& in, const preparation& as);
/// Likewise, but repeats the question. Returns unknown if the database has not answered by `until`.
[[nodiscard]] VOW_EXPORT outcome settle_alone(book& in, const preparation& as,
                                              std::chrono::steady_clock::time_point until);

}  // namespace vow::record
