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

inline constexpr std::uint32_t sagas_of_transaction_max = 16;

// A saga starts with the commit decision of a transaction, which may start several.
struct SagaId {
  txn::Xid xid;
  std::uint32_t nth = 0;

  auto operator<=>(const SagaId&) const = default;
};
// Returns the xid for a transaction's first saga, and "<xid>.<index>" for the others.
[[nodiscard]] std::string to_string(const SagaId& id);
[[nodiscard]] std::optional<SagaId> parse_saga_id(std::string_view text);

// Participants identify a step by a branch name in the saga's transaction: "-0_12" is step 12 of the first
// saga.
struct StepName {
  std::uint32_t nth_saga = 0;
  std::size_t step = 0;
};
[[nodiscard]] txn::BranchName branch_of(const StepName& step);
[[nodiscard]] StepName step_named(const txn::BranchName& branch);

// Applied only with the first decision of its transaction, since the saga may have finished before a
// duplicate.
struct Begin {
  SagaId saga;
  Definition definition;
  std::uint64_t begun_ms = 0;
  bool operator==(const Begin&) const = default;
};
struct StepDone {
  SagaId saga;
  std::size_t step = 0;
  std::string output;
  bool by_transaction = false;  // all branches of the step's transaction have committed; must match the step
  bool operator==(const StepDone&) const = default;
};
struct StepUndone {
  SagaId saga;
  std::size_t step = 0;
  // As recorded when the compensation started; the step may have completed since.
  bool was_done = false;
  bool by_transaction = false;  // as in CompleteStep
  bool operator==(const StepUndone&) const = default;
};
// A task that a transaction executes. It is part of the decision, which takes effect only if the saga accepts
// the task.
struct StepDecided {
  SagaId saga;
  Task task;
  std::string output;
  txn::Xid by;
  bool operator==(const StepDecided&) const = default;
};
struct TurnBack {
  SagaId saga;
  Reason why;
  // Set if the leader relied on its own clock or memory. The command then applies only in that term, because
  // a later leader may know more. Unset for a refusal, which stays valid.
  std::optional<Term> judged_in;
  bool operator==(const TurnBack&) const = default;
};

// Appends a step to a dynamic saga. It is ignored as a duplicate unless the saga has exactly `index` steps.
struct AddStep {
  SagaId saga;
  std::size_t place = 0;
  Step step;
  bool operator==(const AddStep&) const = default;
};
// Records that the owner will add no more steps.
struct Complete {
  SagaId saga;
  bool operator==(const Complete&) const = default;
};

struct Acted {
  SagaId saga;
  Act act;
  bool operator==(const Acted&) const = default;
};

using Record = std::variant<Begin, StepDone, StepUndone, TurnBack, Acted, AddStep, Complete, StepDecided>;

}  // namespace vow::sagas
