// The replicated state of one saga. Only applied commands change it.
//
//             all steps completed or skipped; as code: close()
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
//       ┌─ `when` is false ──────▶ skipped
//       ├─ a reference fails ────▶ blocked
//       │                            │ an operator skips it
//       │       complete_step()      ▼        compensate_step()
//    waiting ──────────────────▶ completed ─────────────────────▶ compensated
//       │                            ▲                                 ▲
//       │ abort() while it           │ complete_step()                 │
//       └─ may be running ───────▶ in_doubt ───────────────────────────┘
//
// A step is ready once its dependencies have completed or were skipped. The command that makes it ready also
// evaluates its `when`, and completes it if it is a value or its signal has arrived (timers_signals_conditions.cc).
//
// Invariants:
//   - No command records that a call has started. It may have started once it is ready, so an abort
//     compensates such steps too.
//   - A step is compensated only after all dependent steps that may have had an effect.
//   - A refused, skipped or blocked step has no effect.
//   - Once the pivot may have started, it may have taken effect, so only its own refusal aborts the saga.
//   - In an aborted saga, a step that is still waiting has had no effect.
//   - A saga never exceeds Saga::max_bytes, and one command scans at most scan_limit().
//   - A saga never finishes in the command that starts it, so one command finishes at most one saga.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/types/named_enum.h"
#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "coordinator/state/saga/definition.h"
#include "coordinator/state/saga/outputs.h"

namespace vow::sagas {

class ValueIndex;

using State = wire::SagaState;

enum class StepState : std::uint8_t { waiting, completed, in_doubt, compensated, skipped, blocked };

// The leader's time in a command, and the term of the command's log entry.
struct Stamp {
  std::uint64_t time_ms = 0;
  Term term{};

  bool operator==(const Stamp&) const = default;
};

// The cause of an abort.
struct AbortReason {
  std::optional<std::size_t> refused_step;  // if set, this step was refused and has no effect
  std::string message;

  bool operator==(const AbortReason&) const = default;
};

VOW_NUMBERED_ENUM(AdminActionKind, "",
  pause = 1,  // holds attempts, timers and signals until resumed; the deadline still applies
  resume = 2,
  abort = 3,    // if the saga can still abort
  skip = 4,     // marks a step completed with this output, or compensated if the saga has aborted
  force = 5,    // ends the saga in its current state
  new_key = 6   // changes the idempotency key of an HTTP step that was rejected after the pivot
);

// An operator's action on a saga.
struct AdminAction {
  using Kind = AdminActionKind;
  Kind kind = Kind::pause;
  std::size_t step = 0;       // for skip and new_key
  std::string output{};       // for skip
  bool compensation = false;  // for skip: the step is marked compensated
  std::string operator_name{};
  std::string reason{};
  std::uint64_t timestamp_ms = 0;
  std::uint32_t key_generation = 0;  // for new_key: the generation that was rejected

  bool operator==(const AdminAction&) const = default;
};

struct Signal {
  std::string name;
  std::string body;  // JSON, or empty

  bool operator==(const Signal&) const = default;
};

VOW_NAMED_ENUM(
    SignalResult,
    accepted,       // the signal is stored, and completes its step now or when that becomes ready
    duplicate,      // an earlier signal of this name was accepted
    timed_out,      // its step has timed out
    saga_finished,  // the saga has aborted or finished, or does not exist
    unexpected,     // the saga has a fixed list of steps, and none waits for this name
    too_many,       // a saga as code already keeps Saga::max_early_signals for steps that it has not added
    too_large       // the body would exceed Saga::max_received_bytes
);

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
    StepOutput output;    // unusable, with the error, if the step is blocked
    bool manual = false;  // an operator completed the step, so the participant may have no record of it
    std::optional<StepTransaction> transaction{};
    std::optional<Stamp> ready{};      // of the command that made the step ready
    std::uint32_t key_generation = 0;  // the number of new_key actions
    bool timed_out = false;            // a wait_for ended without its signal
    std::uint64_t sleep_ms = 0;        // of a ready sleep: its duration, or its end if Step::is_until
    bool operator==(const StepStatus&) const = default;
  };
  // The mutable state, as read from a snapshot or a history entry.
  struct Stored {
    State state = State::running;
    std::vector<StepStatus> steps{};
    std::optional<AbortReason> abort_reason{};
    std::vector<AdminAction> actions{};
    std::vector<Signal> signals{};
    bool is_paused = false;
    bool is_suspended = false;
    bool was_restored = false;
    bool is_result_unusable = false;
  };

  static constexpr std::size_t max_actions = 50;
  static constexpr std::size_t max_early_signals = 16;
  // Limits the outputs of calls and of skipped steps, and the bodies of signals, in total. A call's output
  // beyond it is unusable, which stops only the steps that refer to it. A signal or a skip is rejected.
  static constexpr std::size_t max_received_bytes = std::size_t{4} << 20;
  // The upper bound of bytes(). The definition counts twice, because value steps store their own text again.
  // The last term covers the result, the errors of all steps, the actions, the names of signals and the
  // labels.
  static constexpr std::size_t max_bytes =
      2 * max_definition_bytes + max_received_bytes + max_derived_allowance + (std::size_t{512} << 10);

  // Starts a saga in a log entry of `term`. The definition must have passed validate().
  Saga(Definition definition, std::uint64_t start_time_ms, Term term = {});
  // Returns nullopt if the state does not match the definition.
  [[nodiscard]] static std::optional<Saga> restore(Definition definition, std::uint64_t start_time_ms,
                                                   Stored stored);

  // Each mutator returns false, and changes nothing, if its command is a duplicate or obsolete.
  bool complete_step(std::size_t step, StepOutput output, const Stamp& stamp = {});
  bool compensate_step(std::size_t step);
  // Attaches a transaction that is being decided to the task. Returns false if the transaction must not
  // commit, because another one has or the task is obsolete.
  bool attach_transaction(const Task& task, const txn::Xid& xid, std::string output);
  // Ends a sleep, or a wait_for whose signal has not arrived, if the stamp has reached timer_ms().
  bool fire_timer(std::size_t step, const Stamp& stamp);
  // Stores the signal if check_signal() accepts it.
  SignalResult signal(Signal received, const Stamp& stamp);
  // Appends a step that depends on the previous one to a saga as code.
  bool add_step(Step step, const Stamp& stamp = {});
  // Completes a saga as code if has_seen_all(), or finishes any other saga that needs_close().
  bool close(std::size_t outputs_seen, std::string result_text);
  // Aborts the saga. If it has already aborted, a refusal still records that the step has no effect.
  bool abort(AbortReason reason);
  bool apply_action(AdminAction action, Term term = {});
  // Returns whether a further output or signal of this size stays within `max_received_bytes`.
  [[nodiscard]] bool can_receive(std::size_t size) const {
    return received_bytes() + size <= max_received_bytes;
  }

  // Pauses a saga that was restored from a backup, and may have advanced since. Until it is resumed, only an
  // operator can abort it, its function can add no step, and no transaction can commit one of its steps.
  void suspend() { is_paused_ = is_suspended_ = was_restored_ = true; }
  // Makes a refusal of the pivot an error, as it is for later steps. SagaTable calls this for an `on_end`
  // call.
  void forbid_refusal() { is_refusable_ = false; }
  // Clamps the stamps after the replicated time was set back.
  void reset_time(std::uint64_t now_ms);

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_finished() const { return state_ != State::running && state_ != State::compensating; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  [[nodiscard]] bool is_suspended() const { return is_suspended_; }
  [[nodiscard]] bool was_restored() const { return was_restored_; }
  // Returns whether this is a running saga as code. It stays open after its pivot.
  [[nodiscard]] bool is_open() const { return definition_.is_code && state_ == State::running; }
  // Returns whether every step has completed or was skipped. An open saga then waits for its function.
  [[nodiscard]] bool all_steps_done() const;
  // Returns whether a function that has seen this many outputs may complete or abort the saga.
  [[nodiscard]] bool has_seen_all(std::size_t outputs) const {
    return outputs == steps_.size() && all_steps_done();
  }
  // Returns whether the saga has had nothing to do since its start, for example because all steps were
  // skipped.
  [[nodiscard]] bool needs_close() const { return !is_finished() && final_state().has_value(); }
  // Returns the tasks that the leader must handle, ordered by step: calls that may be attempted now, which
  // earlier leaders may have attempted, steps with a running timer, and blocked steps.
  [[nodiscard]] std::vector<Task> tasks() const;
  // Returns whether abort() would take effect for a reason other than a refusal.
  [[nodiscard]] bool can_abort() const;
  // Returns whether a refusal of this step counts. After the pivot a refusal is an error.
  [[nodiscard]] bool may_refuse(std::size_t step) const;
  // Returns whether the step is in doubt, and must complete or be refused before it can be compensated.
  [[nodiscard]] bool must_repeat(std::size_t step) const;
  // Returns whether no leader before that of `term` can have sent the step.
  [[nodiscard]] bool became_ready_in(std::size_t step, Term term) const {
    return !was_restored_ && steps_[step].ready && steps_[step].ready->term == term;
  }
  // Returns the time at which a ready sleep ends or a ready wait_for times out, or nullopt if the step has no
  // running timer.
  [[nodiscard]] std::optional<std::uint64_t> timer_ms(std::size_t step) const;
  // Returns the result that signal() would have now.
  [[nodiscard]] SignalResult check_signal(std::string_view signal_name, std::size_t body_bytes = 0) const;
  // Returns the result of a completed saga. Empty in any other state.
  [[nodiscard]] StepOutput result() const;
  [[nodiscard]] bool is_result_unusable() const { return is_result_unusable_; }

  [[nodiscard]] const Definition& definition() const { return definition_; }
  // Returns the approximate encoded size.
  [[nodiscard]] std::size_t bytes() const { return definition_.bytes() + progress_bytes(); }
  // Returns an upper estimate of the memory, for quotas. It includes the values that the saga may still
  // derive.
  [[nodiscard]] std::size_t memory_bytes() const;
  // Returns an upper estimate of the memory that a further output or signal of this size adds.
  [[nodiscard]] std::size_t growth_bytes(std::size_t size) const;
  // Returns the bytes that the references of the next command may scan.
  [[nodiscard]] std::size_t scan_limit() const;
  // Returns the bytes that commands have scanned since reset_scanned_bytes(). This count is not replicated.
  [[nodiscard]] std::size_t scanned_bytes() const { return scanned_.bytes; }
  void reset_scanned_bytes() { scanned_ = {}; }
  [[nodiscard]] std::uint64_t start_time_ms() const { return start_time_ms_; }
  [[nodiscard]] std::uint64_t deadline_ms() const { return start_time_ms_ + definition_.timeout_ms; }
  // Returns the latest time that reset_time() could clamp.
  [[nodiscard]] std::uint64_t latest_stamp_ms() const;
  [[nodiscard]] StepState step_state(std::size_t step) const { return steps_[step].state; }
  // Returns the task's committed transaction, until all of its branches have confirmed.
  [[nodiscard]] std::optional<txn::Xid> pending_transaction(const Task& task) const;
  // Returns the step's output, which is empty if unknown.
  [[nodiscard]] const StepOutput& step_output(std::size_t step) const { return steps_[step].output; }
  [[nodiscard]] const std::optional<AbortReason>& abort_reason() const { return abort_reason_; }
  [[nodiscard]] const std::vector<StepStatus>& steps() const { return steps_; }
  // Returns the last `max_actions` actions that took effect, oldest first.
  [[nodiscard]] const std::vector<AdminAction>& actions() const { return actions_; }
  // Returns the accepted signals in the order of their arrival, including those that have completed a step.
  [[nodiscard]] const std::vector<Signal>& signals() const { return signals_; }

  bool operator==(const Saga&) const = default;

 private:
  struct ScanCount {
    std::size_t bytes = 0;
    bool operator==(const ScanCount&) const { return true; }  // no part of the state
  };

  Saga(Definition definition, std::uint64_t start_time_ms, Stored stored);

  [[nodiscard]] std::size_t progress_bytes() const;
  // Returns the size of the signals, and of the usable outputs that are not derived.
  [[nodiscard]] std::size_t received_bytes() const;
  // Stores the output of a call, or an unusable one if it exceeds a limit.
  void store_output(std::size_t step, StepOutput output);
  [[nodiscard]] bool is_derived(std::size_t step) const {
    return definition_.steps[step].kind != StepKind::call && !steps_[step].manual;
  }
  [[nodiscard]] bool is_done(std::size_t step) const {
    return steps_[step].state == StepState::completed || steps_[step].state == StepState::skipped;
  }
  [[nodiscard]] bool is_ready(std::size_t step) const;
  // Returns whether the saga is running, and the step is ready and waiting. It relies on advance(),
  // which stamps every step in the command that makes it ready.
  [[nodiscard]] bool is_active(std::size_t step) const;
  [[nodiscard]] bool may_be_running(std::size_t step) const {
    return is_active(step) && definition_.steps[step].kind == StepKind::call;
  }
  [[nodiscard]] bool may_have_effect(std::size_t step) const {
    return steps_[step].state == StepState::completed || steps_[step].state == StepState::in_doubt;
  }
  // Returns the state in which the saga must finish now, if any.
  [[nodiscard]] std::optional<State> final_state() const;
  void maybe_finish();
  void begin_abort(AbortReason reason);
  [[nodiscard]] bool execute_action(const AdminAction& action, const Stamp& stamp);
  [[nodiscard]] bool skip(const AdminAction& action, const Stamp& stamp);

  // Ends a command: advances the saga, and finishes it if nothing is left to do. All references of the
  // command share one ValueIndex.
  void settle(const Stamp& stamp);
  void settle(const Stamp& stamp, ValueIndex& values);
  // Stamps the steps that have become ready, and resolves those that need no further command.
  void advance(const Stamp& stamp, ValueIndex& values);
  void enter(std::size_t step, const Stamp& stamp, ValueIndex& values);
  void end_wait(std::size_t step, std::string_view body, ValueIndex& values);
  void complete_derived(std::size_t step, StepOutput output);
  // Returns `value`, or an unusable output if it exceeds the allowance. `source` is its text in the
  // definition.
  [[nodiscard]] StepOutput limit_derived(StepOutput value, std::string_view source) const;
  void block(std::size_t step, std::string_view error);

  Definition definition_;
  std::optional<std::size_t> pivot_;
  std::uint64_t start_time_ms_;
  std::vector<StepStatus> steps_;
  std::optional<AbortReason> abort_reason_;  // set once the saga has aborted
  std::vector<AdminAction> actions_;
  std::vector<Signal> signals_;
  ScanCount scanned_;
  State state_;
  bool is_paused_;
  bool is_suspended_;        // implies is_paused_
  bool was_restored_;        // any step may have been sent in the lost history
  bool is_result_unusable_;  // Definition::result holds the reason
  bool is_refusable_ = true;
};

// Returns the reason for the abort, or an empty string if the saga was not aborted.
[[nodiscard]] std::string format_abort_reason(const Saga& saga);

}  // namespace vow::sagas
