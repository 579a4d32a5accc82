// What is replicated of sagas. Each record says what has happened; none says that something has begun.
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

// A saga begins with the decision of a transaction, which may begin several.
struct SagaId {
  txn::Xid xid;
  std::uint32_t nth = 0;

  auto operator<=>(const SagaId&) const = default;
};
// The xid; of the second saga and later ones: "<xid>.1".
[[nodiscard]] std::string to_string(const SagaId& id);
[[nodiscard]] std::optional<SagaId> parse_saga_id(std::string_view text);

// Participants know a step by the name of a branch in its saga's transaction: "-0_12" is step 12 of the first saga.
struct StepName {
  std::uint32_t nth_saga = 0;
  std::size_t step = 0;
};
[[nodiscard]] txn::BranchName branch_of(const StepName& step);
[[nodiscard]] StepName step_named(const txn::BranchName& branch);

// Applied only with the first decision of its transaction: the saga may have ended already when that is repeated.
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
  bool by_transaction = false;  // which all databases have committed. If one does it, nothing else counts
  bool operator==(const StepDone&) const = default;
};
struct StepUndone {
  SagaId saga;
  std::size_t step = 0;
  bool was_done = false;        // on record, when its undoing began. Else it may have been done since
  bool by_transaction = false;  // likewise
  bool operator==(const StepUndone&) const = default;
};
// A transaction does the task. This is on record with its decision, which counts only if this does.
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
  // The leader's term, if it has judged by its own clock or memory: a later leader may have seen more. None for a refusal,
  // which stays true.
  std::optional<Term> judged_in;
  bool operator==(const TurnBack&) const = default;
};

// A program adds a step to its saga. If there are more by now, this is a repetition.
struct AddStep {
  SagaId saga;
  std::size_t place = 0;
  Step step;
  bool operator==(const AddStep&) const = default;
};
// It will add none any more.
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
