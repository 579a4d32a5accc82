// Checks the invariants of sagas and their SDK steps, with a global view of the log and all databases. EffectChecker
// (tests/sim/saga) checks the other kinds of steps.
//
// - A step takes effect only after its saga has started and its dependencies have completed.
// - A step is compensated only after the steps that depend on it.
// - In a completed saga, every step has taken effect. In a compensated saga, no compensable effect remains.
// - A restored saga neither runs a step nor aborts before an operator has resumed it.
// - Every saga finishes once faults stop.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "coordinator/service/context/replica.h"
#include "coordinator/state/machine/machine.h"
#include "storage/entry.h"
#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

// Decode a step from the branch name under which participants receive it, such as "-0_2".
[[nodiscard]] sagas::SagaId saga_of(const BranchKey& step);
[[nodiscard]] std::size_t step_of(const BranchKey& step);

// Returns a copy of the replica's state, made through a snapshot.
[[nodiscard]] std::unique_ptr<machine::Machine> copy_state(services::Replica& replica);

class SagaChecker {
 public:
  SagaChecker(World& world, const machine::Bootstrap& identity) : world_(world) {
    mirror_->apply({}, identity);
  }

  // Applies a committed command to the checker's own replica, before any node applies it.
  [[nodiscard]] machine::Effect apply(storage::LogPosition at, const machine::Command& command);
  // Returns the transaction that executed or compensated the step in `command`, if any.
  [[nodiscard]] std::optional<txn::Xid> transaction_of(const machine::Command& command) const;
  // Records that a step has durably taken effect, or that it has no effect and never will.
  void record_effect(const BranchKey& key, bool has_effect);
  [[nodiscard]] bool is_running(const txn::Xid& xid) const { return mirror_->sagas().has_sagas(xid); }
  // Continues from a restored state. A saga that differs from it has diverged, and is no longer checked.
  void restored(services::Replica& replica);
  [[nodiscard]] bool has_diverged(const sagas::SagaId& saga) const { return diverged_.contains(saga); }
  [[nodiscard]] bool awaits_operator(const sagas::SagaId& saga) const { return restored_.contains(saga); }
  // Checks that a step, a compensation or a run of the saga may be sent.
  void check_resumed(const sagas::SagaId& saga) const;

  void check_end() const;

 private:
  void on_applied(const sagas::Record& record);
  // Checks the effects of a finished saga.
  void check_effects(const char* invariant, const sagas::SagaId& id, sagas::State end) const;
  [[nodiscard]] bool has_effect(const sagas::SagaId& saga, std::size_t step) const {
    return effects_.contains({saga, step});
  }

  World& world_;
  std::unique_ptr<machine::Machine> mirror_ = std::make_unique<machine::Machine>();
  std::set<sagas::SagaId> restored_;  // until an operator resumes or ends them
  std::set<sagas::SagaId> diverged_;
  std::map<sagas::SagaId, sagas::Definition> definitions_;
  std::map<sagas::SagaId, sagas::State> final_states_;
  std::set<std::pair<sagas::SagaId, std::size_t>> effects_;
};

}  // namespace vow::sim::coordinator
