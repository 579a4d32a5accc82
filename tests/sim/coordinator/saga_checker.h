// Checks the invariants of sagas, with a global view of the log and all databases:
//
// - A step takes effect only after its saga has started and its dependencies have completed.
// - A step is compensated only after the steps that depend on it.
// - In a completed saga, every step has taken effect. In a compensated saga, no compensable effect remains.
// - A restored saga neither runs a step nor aborts before an operator has resumed it.
// - Every saga finishes once faults stop.
#pragma once

#include <map>
#include <set>
#include <string>

#include "coordinator/state/machine/command.h"
#include "coordinator/state/saga/saga_table.h"
#include "storage/entry.h"
#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

// Decode a step from the branch name under which participants receive it, such as "-0_2".
[[nodiscard]] sagas::SagaId saga_of(const BranchKey& step);
[[nodiscard]] std::size_t step_of(const BranchKey& step);

class SagaChecker {
 public:
  explicit SagaChecker(World& world) : world_(world) {}

  // Called with a committed command before any replica applies a later one. `begins` is true if the command
  // is the first decision of its transaction.
  void applying(Term term, const machine::Command& command, bool begins);
  // Applies the decision of a step's transaction. Returns false if the step is obsolete.
  [[nodiscard]] bool apply_step_decision(const sagas::TransactionalStep& step, Term term);
  // Returns the transaction that executed or compensated the step in `command`, if any.
  [[nodiscard]] std::optional<txn::Xid> transaction_of(const machine::Command& command) const;
  // Records that a step has durably taken effect, or that it has no effect and never will.
  void record_effect(const BranchKey& key, bool has_effect);
  [[nodiscard]] bool is_running(const txn::Xid& xid) const { return sagas_.has_sagas(xid); }
  // Continues from a restored state. A saga that differs from it has diverged, and is no longer checked.
  void restored(const sagas::SagaTable& table);
  [[nodiscard]] bool has_diverged(const sagas::SagaId& saga) const { return diverged_.contains(saga); }
  [[nodiscard]] bool awaits_operator(const sagas::SagaId& saga) const { return restored_.contains(saga); }
  // Checks a command to execute or compensate a step.
  void check_command(const BranchKey& key) const;

  void check_end() const;

 private:
  void apply(const sagas::Record& record, Term term);
  [[nodiscard]] bool has_effect(const sagas::SagaId& saga, std::size_t step) const {
    return effects_.contains({saga, step});
  }

  World& world_;
  sagas::SagaTable sagas_;
  std::set<sagas::SagaId> restored_;  // until an operator resumes or ends them
  std::set<sagas::SagaId> diverged_;
  std::map<sagas::SagaId, sagas::Definition> definitions_;
  std::map<sagas::SagaId, sagas::State> final_states_;
  std::set<std::pair<sagas::SagaId, std::size_t>> effects_;
};

}  // namespace vow::sim::coordinator
