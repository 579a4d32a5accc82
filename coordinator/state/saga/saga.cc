#include "coordinator/state/saga/saga.h"

#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"

namespace vow::sagas {
const char* name(State state) {
  switch (state) {
    case State::running:
      return "running";
    case State::compensating:
      return "compensating";
    case State::completed:
      return "completed";
    case State::compensated:
      return "compensated";
    case State::forced:
      return "forced";
  }
  return "";
}

const char* name(AdminAction::Kind kind) {
  switch (kind) {
    case AdminAction::Kind::pause:
      return "pause";
    case AdminAction::Kind::resume:
      return "resume";
    case AdminAction::Kind::abort:
      return "abort";
    case AdminAction::Kind::skip:
      return "skip";
    case AdminAction::Kind::force:
      return "force";
  }
  return "";
}

Saga::Saga(Definition definition, std::uint64_t start_time_ms)
    : definition_(std::move(definition)),
      start_time_ms_(start_time_ms),
      steps_(definition_.steps.size()),
      is_open_(definition_.owner != 0) {
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const std::size_t index : definition_.steps[i].dependencies)
      VOW_CHECK(index < i, "step {} of {} precedes one of its dependencies", i, definition_.name);
    if (definition_.steps[i].pivot) pivot_ = i;
  }
}

std::size_t Saga::progress_bytes() const {
  std::size_t bytes = abort_reason_ ? abort_reason_->message.size() : 0;
  for (const StepStatus& entry : steps_) bytes += entry.output.size();
  for (const AdminAction& entry : actions_)
    bytes += entry.operator_name.size() + entry.reason.size() + entry.output.size();
  return bytes;
}

bool Saga::may_have_started(std::size_t step) const {
  const auto& after = definition_.steps[step].dependencies;
  return VOW_INJECTED_BUG(saga_ignores_dependencies) ||
         std::all_of(after.begin(), after.end(),
                     [&](std::size_t index) { return steps_[index].state == StepState::completed; });
}

bool Saga::may_be_running(std::size_t step) const {
  return state_ == State::running && steps_.at(step).state == StepState::waiting && may_have_started(step);
}

bool Saga::can_abort() const {
  const bool pivot_may_have_started = pivot_ && may_have_started(*pivot_);
  return state_ == State::running && (!pivot_may_have_started || VOW_INJECTED_BUG(saga_aborts_after_pivot));
}

bool Saga::may_refuse(std::size_t step) const {
  return may_be_running(step) && !steps_[step].transaction && (step == pivot_ || can_abort());
}

bool Saga::attach_transaction(const Task& task, const txn::Xid& xid, std::string output) {
  StepStatus& status = steps_.at(task.step);
  const bool is_needed = task.compensation
                             ? state_ == State::compensating && status.state == StepState::completed
                             : may_be_running(task.step) || status.state == StepState::in_doubt;
  if (!is_needed || is_suspended_ || status.transaction || is_http_call(definition_.steps[task.step].call))
    return false;
  status.transaction = {xid, task.compensation};
  if (!task.compensation) status.output = std::move(output);
  return true;
}

std::optional<txn::Xid> Saga::pending_transaction(const Task& task) const {
  const auto& transaction = steps_.at(task.step).transaction;
  return transaction && transaction->compensation == task.compensation ? std::optional(transaction->xid)
                                                                       : std::nullopt;
}

bool Saga::complete_step(std::size_t step, std::string output) {
  StepStatus& status = steps_.at(step);
  if (!may_be_running(step) && status.state != StepState::in_doubt) return false;
  status = {StepState::completed, std::move(output)};
  maybe_finish();
  return true;
}

bool Saga::add_step(Step step) {
  if (!is_open()) return false;
  step.dependencies.clear();
  if (!steps_.empty()) step.dependencies = {steps_.size() - 1};
  if (step.pivot) {
    pivot_ = steps_.size();
    is_open_ = false;
  }
  definition_.steps.push_back(std::move(step));
  steps_.emplace_back();
  return true;
}

bool Saga::close() {
  if (!is_open()) return false;
  is_open_ = false;
  maybe_finish();
  return true;
}

bool Saga::abort(AbortReason reason) {
  if (state_ == State::compensating && reason.refused_step &&
      steps_.at(*reason.refused_step).state == StepState::in_doubt)
    return compensate_step(*reason.refused_step);
  if (reason.refused_step ? !may_refuse(*reason.refused_step) : !can_abort()) return false;
  std::vector<std::size_t> in_flight;
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (steps_[i].state == StepState::waiting && i != reason.refused_step && may_have_started(i))
      in_flight.push_back(i);
  }
  if (!VOW_INJECTED_BUG(saga_skips_running_steps)) {
    for (const std::size_t step : in_flight) steps_[step].state = StepState::in_doubt;
  }
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    const bool has_no_effect = definition_.steps[i].compensation.value_or("").empty();
    if (has_no_effect && may_have_effect(i)) steps_[i].state = StepState::compensated;
  }
  state_ = State::compensating;
  abort_reason_ = std::move(reason);
  maybe_finish();
  return true;
}

bool Saga::compensate_step(std::size_t step) {
  if (state_ != State::compensating || !may_have_effect(step) || pending_transaction({step, false}))
    return false;
  steps_[step].state = StepState::compensated;
  steps_[step].transaction.reset();
  maybe_finish();
  return true;
}

bool Saga::apply_action(AdminAction action) {
  if (!execute_action(action)) return false;
  action.output.clear();  // the step holds the output
  actions_.push_back(std::move(action));
  if (actions_.size() > max_actions) actions_.erase(actions_.begin());
  return true;
}

bool Saga::execute_action(const AdminAction& action) {
  switch (action.kind) {
    case AdminAction::Kind::pause:
      return !std::exchange(is_paused_, true);
    case AdminAction::Kind::resume:
      if (std::exchange(is_suspended_, false)) maybe_finish();
      return std::exchange(is_paused_, false);
    case AdminAction::Kind::abort:
      return abort(
          {.refused_step = {}, .message = action.operator_name + " aborted the saga: " + action.reason});
    case AdminAction::Kind::skip:
      if (action.step >= steps_.size()) return false;
      // The step's transaction has committed, and determines its result.
      if (steps_[action.step].transaction) return false;
      // The action must state that it skips a compensation, in case the saga aborted in the meantime.
      if (action.compensation != (state_ == State::compensating)) return false;
      if (action.compensation) return compensate_step(action.step);
      if (!complete_step(action.step, action.output)) return false;
      steps_[action.step].manual = true;
      return true;
    case AdminAction::Kind::force:
      state_ = State::forced;
      return true;
  }
  return false;
}

void Saga::maybe_finish() {
  if (is_suspended_) return;  // the lost history may have ended the saga differently
  if (state_ == State::running) {
    const bool all_completed = std::all_of(steps_.begin(), steps_.end(), [](const StepStatus& entry) {
      return entry.state == StepState::completed;
    });
    if (all_completed && !is_open_) state_ = State::completed;
  } else if (state_ == State::compensating) {
    bool has_remaining = false;
    for (std::size_t i = 0; i < steps_.size(); ++i)
      has_remaining = has_remaining || (may_have_effect(i) && !(VOW_INJECTED_BUG(saga_ends_in_doubt) &&
                                                                steps_[i].state == StepState::in_doubt));
    if (!has_remaining) state_ = State::compensated;
  }
}

bool Saga::restore(State state, std::vector<StepStatus> steps, std::optional<AbortReason> reason,
                   std::vector<AdminAction> actions, bool is_paused, bool is_open) {
  if (steps.size() != steps_.size() ||
      (reason && reason->refused_step && *reason->refused_step >= steps.size()))
    return false;
  state_ = state;
  steps_ = std::move(steps);
  abort_reason_ = std::move(reason);
  actions_ = std::move(actions);
  is_paused_ = is_paused;
  is_open_ = is_open;
  return true;
}

std::vector<Task> Saga::tasks() const {
  std::vector<Task> result;
  if (state_ == State::running) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      if (steps_[i].state == StepState::waiting && may_have_started(i)) result.push_back({i, false});
    }
  }
  if (state_ != State::compensating) return result;
  // A step is blocked while a dependent step still needs compensation.
  std::vector<bool> is_blocked(steps_.size());
  for (std::size_t i = steps_.size(); i-- > 0;) {
    if (!may_have_effect(i) && !is_blocked[i]) continue;
    for (const std::size_t index : definition_.steps[i].dependencies) is_blocked[index] = true;
  }
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    // A step whose transaction has committed must finish phase two before it is compensated.
    if (may_have_effect(i) && (!is_blocked[i] || VOW_INJECTED_BUG(saga_compensates_out_of_order)))
      result.push_back({i, !pending_transaction({i, false})});
  }
  return result;
}

}  // namespace vow::sagas
