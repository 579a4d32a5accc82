// The replicated table of registered transactions and their row locks. Only applied commands change it.
//
//           Open          Conclude                               Finish           AdvanceTime
//   (none) ──────▶ open ───────────▶ committing | rolling_back ────────▶ finished ───────────▶ bit | (none)
//                   │                           ▲
//                   └───────▶ in_doubt ─────────┘
//                    restore            ForceOutcome
//
// Invariants:
//   - Only Open creates an entry, in the term of its xid and before its deadline. An xid therefore has at
//     most one entry, ever. All other commands apply in any term.
//   - The first conclusion is final, and fixes the set of branches. Without branches, it also finishes the
//     transaction.
//   - A row has at most one holder, whose entry lists it exactly once. A commit releases its rows when it
//     concludes, and a rollback with ReleaseRows or Finish.
//   - An unfinished entry is never dropped. A finished one is kept until its deadline plus the grace period,
//     and a commit then leaves its bit in txn::Decisions.
//
// The cluster id, the replicated time and the bits belong to txn::Decisions, which every command therefore
// takes.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/containers/paged_array.h"
#include "coordinator/state/registered/finished_table.h"
#include "coordinator/state/registered/transaction.h"
#include "coordinator/state/txn/decisions.h"

namespace vow::registered {

// The result of a command, for its proposer. After a Conclude, resolve() has the outcome.
enum class Result : std::uint8_t {
  applied,
  duplicate,  // succeeded without effect: a repeated Open, Register, ReleaseRows or Force
  wrong_xid,  // Open: another cluster or term, or a native xid
  no_transaction,
  no_branch,
  expired,        // Open, Register: the deadline has passed
  concluded,      // too late for this command. A rejected withdrawal still replaces the data, until Finish
  not_concluded,  // Force: the transaction is open. ReleaseRows: it is not rolling back
  in_doubt,
  recovering,  // Register: no AT branch is accepted in recovery mode
  conflict,    // Register: another transaction holds one of the rows
  mismatch,    // Register: the branch id or the branch name exists with another preparation
};

// The transaction that holds a row, and its branch that locked the row first.
struct Holder {
  txn::Xid xid{};
  std::uint64_t branch_id = 0;

  bool operator==(const Holder&) const = default;
};

// The effect of the last command. It is not part of the replicated state.
struct Effect {
  Result result = Result::applied;  // of a Record
  Holder holder{};                  // for Result::conflict
  // The transactions that the command finished, with their branches and data, but without rows.
  std::vector<Transaction> finished{};
};

class Table {
 public:
  Result apply(const Record& record, Term entry_term, bool is_recovering, txn::Decisions& decisions);
  // Finishes the concluded transactions among the xids.
  void finish(const txn::Finish& command, txn::Decisions& decisions);
  // Drops a batch of finished entries that are due at the replicated time.
  void advance(txn::Decisions& decisions);
  // Concludes a transaction that is in doubt, or records the outcome of one whose entry was lost. Returns
  // false if the outcome is not in doubt, or if the command contradicts the entry or an earlier command.
  bool force(const txn::ForceOutcome& command, txn::Decisions& decisions);
  // Marks all open transactions as in doubt.
  void restore_from_backup();
  // Recomputes the drop times. Call it after a time reset and after loading a snapshot.
  void reschedule(const txn::Decisions& decisions) { finished_.reschedule(decisions); }

  [[nodiscard]] const Effect& effect() const { return effect_; }
  void clear_effect() { effect_.finished.clear(); }

  // Returns the unfinished transaction, or null. The next command invalidates the pointer.
  [[nodiscard]] const Transaction* find(const txn::Xid& xid) const;
  // Visits the unfinished transactions with xids greater than `xid` in ascending order, until `visit` returns
  // false.
  template <class Visitor>
  void for_each_after(const txn::Xid& xid, Visitor visit) const {
    for (auto next = slots_.upper_bound(xid); next != slots_.end(); ++next) {
      if (!visit(*at(next->second))) return;
    }
  }
  // Slots in [0, slots()) allow incremental iteration over the unfinished transactions while the table
  // changes.
  [[nodiscard]] std::size_t slots() const { return entries_.slots(); }
  [[nodiscard]] const Transaction* at(std::size_t slot) const { return entries_.at(slot); }
  [[nodiscard]] std::size_t unfinished() const { return entries_.size(); }
  [[nodiscard]] std::size_t count(State state) const { return counts_[static_cast<std::size_t>(state)]; }
  [[nodiscard]] const FinishedTable& finished() const { return finished_; }

  // Returns the holder of the first of `rows` that a transaction other than `xid` holds. Pass Xid{} for no
  // transaction.
  [[nodiscard]] std::optional<Holder> find_conflict(std::span<const RowHash> rows, const txn::Xid& xid) const;
  [[nodiscard]] std::size_t locked_rows() const { return rows_.size(); }
  // Returns the number of rows that the transactions of an account (for_each_account()) hold.
  [[nodiscard]] std::size_t account_rows(const std::string& account) const;

  // Returns an upper estimate of the memory of all entries and rows.
  [[nodiscard]] std::size_t bytes() const { return bytes_ + finished_.drop_queue().overhead_bytes(); }
  // Returns the part of bytes() that is charged to an account (for_each_account()).
  [[nodiscard]] std::size_t account_bytes(const std::string& account) const;
  [[nodiscard]] const std::map<std::string, std::size_t>& accounts() const { return accounts_; }

  void check_invariants() const;

  // For snapshots. Pages are small because a page is copied if it changes while a snapshot is being written.
  using Storage = PagedArray<Transaction, 8>;
  struct Frozen {
    Storage::Frozen unfinished;
    FinishedTable::Frozen finished;
  };
  [[nodiscard]] Frozen freeze() { return {entries_.freeze(), finished_.freeze()}; }
  // A transaction is restored without its branches, which follow in order. Each function returns false if the
  // record contradicts the table, which must then be discarded.
  [[nodiscard]] bool restore(Transaction transaction);
  [[nodiscard]] bool restore(Branch branch);
  [[nodiscard]] bool restore(const Finished& entry);

 private:
  using Slot = Storage::Slot;
  struct RowOwner {
    Slot slot = 0;
    std::uint32_t branch_index = 0;
  };
  struct Context {
    Term entry_term;
    bool is_recovering = false;
    txn::Decisions& decisions;
  };

  Result execute(const Open& command, const Context& context);
  Result execute(const Register& command, Slot slot, const Context& context);
  Result execute(const UpdateBranch& command, Slot slot, const Context& context);
  Result execute(const Conclude& command, Slot slot, const Context& context);
  Result execute(const ReleaseRows& command, Slot slot, const Context& context);
  Result execute(const Force& command, Slot slot, const Context& context);

  [[nodiscard]] bool is_new(const txn::Xid& xid) const;
  void insert(Transaction transaction);
  // Locks the rows of the branch that are free, and removes the others from its list.
  void add_branch(Slot slot, Branch branch);
  void set_state(Transaction& transaction, State state);
  void conclude(Slot slot, bool commit, txn::Reason reason, std::string message, txn::Decisions& decisions);
  void release_rows(Slot slot);
  void finish(Slot slot, txn::Decisions& decisions);
  // Adjusts the total and the accounts of the entry's initiator.
  void charge(std::string_view principal, std::string_view application, std::size_t added,
              std::size_t removed);

  Storage entries_;
  std::map<txn::Xid, Slot> slots_;
  // A tree, because clients can choose hashes that would collide in a hash table.
  std::map<RowHash, RowOwner> rows_;
  FinishedTable finished_;
  std::array<std::size_t, 4> counts_{};  // indexed by State
  std::map<std::string, std::size_t> accounts_;
  std::map<std::string, std::size_t> account_rows_;  // only the accounts that hold rows
  std::size_t bytes_ = 0;
  Effect effect_;
};

}  // namespace vow::registered
