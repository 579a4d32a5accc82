// The database behind a resource of AT, TCC and XA branches. Its writes are durable immediately.
//
//            phase one            commit or rollback
//    (none) ───────────▶ pending ────────────────────▶ ended
//       └─────── commit or rollback, except for XA ──────┘
//
// A pending branch is an undo record (AT), a reservation (TCC) or a prepared transaction (XA). An ended branch rejects a late
// phase one, as Seata's undo marker and TCC fence do. The value of a row is the branch that wrote it, so the store detects
// dirty reads and writes without the coordinator's locks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/coordinator/process.h"
#include "tests/sim/registered/registered_checker.h"

namespace vow::sim::coordinator {

class BranchStore {
 public:
  // The first half of a row's hash is the index of its store.
  using Rows = std::vector<registered::RowHash>;
  enum class Status : std::uint8_t {
    done,
    failed,   // a local transaction locks one of the rows
    blocked,  // a row was changed outside of any transaction
    unknown,  // an XA branch that is not prepared, or that a stalled connection owns
  };

  BranchStore(RegisteredChecker& checker, std::size_t index, std::size_t rows)
      : checker_(checker), index_(index), rows_(rows) {}

  [[nodiscard]] std::string resource() const { return "s" + std::to_string(index_); }
  // Returns one or two distinct rows.
  [[nodiscard]] Rows pick_rows(Random& random) const;

  // Takes the database's own locks on all of the rows or none.
  [[nodiscard]] bool lock(const Rows& rows, const Process& owner);
  void unlock(const Process& owner);
  // Checks that the rows have no uncommitted write of a transaction other than `xid`.
  void check_isolated(const Rows& rows, const txn::Xid& xid) const;
  // Makes the branch pending and writes its rows. Returns false if the branch has ended.
  [[nodiscard]] bool finish_phase_one(const BranchRef& ref, const Rows& rows, const Process& owner);
  // Executes a command.
  [[nodiscard]] Status finish_phase_two(const BranchRef& ref, bool is_xa, bool commit);
  // Ends a branch as an operator does, regardless of locks.
  void finish_manually(const BranchRef& ref, bool commit);

  // Makes the rollback of a branch report a changed row until repair(), even after the branch has ended.
  void block(const BranchRef& ref) { blocked_.insert(ref); }
  void repair(const BranchRef& ref) { blocked_.erase(ref); }
  void repair_all() { blocked_.clear(); }
  // Returns the branches that have reported a changed row since the last call.
  [[nodiscard]] std::set<BranchRef> take_reported() { return std::exchange(reported_, {}); }
  [[nodiscard]] std::vector<BranchRef> pending() const;

 private:
  struct StoredRow {
    std::optional<BranchRef> writer;
    const Process* lock_owner = nullptr;
  };
  struct Pending {
    const Process* owner = nullptr;
    std::map<std::size_t, std::optional<BranchRef>> before;  // the previous writer of each row
  };

  RegisteredChecker& checker_;
  const std::size_t index_;
  std::vector<StoredRow> rows_;
  std::map<BranchRef, Pending> pending_;
  std::set<BranchRef> ended_;
  std::set<BranchRef> blocked_;
  std::set<BranchRef> reported_;
};

}  // namespace vow::sim::coordinator
