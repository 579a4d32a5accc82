// The replicated state of a cell: its identity, its members' addresses, all decisions, running sagas and locks. PURE.
//
// Every replica applies the same commands in the same order and comes to the same state; digest() says
// whether they did.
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

// What a command did, for whoever proposed it.
enum class Effect : std::uint8_t {
  done,
  refused,  // a decision: the transaction is a step of a saga, which does not want it any more. It is rolled back
  nothing,  // a decision of another term or cell, or a second one; a branch to force that is not on record; what a saga
            // knew already
};

class Machine {
 public:
  explicit Machine(const txn::DecisionOptions& options = {}) : decisions_(options) {}

  Effect apply(storage::LogPosition at, const Command& command);
  // All entries up to this one are applied, also those without a command.
  void applied_to(storage::LogPosition at) { applied_ = at; }

  [[nodiscard]] const txn::Decisions& decisions() const { return decisions_; }
  [[nodiscard]] const sagas::Sagas& sagas() const { return sagas_; }
  // The saga that the last command has ended. No part of the state.
  [[nodiscard]] const std::optional<sagas::Sagas::Running>& ended() const { return ended_; }
  [[nodiscard]] const locks::Locks& locks() const { return locks_; }
  // What the last record of locks did. No part of the state either.
  [[nodiscard]] const locks::Effect& lock_effect() const { return lock_effect_; }
  [[nodiscard]] const Members& members() const { return members_; }
  // The last entry whose effect the state holds.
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
