// The replicated commands of sagas. They record results; none records that a step has started.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "coordinator/common/base/ids.h"
#include "coordinator/common/types/branch.h"
#include "coordinator/common/types/xid.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {

inline constexpr std::uint32_t max_sagas_per_transaction = 16;

// A saga starts with the commit decision of a transaction, which may start several.
struct SagaId {
  txn::Xid xid;
  std::uint32_t index = 0;

  auto operator<=>(const SagaId&) const = default;
};
// Returns the xid for a transaction's first saga, and "<xid>.<index>" for the others.
[[nodiscard]] std::string to_string(const SagaId& id);
[[nodiscard]] std::optional<SagaId> parse_saga_id(std::string_view text);

// Participants identify a step by a branch name in the saga's transaction: "-0_12" is step 12 of the first
// saga.
struct StepName {
  std::uint32_t saga_index = 0;
  std::size_t step = 0;
};
[[nodiscard]] txn::BranchName to_branch_name(const StepName& step);
[[nodiscard]] StepName parse_step_name(const txn::BranchName& branch);

// Applied only with the first decision of its transaction, since the saga may have finished before a
// duplicate.
struct StartSaga {
  SagaId saga;
  Definition definition;
  std::uint64_t start_time_ms = 0;
  bool operator==(const StartSaga&) const = default;
};
struct CompleteStep {
  SagaId saga;
  std::size_t step = 0;
  std::string output;
  bool transactional = false;  // all branches of the step's transaction have committed; must match the step
  bool operator==(const CompleteStep&) const = default;
};
struct CompensateStep {
  SagaId saga;
  std::size_t step = 0;
  // As recorded when the compensation started; the step may have completed since.
  bool was_completed = false;
  bool transactional = false;  // as in CompleteStep
  bool operator==(const CompensateStep&) const = default;
};
// A task that a transaction executes. It is part of the decision, which takes effect only if the saga accepts
// the task.
struct TransactionalStep {
  SagaId saga;
  Task task;
  std::string output;
  txn::Xid xid;
  bool operator==(const TransactionalStep&) const = default;
};
struct AbortSaga {
  SagaId saga;
  AbortReason reason;
  // Set if the leader relied on its own clock or memory. The command then applies only in that term, because
  // a later leader may know more. Unset for a refusal, which stays valid.
  std::optional<Term> leader_term;
  bool operator==(const AbortSaga&) const = default;
};

// Appends a step to a dynamic saga. It is ignored as a duplicate unless the saga has exactly `index` steps.
struct AddStep {
  SagaId saga;
  std::size_t index = 0;
  Step step;
  bool operator==(const AddStep&) const = default;
};
// Records that the owner will add no more steps.
struct CloseSaga {
  SagaId saga;
  bool operator==(const CloseSaga&) const = default;
};

struct AdministerSaga {
  SagaId saga;
  AdminAction action;
  bool operator==(const AdministerSaga&) const = default;
};

using Record = std::variant<StartSaga, CompleteStep, CompensateStep, AbortSaga, AdministerSaga, AddStep,
                            CloseSaga, TransactionalStep>;

}  // namespace vow::sagas
