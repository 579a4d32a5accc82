// The replicated state machine: cluster identity, member addresses, decisions, running sagas and locks.
//
// All replicas apply the same commands in the same order and reach the same state, which digest() verifies.
#pragma once

#include <optional>
#include <string_view>

#include "coordinator/state/lock/lock_table.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/saga/saga_table.h"
#include "coordinator/state/txn/decisions.h"
#include "storage/entry.h"

namespace vow::machine {

// The result of a command, for its proposer.
enum class Effect : std::uint8_t {
  done,
  refused,  // a decision for an obsolete saga step; the transaction is rolled back
  nothing,  // a duplicate, a decision of another term or cluster, or a command whose target does not exist
};

class Machine {
 public:
  explicit Machine(const txn::DecisionOptions& options = {}) : decisions_(options) {}

  Effect apply(storage::LogPosition at, const Command& command);
  // Records that all entries up to `position` are applied, including those without a command.
  void applied_to(storage::LogPosition at) { applied_ = at; }

  [[nodiscard]] const txn::Decisions& decisions() const { return decisions_; }
  [[nodiscard]] const sagas::Sagas& sagas() const { return sagas_; }
  // Returns the saga that the last command finished, if any. It is not part of the replicated state.
  [[nodiscard]] const std::optional<sagas::Sagas::Running>& ended() const { return ended_; }
  [[nodiscard]] const locks::Locks& locks() const { return locks_; }
  // Returns the result of the last lock command. It is not part of the replicated state.
  [[nodiscard]] const locks::Effect& lock_effect() const { return lock_effect_; }
  [[nodiscard]] const Members& members() const { return members_; }
  // Returns the position of the last applied entry.
  [[nodiscard]] storage::LogPosition applied() const { return applied_; }

  [[nodiscard]] std::uint64_t digest() const;
  void check_invariants() const { decisions_.check_invariants(); }

  // For snapshots (snapshot.h).
  struct Frozen {
    Members members;
    txn::Decisions::Frozen decisions;
    sagas::Sagas::Kept::Frozen sagas;
    locks::Locks::Frozen locks;
  };
  [[nodiscard]] Frozen freeze() { return {members_, decisions_.freeze(), sagas_.freeze(), locks_.freeze()}; }
  void restore(Members members) { members_ = std::move(members); }
  [[nodiscard]] txn::Decisions& restoring() { return decisions_; }
  [[nodiscard]] bool restore(sagas::Sagas::Running one) { return sagas_.restore(std::move(one)); }
  [[nodiscard]] locks::Locks& restoring_locks() { return locks_; }

 private:
  storage::LogPosition applied_;
  Members members_;
  txn::Decisions decisions_;
  sagas::Sagas sagas_;
  std::optional<sagas::Sagas::Running> ended_;
  locks::Locks locks_;
  locks::Effect lock_effect_;
};

}  // namespace vow::machine
