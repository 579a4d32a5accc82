// The replicated commands of sagas. They record results; none records that a step has started. `timestamp_ms`
// is the leader's time, from which the timers of the steps that the command makes ready are counted.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "common/base/ids.h"
#include "common/types/branch.h"
#include "common/types/xid.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {

inline constexpr std::uint32_t max_sagas_per_transaction = 16;

// A saga starts with the commit decision of a transaction, which may start several. When a saga with an
// `on_end` call finishes, the same command starts a follow-up saga that makes the call.
struct SagaId {
  txn::Xid xid;
  std::uint32_t index = 0;

  [[nodiscard]] bool is_follow_up() const { return index >= max_sagas_per_transaction; }
  [[nodiscard]] SagaId follow_up() const { return {xid, index + max_sagas_per_transaction}; }
  auto operator<=>(const SagaId&) const = default;
};
// Returns the xid for a transaction's first saga, and "<xid>.<index>" for the others. A follow-up saga
// appends ".end".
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
  StepOutput output;
  bool transactional = false;  // all branches of the step's transaction have committed; must match the step
  std::uint64_t timestamp_ms = 0;
  bool operator==(const CompleteStep&) const = default;
};
struct CompensateStep {
  SagaId saga;
  std::size_t step = 0;
  // As recorded when the compensation started; the step may have completed since.
  bool was_completed = false;
  bool transactional = false;  // as in CompleteStep
  std::uint64_t timestamp_ms = 0;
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
  // a later leader may know more. Unset for the refusal of an SDK step, which stays valid.
  std::optional<Term> leader_term;
  // Set if the function of a saga as code failed. The command then applies only if Saga::has_seen_all().
  std::optional<std::size_t> outputs_seen{};
  std::uint64_t timestamp_ms = 0;
  bool operator==(const AbortSaga&) const = default;
};

// Ends a sleep, or times out a wait_for. It is ignored after the step's signal, so the order of the log
// decides a race.
struct FireTimer {
  SagaId saga;
  std::size_t step = 0;
  std::uint64_t timestamp_ms = 0;
  bool operator==(const FireTimer&) const = default;
};
// The proposer must limit the name (is_valid_name()) and the body (max_output_bytes).
struct SignalSaga {
  SagaId saga;
  std::string name;
  std::string body;  // JSON, or empty
  std::uint64_t timestamp_ms = 0;
  bool operator==(const SignalSaga&) const = default;
};

// Appends a step to a saga as code. It is ignored unless the saga has exactly `index` steps, so the first
// writer wins.
struct AddStep {
  SagaId saga;
  std::size_t index = 0;
  Step step;
  std::uint64_t timestamp_ms = 0;
  bool operator==(const AddStep&) const = default;
};
// Records that the function of a saga as code has returned, which completes the saga if Saga::has_seen_all().
// The leader also proposes it for a saga that has nothing to do (Saga::needs_close()).
struct CloseSaga {
  SagaId saga;
  std::size_t outputs_seen = 0;
  std::string result{};
  std::uint64_t timestamp_ms = 0;
  bool operator==(const CloseSaga&) const = default;
};

struct AdministerSaga {
  SagaId saga;
  AdminAction action;
  std::optional<Term> leader_term{};  // as in AbortSaga; set for new_key
  bool operator==(const AdministerSaga&) const = default;
};

using Record = std::variant<StartSaga, CompleteStep, CompensateStep, AbortSaga, AdministerSaga, AddStep,
                            CloseSaga, TransactionalStep, FireTimer, SignalSaga>;

[[nodiscard]] SagaId saga_of(const Record& record);
// Returns the record's timestamp, or 0 if it has none.
[[nodiscard]] std::uint64_t timestamp_of(const Record& record);

}  // namespace vow::sagas
