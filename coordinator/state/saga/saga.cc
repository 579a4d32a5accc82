#include "coordinator/state/saga/saga.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/units.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {

Saga::Saga(Definition definition, std::uint64_t start_time_ms, Stored stored)
    : definition_(std::move(definition)),
      start_time_ms_(start_time_ms),
      steps_(std::move(stored.steps)),
      abort_reason_(std::move(stored.abort_reason)),
      actions_(std::move(stored.actions)),
      signals_(std::move(stored.signals)),
      state_(stored.state),
      is_paused_(stored.is_paused || stored.is_suspended),
      is_suspended_(stored.is_suspended),
      was_restored_(stored.was_restored),
      is_result_unusable_(stored.is_result_unusable) {
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const std::size_t index : definition_.steps[i].dependencies)
      VOW_CHECK(index < i, "step {} of {} precedes one of its dependencies", i, definition_.name);
    if (definition_.steps[i].pivot) pivot_ = i;
  }
}

Saga::Saga(Definition definition, std::uint64_t start_time_ms, Term term)
    : Saga(std::move(definition), start_time_ms, Stored()) {
  steps_.resize(definition_.steps.size());

  // A saga never finishes in the command that starts it, so it does not settle().
  ValueIndex values(scan_limit());
  advance({start_time_ms, term}, values);
  scanned_.bytes = values.scanned_bytes();
}

std::optional<Saga> Saga::restore(Definition definition, std::uint64_t start_time_ms, Stored stored) {
  const std::size_t count = definition.steps.size();
  if (stored.steps.size() != count) return std::nullopt;
  const auto& reason = stored.abort_reason;
  if (reason && reason->refused_step && *reason->refused_step >= count) return std::nullopt;

  return Saga(std::move(definition), start_time_ms, std::move(stored));
}

std::size_t Saga::progress_bytes() const {
  std::size_t bytes = abort_reason_ ? abort_reason_->message.size() : 0;
  for (const StepStatus& entry : steps_) bytes += entry.output.text.size();
  for (const Signal& entry : signals_) bytes += entry.name.size() + entry.body.size();
  for (const AdminAction& entry : actions_)
    bytes += entry.operator_name.size() + entry.reason.size() + entry.output.size();
  return bytes;
}

std::size_t Saga::received_bytes() const {
  std::size_t total = 0;
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    const StepOutput& output = steps_[i].output;
    if (!is_derived(i) && !output.is_unusable) total += output.text.size();
  }
  for (const Signal& entry : signals_) total += entry.body.size();
  return total;
}

std::size_t Saga::memory_bytes() const {
  // Derived values and errors use up their reservation, so storing them does not change the total.
  std::size_t unused = state_ == State::running ? definition_.reserved_bytes(received_bytes()) : 0;
  for (std::size_t i = 0; i < steps_.size() && unused > 0; ++i) {
    const bool was_reserved = is_derived(i) || steps_[i].state == StepState::blocked;
    if (was_reserved) unused -= std::min(unused, steps_[i].output.text.size());
  }

  // A vector may have twice the capacity that it uses.
  const std::size_t list_bytes =
      2 * (actions_.size() * sizeof(AdminAction) + signals_.size() * sizeof(Signal));
  return definition_.memory_bytes() + progress_bytes() + unused + list_bytes;
}

std::size_t Saga::growth_bytes(std::size_t size) const {
  const std::size_t received = received_bytes();
  return size + definition_.reserved_bytes(received + size) - definition_.reserved_bytes(received);
}

std::size_t Saga::scan_limit() const { return scan_limit_for(bytes()); }

void Saga::store_output(std::size_t step, StepOutput output) {
  // The output of a transactional step is stored twice, and must count only once.
  StepOutput& stored = steps_[step].output;
  stored = {};

  if (output.is_unusable) {
    stored = unusable_output(output.text);
  } else if (can_receive(output.text.size()) || VOW_INJECTED_BUG(saga_outgrows_its_limit)) {
    stored = std::move(output);
  } else {
    stored = unusable_output(
        fmt::format("the saga's outputs and signals would exceed {} in total; select fields with \"output\", "
                    "or pass large data by reference",
                    format_size(max_received_bytes)));
  }
}

bool Saga::is_ready(std::size_t step) const {
  return VOW_INJECTED_BUG(saga_ignores_dependencies) ||
         std::ranges::all_of(definition_.steps[step].dependencies,
                             [&](std::size_t index) { return is_done(index); });
}

bool Saga::is_active(std::size_t step) const {
  return state_ == State::running && steps_.at(step).state == StepState::waiting && steps_[step].ready;
}

bool Saga::all_steps_done() const {
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (!is_done(i)) return false;
  }
  return true;
}

bool Saga::can_abort() const {
  const bool pivot_may_have_started = pivot_ && is_ready(*pivot_);
  return state_ == State::running && (!pivot_may_have_started || VOW_INJECTED_BUG(saga_aborts_after_pivot));
}

bool Saga::must_repeat(std::size_t step) const {
  return steps_[step].state == StepState::in_doubt && definition_.steps[step].in_doubt == InDoubt::repeat &&
         !VOW_INJECTED_BUG(saga_in_doubt_not_repeated);
}

bool Saga::may_refuse(std::size_t step) const {
  if (steps_.at(step).transaction) return false;
  if (must_repeat(step)) return true;

  const bool is_refusable_pivot = step == pivot_ && is_refusable_;
  return may_be_running(step) && (is_refusable_pivot || can_abort());
}

bool Saga::attach_transaction(const Task& task, const txn::Xid& xid, std::string output) {
  StepStatus& status = steps_.at(task.step);
  const bool is_needed = task.compensation
                             ? state_ == State::compensating && status.state == StepState::completed
                             : may_be_running(task.step) || status.state == StepState::in_doubt;
  if (!is_needed || is_suspended_ || status.transaction) return false;
  if (is_http_call(definition_.steps[task.step].call_of(task.compensation))) return false;

  status.transaction = {xid, task.compensation};
  if (!task.compensation) store_output(task.step, std::move(output));
  return true;
}

std::optional<txn::Xid> Saga::pending_transaction(const Task& task) const {
  const auto& transaction = steps_.at(task.step).transaction;
  if (!transaction || transaction->compensation != task.compensation) return std::nullopt;
  return transaction->xid;
}

bool Saga::complete_step(std::size_t step, StepOutput output, const Stamp& stamp) {
  StepStatus& status = steps_.at(step);
  if (!may_be_running(step) && status.state != StepState::in_doubt) return false;

  status.state = StepState::completed;
  store_output(step, std::move(output));
  status.transaction.reset();
  settle(stamp);
  return true;
}

bool Saga::add_step(Step step, const Stamp& stamp) {
  if (!is_open() || is_suspended_) return false;
  if (step.pivot && pivot_) return false;  // a second pivot would allow an abort after the first
  if (steps_.size() >= max_steps) return false;
  if (definition_.bytes() + step.bytes() > max_definition_bytes) return false;

  step.dependencies.clear();
  if (!steps_.empty()) step.dependencies = {steps_.size() - 1};
  if (step.pivot) pivot_ = steps_.size();
  definition_.steps.push_back(std::move(step));
  steps_.emplace_back();

  settle(stamp);
  return true;
}

bool Saga::close(std::size_t outputs_seen, std::string result_text) {
  if (needs_close()) {
    settle({});  // no step is left that could need a stamp
    return true;
  }

  // Another run of the function may have added a step that this caller has not seen.
  if (!is_open() || is_suspended_) return false;
  if (!has_seen_all(outputs_seen) && !VOW_INJECTED_BUG(saga_closes_unseen_steps)) return false;

  definition_.result = std::move(result_text);
  state_ = State::completed;
  return true;
}

bool Saga::abort(AbortReason reason) {
  const std::optional<std::size_t> refused = reason.refused_step;
  if (state_ == State::compensating) {
    // A late refusal shows that a step in doubt has no effect, so nothing is left to compensate.
    if (!refused || steps_.at(*refused).state != StepState::in_doubt) return false;
    return compensate_step(*refused);
  }

  const bool is_allowed = refused ? may_refuse(*refused) : can_abort();
  if (!is_allowed) return false;

  begin_abort(std::move(reason));
  maybe_finish();
  return true;
}

void Saga::begin_abort(AbortReason reason) {
  // No command records the start of a call, so every ready call may have had an effect.
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (may_be_running(i) && i != reason.refused_step && !VOW_INJECTED_BUG(saga_skips_running_steps))
      steps_[i].state = StepState::in_doubt;
  }

  // A step without a compensation needs no further work, and a blocked step has had no effect.
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    StepStatus& status = steps_[i];
    if (status.state == StepState::skipped && VOW_INJECTED_BUG(saga_skipped_step_compensated))
      status.state = StepState::completed;
    if (may_have_effect(i) && definition_.steps[i].call_of(true).empty())
      status.state = StepState::compensated;
    if (status.state == StepState::blocked) {
      status.state = StepState::waiting;
      status.output = {};
    }
  }

  state_ = State::compensating;
  abort_reason_ = std::move(reason);
}

bool Saga::compensate_step(std::size_t step) {
  if (state_ != State::compensating || !may_have_effect(step) ||
      pending_transaction({.step = step, .compensation = false}))
    return false;

  steps_[step].state = StepState::compensated;
  steps_[step].transaction.reset();
  maybe_finish();
  return true;
}

bool Saga::apply_action(AdminAction action, Term term) {
  if (!execute_action(action, {action.timestamp_ms, term})) return false;

  std::string().swap(action.output);  // the step holds the output; clear() would keep the capacity
  actions_.push_back(std::move(action));
  if (actions_.size() > max_actions) actions_.erase(actions_.begin());
  return true;
}

bool Saga::execute_action(const AdminAction& action, const Stamp& stamp) {
  switch (action.kind) {
    case AdminAction::Kind::pause:
      return !std::exchange(is_paused_, true);
    case AdminAction::Kind::resume:
      if (!is_paused_) return false;
      is_paused_ = is_suspended_ = false;
      settle(stamp);
      return true;
    case AdminAction::Kind::abort:
      return abort(
          {.refused_step = {}, .message = action.operator_name + " aborted the saga: " + action.reason});
    case AdminAction::Kind::skip:
      return action.step < steps_.size() && skip(action, stamp);
    case AdminAction::Kind::force:
      state_ = State::forced;
      return true;
    case AdminAction::Kind::new_key:
      // Only a step that can no longer be refused needs a new key. The generation makes the action
      // idempotent.
      if (action.step >= steps_.size() || !may_be_running(action.step) || may_refuse(action.step))
        return false;
      if (steps_[action.step].key_generation != action.key_generation) return false;
      ++steps_[action.step].key_generation;
      return true;
  }
  return false;
}

bool Saga::skip(const AdminAction& action, const Stamp& stamp) {
  StepStatus& status = steps_[action.step];
  // The step's transaction has committed, and determines its result.
  if (status.transaction) return false;

  // The action must state that it skips a compensation, in case the saga aborted in the meantime.
  if (action.compensation != (state_ == State::compensating)) return false;
  if (action.compensation) return compensate_step(action.step);

  if (!is_active(action.step) && status.state != StepState::blocked) return false;
  if (!can_receive(action.output.size())) return false;

  status.state = StepState::completed;
  status.output = action.output;
  status.manual = true;
  settle(stamp);
  return true;
}

std::optional<State> Saga::final_state() const {
  if (is_suspended_) return std::nullopt;  // the lost history may have ended the saga differently

  if (state_ == State::running) {
    // The function of a saga as code may still add steps, so only close() completes it.
    const bool is_closed = !definition_.is_code || (VOW_INJECTED_BUG(saga_pivot_closes) && pivot_);
    if (!is_closed || !all_steps_done()) return std::nullopt;
    return State::completed;
  }

  if (state_ != State::compensating) return std::nullopt;
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (VOW_INJECTED_BUG(saga_ends_in_doubt) && steps_[i].state == StepState::in_doubt) continue;
    if (may_have_effect(i)) return std::nullopt;
  }
  return State::compensated;
}

void Saga::maybe_finish() { state_ = final_state().value_or(state_); }

std::vector<Task> Saga::tasks() const {
  std::vector<Task> found;
  if (state_ == State::running) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      if (may_be_running(i) || steps_[i].state == StepState::blocked || timer_ms(i))
        found.push_back({.step = i, .compensation = false});
    }
  }
  if (state_ != State::compensating) return found;

  // A step must wait while a dependent step still needs compensation.
  std::vector<bool> must_wait(steps_.size());
  for (std::size_t i = steps_.size(); i-- > 0;) {
    if (!may_have_effect(i) && !must_wait[i]) continue;
    for (const std::size_t index : definition_.steps[i].dependencies) must_wait[index] = true;
  }

  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (!may_have_effect(i)) continue;
    if (must_wait[i] && !VOW_INJECTED_BUG(saga_compensates_out_of_order)) continue;
    // A step whose transaction has committed must finish phase two before it is compensated.
    const bool must_execute_first = pending_transaction({.step = i, .compensation = false}) || must_repeat(i);
    found.push_back({.step = i, .compensation = !must_execute_first});
  }
  return found;
}

std::string format_abort_reason(const Saga& saga) {
  const std::optional<AbortReason>& reason = saga.abort_reason();
  if (!reason) return {};
  if (!reason->refused_step) return reason->message;
  return "step " + saga.definition().steps[*reason->refused_step].name + " refused: " + reason->message;
}

}  // namespace vow::sagas
