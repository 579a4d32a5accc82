// The parts of Saga that call no service: conditions, values, timers and signals.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/units.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/references.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {
namespace {

bool waits_for_signal(const Step& step, std::string_view signal_name) {
  return step.kind == StepKind::wait_for && step.signal == signal_name;
}

// Returns the bytes by which a derived value exceeds its text in the definition, where no text stands for
// null.
std::size_t derived_growth(const StepOutput& value, std::string_view source) {
  const std::size_t own_bytes = std::max(source.size(), std::string_view("null").size());
  return value.is_unusable ? 0 : value.text.size() - std::min(value.text.size(), own_bytes);
}

}  // namespace

void Saga::settle(const Stamp& stamp) {
  ValueIndex values(scan_limit());
  settle(stamp, values);
}

void Saga::settle(const Stamp& stamp, ValueIndex& values) {
  advance(stamp, values);

  if (!definition_.result.empty() && final_state() == State::completed) {
    StepOutput resolved = limit_derived(resolve_result(*this, values), definition_.result);
    definition_.result = std::move(resolved.text);
    is_result_unusable_ = resolved.is_unusable;
  }
  maybe_finish();
  scanned_.bytes += values.scanned_bytes();
}

// The steps are sorted, so one pass also reaches the steps that become ready during it.
void Saga::advance(const Stamp& stamp, ValueIndex& values) {
  if (state_ != State::running) return;

  for (std::size_t i = 0; i < steps_.size(); ++i) {
    const Step& step = definition_.steps[i];
    if (steps_[i].state == StepState::waiting && !steps_[i].ready && is_ready(i)) enter(i, stamp, values);

    // The signal may have arrived before the step became ready, or during a pause.
    if (step.kind == StepKind::wait_for && is_active(i) && !is_paused_) {
      const auto kept = std::ranges::find(signals_, step.signal, &Signal::name);
      if (kept != signals_.end()) end_wait(i, kept->body, values);
    }
  }

  // An abort must follow the pass, because it assumes that every ready step has been entered.
  const auto blocked = std::ranges::find(steps_, StepState::blocked, &StepStatus::state);
  if (blocked != steps_.end() && can_abort() && !is_suspended_) {
    begin_abort({.refused_step = static_cast<std::size_t>(blocked - steps_.begin()),
                 .message = blocked->output.text});
  }
}

void Saga::enter(std::size_t step, const Stamp& stamp, ValueIndex& values) {
  steps_[step].ready = stamp;

  const auto is_wanted = should_run(*this, step, values);
  if (!is_wanted) return block(step, is_wanted.error());

  const StepKind kind = definition_.steps[step].kind;
  if (!*is_wanted && !VOW_INJECTED_BUG(saga_when_ignored)) {
    steps_[step].state = StepState::skipped;
  } else if (kind == StepKind::value) {
    const auto value = resolve_value(*this, step, values);
    if (!value) return block(step, value.error());
    complete_derived(step, select_output(definition_.steps[step], *value));
  } else if (kind == StepKind::sleep) {
    const auto sleep_ms = resolve_sleep_ms(*this, step, values);
    if (!sleep_ms) return block(step, sleep_ms.error());
    steps_[step].sleep_ms = *sleep_ms;
  }
}

void Saga::end_wait(std::size_t step, std::string_view body, ValueIndex& values) {
  const Step& wait = definition_.steps[step];
  if (!values.charge(body.size() * body_scans(wait))) return block(step, values.budget_error());

  // A rejection blocks the step. advance() then aborts the saga if it still can.
  const auto rejected = is_rejected(wait, body);
  if (!rejected) return block(step, rejected.error());
  if (*rejected) return block(step, to_string(*wait.reject_when));

  complete_derived(step, select_output(wait, body));
}

void Saga::complete_derived(std::size_t step, StepOutput output) {
  steps_[step].output = limit_derived(std::move(output), definition_.steps[step].input);
  steps_[step].state = StepState::completed;
}

StepOutput Saga::limit_derived(StepOutput value, std::string_view source) const {
  std::size_t total = derived_growth(value, source);
  if (total == 0) return value;

  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (is_derived(i) && steps_[i].state == StepState::completed)
      total += derived_growth(steps_[i].output, definition_.steps[i].input);
  }

  const std::size_t allowance = definition_.derived_allowance(received_bytes());
  if (total <= allowance) return value;
  return unusable_output(fmt::format(
      "the saga's values, wait_for outputs and result would copy more than its allowance of {} bytes; "
      "refer to smaller parts",
      allowance));
}

void Saga::block(std::size_t step, std::string_view error) {
  steps_[step].state = StepState::blocked;
  steps_[step].output = unusable_output(error);
}

std::optional<std::uint64_t> Saga::timer_ms(std::size_t step) const {
  const Step& timer = definition_.steps[step];
  if (timer.kind == StepKind::call || !is_active(step) || !steps_[step].ready) return std::nullopt;

  const std::uint64_t ready_ms = steps_[step].ready->time_ms;
  if (timer.kind == StepKind::sleep) {
    if (VOW_INJECTED_BUG(saga_sleep_ends_early)) return ready_ms + timer.duration_ms / 2;
    return (timer.is_until ? 0 : ready_ms) + steps_[step].sleep_ms;
  }

  // A timeout without a default must not abort the saga after its pivot.
  if (timer.duration_ms == 0 || (timer.input.empty() && !can_abort())) return std::nullopt;
  return ready_ms + timer.duration_ms;
}

bool Saga::fire_timer(std::size_t step, const Stamp& stamp) {
  const Step& timer = definition_.steps.at(step);
  const auto due_ms = timer_ms(step);
  // A paused saga may keep an accepted signal, which must win when it resumes.
  const bool is_due = due_ms && *due_ms <= stamp.time_ms && !is_paused_;
  const bool overrides_signal = VOW_INJECTED_BUG(saga_timeout_overrides_signal) &&
                                timer.kind == StepKind::wait_for && state_ == State::running &&
                                steps_[step].state == StepState::completed;
  if (!is_due && !overrides_signal) return false;

  ValueIndex values(scan_limit());
  steps_[step].timed_out = timer.kind == StepKind::wait_for;
  if (timer.kind == StepKind::sleep) {
    steps_[step].state = StepState::completed;
  } else if (timer.input.empty()) {
    begin_abort({.refused_step = {},
                 .message = fmt::format("step {} timed out: signal {} did not arrive within {}", timer.name,
                                        timer.signal, humanize_duration(timer.duration_ms))});
  } else {
    // The default takes the place of the signal's body.
    const auto fallback = resolve_value(*this, step, values);
    if (fallback) {
      end_wait(step, *fallback, values);
    } else {
      block(step, fallback.error());
    }
  }

  settle(stamp, values);
  return true;
}

SignalResult Saga::check_signal(std::string_view signal_name, std::size_t body_bytes) const {
  const auto has_name = [&](const Signal& kept) { return kept.name == signal_name; };
  if (std::ranges::any_of(signals_, has_name) && !VOW_INJECTED_BUG(saga_last_signal_wins))
    return SignalResult::duplicate;

  bool has_step = false;
  bool has_timed_out = false;
  bool is_awaited = false;  // a later step may wait again after a timeout
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    if (!waits_for_signal(definition_.steps[i], signal_name)) continue;
    has_step = true;
    has_timed_out = has_timed_out || steps_[i].timed_out;
    is_awaited = is_awaited || (steps_[i].state == StepState::waiting && !steps_[i].timed_out);
  }

  if (has_timed_out && !is_awaited) return SignalResult::timed_out;
  if (state_ != State::running) return SignalResult::saga_finished;
  if (!has_step && !definition_.is_code) return SignalResult::unexpected;
  if (!can_receive(body_bytes)) return SignalResult::too_large;
  if (has_step) return SignalResult::accepted;

  // A saga as code may add the step later, so it keeps a few signals for which no step waits.
  const auto is_early = [&](const Signal& kept) {
    return std::ranges::none_of(definition_.steps,
                                [&](const Step& step) { return waits_for_signal(step, kept.name); });
  };
  const auto early = static_cast<std::size_t>(std::ranges::count_if(signals_, is_early));
  return early < max_early_signals ? SignalResult::accepted : SignalResult::too_many;
}

SignalResult Saga::signal(Signal received, const Stamp& stamp) {
  const SignalResult verdict = check_signal(received.name, received.body.size());
  if (verdict != SignalResult::accepted) return verdict;

  if (VOW_INJECTED_BUG(saga_last_signal_wins))
    std::erase_if(signals_, [&](const Signal& kept) { return kept.name == received.name; });
  signals_.push_back(std::move(received));
  settle(stamp);
  if (VOW_INJECTED_BUG(saga_drops_early_signal)) signals_.pop_back();
  return verdict;
}

StepOutput Saga::result() const {
  if (state_ != State::completed || VOW_INJECTED_BUG(saga_result_dropped)) return {};
  return is_result_unusable_ ? unusable_output(definition_.result) : StepOutput(definition_.result);
}

std::uint64_t Saga::latest_stamp_ms() const {
  std::uint64_t latest_ms = start_time_ms_;
  for (const StepStatus& status : steps_)
    latest_ms = std::max(latest_ms, status.ready.value_or(Stamp()).time_ms);
  return latest_ms;
}

void Saga::reset_time(std::uint64_t now_ms) {
  start_time_ms_ = std::min(start_time_ms_, now_ms);
  if (VOW_INJECTED_BUG(saga_reset_keeps_timers)) return;
  for (StepStatus& status : steps_) {
    if (status.ready) status.ready->time_ms = std::min(status.ready->time_ms, now_ms);
  }
}

}  // namespace vow::sagas
