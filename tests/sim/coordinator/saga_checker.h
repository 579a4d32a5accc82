// What must hold of sagas, checked by somebody who sees the log and all databases:
//
// - A step takes effect only in a saga that has begun, and after all steps before it.
// - A step is undone only once those behind it are.
// - Where a saga is done, every step has its effect; where it is compensated, none has one that can be undone.
// - Every saga ends once nothing goes wrong any more.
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

// A step in the place of a branch, as participants are told of it: "-0_2".
[[nodiscard]] sagas::SagaId saga_of(const BranchKey& step);
[[nodiscard]] std::size_t step_of(const BranchKey& step);

class SagaChecker {
 public:
  explicit SagaChecker(World& world) : world_(world) {}

  // The log holds this, and no replica has applied anything behind it. `begins`: it is the first decision of its
  // transaction.
  void applying(Term term, const machine::Command& command, bool begins);
  // A transaction that does a step is being decided. False: its saga does not want it.
  [[nodiscard]] bool decides(const sagas::StepDecided& step, Term term);
  // The transaction that does what the record says of a step, if one does.
  [[nodiscard]] std::optional<txn::Xid> transaction_of(const machine::Command& command) const;
  // A database has durably done this to a step: it has an effect now, or has none and never will.
  void settled(const BranchKey& step, bool has_effect);
  void check_end() const;

 private:
  void apply(const sagas::Record& record, Term term);
  [[nodiscard]] bool has_effect(const sagas::SagaId& saga, std::size_t step) const {
    return effects_.contains({saga, step});
  }

  World& world_;
  sagas::Sagas sagas_;
  std::map<sagas::SagaId, sagas::Definition> begun_;
  std::map<sagas::SagaId, sagas::State> ended_;
  std::set<std::pair<sagas::SagaId, std::size_t>> effects_;
};

}  // namespace vow::sim::coordinator
