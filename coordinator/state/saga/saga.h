// The replicated state of one saga. Only applied commands change it.
//
//                  all steps completed, and the saga is closed
//    running ─────────────────────────────────────────────────▶ completed
//       │ abort()
//       ▼                  nothing left to compensate
//    compensating ────────────────────────────────────────────▶ compensated
//
// An operator may end the saga in either state. It is then `forced`, and steps in flight may still take
// effect.
//
// The states of a step:
//
//               complete_step()               compensate_step()
//    waiting ──────────────────▶ completed ─────────────────────▶ compensated
//       │                            ▲                                 ▲
//       │ abort() while it           │ complete_step()                 │
//       └─ may be running ───────▶ in_doubt ───────────────────────────┘
//
// Invariants:
//   - No command records that a step has started. A step may have started once its dependencies have
//     completed, so an abort compensates such steps too.
//   - A step is compensated only after all dependent steps that may have had an effect.
//   - A refused step has no effect.
//   - Once the pivot may have started, it may have taken effect, so only its own refusal aborts the saga.
//   - In an aborted saga, a step that is still waiting has had no effect.
//
// The owner of a dynamic saga (Definition::owner) adds steps until it closes the saga or adds the pivot.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/types/xid.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

enum class State : std::uint8_t { running, compensating, completed, compensated, forced };
[[nodiscard]] const char* name(State state);

enum class StepState : std::uint8_t { waiting, completed, in_doubt, compensated };

// The cause of an abort.
struct AbortReason {
  std::optional<std::size_t> refused_step;  // if set, this step was refused and has no effect
  std::string message;

  bool operator==(const AbortReason&) const = default;
};

// An operator's action on a saga.
struct AdminAction {
  enum class Kind : std::uint8_t {
    pause = 1,  // starts no new attempts until resumed; the deadline still applies
    resume = 2,
    abort = 3,  // if the saga can still abort
    skip = 4,   // marks a step completed with this output, or compensated if the saga has aborted
    force = 5,  // ends the saga in its current state
  };
  Kind kind = Kind::pause;
  std::size_t step = 0;       // for skip
  std::string output{};       // for skip
  bool compensation = false;  // for skip: the step is marked compensated
  std::string operator_name{};
  std::string reason{};
  std::uint64_t timestamp_ms = 0;

  bool operator==(const AdminAction&) const = default;
};
[[nodiscard]] const char* name(AdminAction::Kind kind);

// The execution or the compensation of a step.
struct Task {
  std::size_t step = 0;
  bool compensation = false;

  auto operator<=>(const Task&) const = default;
};

class Saga {
 public:
  // A committed transaction that executes or compensates the step. The task completes once all of its
  // branches have confirmed.
  struct StepTransaction {
    txn::Xid xid;
    bool compensation = false;
    bool operator==(const StepTransaction&) const = default;
  };
  struct StepStatus {
    StepState state = StepState::waiting;
    std::string output;
    bool manual = false;  // an operator completed the step, so the participant may have no record of it
    std::optional<StepTransaction> transaction{};
    bool operator==(const StepStatus&) const = default;
  };

  // The definition must have passed validate().
  Saga(Definition definition, std::uint64_t start_time_ms);

  // Each mutator returns false, and changes nothing, if its command is a duplicate or obsolete.
  bool complete_step(std::size_t step, std::string output);
  bool compensate_step(std::size_t step);
  // Attaches a transaction that is being decided to the task. Returns false if the transaction must not
  // commit, because another one has or the task is obsolete.
  bool attach_transaction(const Task& task, const txn::Xid& xid, std::string output);
  // Appends a step that depends on the previous one.
  bool add_step(Step step);
  // Records that no more steps will be added.
  bool close();
  // Aborts the saga. If it has already aborted, a refusal still records that the step has no effect.
  bool abort(AbortReason reason);

  bool apply_action(AdminAction action);
  // Pauses a saga that was restored from a backup, and may have advanced since. Until it is resumed, only an operator can
  // abort it, and no transaction can commit one of its steps.
  void suspend() { is_paused_ = is_suspended_ = true; }

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_finished() const { return state_ != State::running && state_ != State::compensating; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  [[nodiscard]] bool is_suspended() const { return is_suspended_; }
  // Returns whether the owner may still add steps.
  [[nodiscard]] bool is_open() const { return is_open_ && state_ == State::running; }
  // Returns the last `max_actions` actions that took effect, oldest first.
  [[nodiscard]] const std::vector<AdminAction>& actions() const { return actions_; }
  static constexpr std::size_t max_actions = 50;
  // Returns the tasks that may be attempted now, ordered by step. Earlier leaders may have attempted them.
  [[nodiscard]] std::vector<Task> tasks() const;
  // Returns whether abort() would take effect for a reason other than a refusal.
  [[nodiscard]] bool can_abort() const;

  [[nodiscard]] const Definition& definition() const { return definition_; }
  // Returns the approximate encoded size.
  [[nodiscard]] std::size_t bytes() const { return definition_.bytes() + progress_bytes(); }
  // Returns an upper estimate of the memory, for quotas.
  [[nodiscard]] std::size_t memory_bytes() const {
    return definition_.memory_bytes() + progress_bytes() + 2 * actions_.size() * sizeof(AdminAction);
  }
  [[nodiscard]] std::uint64_t start_time_ms() const { return start_time_ms_; }
  [[nodiscard]] std::uint64_t deadline_ms() const { return start_time_ms_ + definition_.timeout_ms; }
  // Adjusts the start time after the replicated time was set back.
  void reset_time(std::uint64_t now_ms) { start_time_ms_ = std::min(start_time_ms_, now_ms); }
  [[nodiscard]] StepState step_state(std::size_t step) const { return steps_[step].state; }
  // Returns the task's committed transaction, until all of its branches have confirmed.
  [[nodiscard]] std::optional<txn::Xid> pending_transaction(const Task& task) const;
  // Returns the step's output, which is empty if unknown.
  [[nodiscard]] const std::string& step_output(std::size_t step) const { return steps_[step].output; }
  [[nodiscard]] const std::optional<AbortReason>& abort_reason() const { return abort_reason_; }
  [[nodiscard]] const std::vector<StepStatus>& steps() const { return steps_; }

  // Restores the state from a snapshot or a history entry. Returns false if it does not match the definition.
  [[nodiscard]] bool restore(State state, std::vector<StepStatus> steps, std::optional<AbortReason> reason,
                             std::vector<AdminAction> actions, bool is_paused, bool is_open);
  bool operator==(const Saga&) const = default;
  // Returns whether a refusal of this step aborts the saga. After the pivot a refusal is an ordinary error.
  [[nodiscard]] bool may_refuse(std::size_t step) const;

 private:
  [[nodiscard]] std::size_t progress_bytes() const;
  [[nodiscard]] bool may_have_started(std::size_t step) const;
  [[nodiscard]] bool may_be_running(std::size_t step) const;
  [[nodiscard]] bool may_have_effect(std::size_t step) const {
    return steps_[step].state == StepState::completed || steps_[step].state == StepState::in_doubt;
  }
  void maybe_finish();
  [[nodiscard]] bool execute_action(const AdminAction& action);

  Definition definition_;
  std::optional<std::size_t> pivot_;
  std::uint64_t start_time_ms_;
  State state_ = State::running;
  std::vector<StepStatus> steps_;
  std::optional<AbortReason> abort_reason_;  // set once the saga has aborted
  std::vector<AdminAction> actions_;
  bool is_paused_ = false;
  bool is_suspended_ = false;  // implies is_paused_
  bool is_open_ = false;
};

}  // namespace vow::sagas
