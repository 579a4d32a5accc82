// Checks the invariants of `reconcile`:
//
// - `commit` and `rollback` agree with the decision that the transaction has or will ever have.
// - Only an unknown outcome needs an operator.
// - Only a branch that is old enough, or past its deadline, can roll back its transaction.
// - The rows of a saga's steps are kept while the saga runs.
// - The rows of a decision are kept in all of its resources until it has finished.
// - A branch that its participant cannot finish is reported, and a partial scan never lowers the reported number.
#pragma once

#include <vector>

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/outcome_checker.h"

namespace vow::sim::coordinator {

// Executes the request on a leader and checks its effects. `keys` identifies the branches of the request.
[[nodiscard]] wire::ReconcileResponse reconcile_and_check(OutcomeChecker& checker, NodeId node,
                                                          services::NodeCoordinator& leader,
                                                          const services::ReconcileRequest& request,
                                                          const std::vector<BranchKey>& keys);

}  // namespace vow::sim::coordinator
