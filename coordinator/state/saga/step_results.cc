// The part of StepScheduler that decides what the result of an attempt means.
#include <algorithm>

#include <fmt/format.h>

#include "common/base/backoff.h"
#include "common/base/bug_injection.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::sagas {
namespace {

// Returns whether the step that the attempt compensates may have taken effect. The values that references
// name never change, so no leader has sent a step whose own references fail.
bool may_have_been_sent(const Saga& saga, const Attempt& attempt) {
  if (attempt.was_completed) return true;

  Attempt execution = attempt;
  execution.task.compensation = false;
  return !check_attempt(saga, execution).error;
}

}  // namespace

std::optional<std::uint64_t> StepScheduler::on_result(const Attempt& attempt, AttemptResult result,
                                                      std::uint64_t now_ms) {
  const Saga* const saga = sagas_.find(attempt.saga);
  if (saga != nullptr) pacer_.add_debt(saga->definition().principal, result.scanned_bytes);

  TaskState* const state = find_task(attempt.saga, attempt.task);
  // Ignore the result unless its attempt is the one in flight. The step may have finished, or have been
  // retried.
  if (saga == nullptr || state == nullptr || state->phase != Phase::running) return std::nullopt;
  const bool is_current = state->attempt_number == attempt.number &&
                          state->was_completed == attempt.was_completed &&
                          saga->pending_transaction(attempt.task) == attempt.awaited_xid;
  if (!is_current) return std::nullopt;

  const std::uint64_t start_time_ms = state->due_ms;
  if (result.kind == AttemptResult::Kind::completed) {
    StepOutput output =
        result.is_unusable ? unusable_output(result.text) : StepOutput(std::move(result.text));
    propose_completion(attempt, *state, std::move(output), now_ms);
    return start_time_ms;
  }

  result.text.resize(std::min(result.text.size(), max_message_bytes));
  if (VOW_INJECTED_BUG(saga_treats_error_as_refusal) && result.kind == AttemptResult::Kind::error)
    result.kind = AttemptResult::Kind::refused;
  on_failure(*saga, attempt, *state, std::move(result), now_ms);

  // If the saga has aborted, its compensation replaces the step's task. Otherwise only commands change the
  // tasks.
  if (saga->state() == State::running) {
    run_due(attempt.saga, *saga, running_.at(attempt.saga), now_ms);
  } else {
    schedule(attempt.saga, now_ms);
  }
  return start_time_ms;
}

void StepScheduler::propose_completion(const Attempt& attempt, TaskState& state, StepOutput output,
                                       std::uint64_t now_ms) {
  state.phase = Phase::proposed;
  const bool is_transactional = attempt.awaited_xid.has_value();
  if (attempt.task.compensation) {
    output_.records.emplace_back(
        CompensateStep{attempt.saga, attempt.task.step, state.was_completed, is_transactional, now_ms});
    return;
  }

  // The step has taken effect, whatever its output.
  if (output.text.size() > max_output_bytes)
    output = unusable_output(fmt::format("the output exceeds {} bytes", max_output_bytes));
  output_.records.emplace_back(
      CompleteStep{attempt.saga, attempt.task.step, std::move(output), is_transactional, now_ms});
}

// Returns whether a refusal of this attempt shows that no other attempt has taken or will take effect.
bool StepScheduler::covers_all_attempts(const Saga& saga, const Attempt& attempt) const {
  const Step& step = saga.definition().steps[attempt.task.step];
  // An SDK step stores its refusal. The pivot cannot be compensated, so its service must be trusted.
  if (!is_http_call(step.call) || step.pivot || step.in_doubt == InDoubt::repeat) return true;
  if (VOW_INJECTED_BUG(saga_trusts_late_rejection)) return true;
  // An earlier attempt of this leader had an unknown outcome, because any other outcome ends the step.
  return attempt.number == 1 && (saga.became_ready_in(attempt.task.step, own_term_) ||
                                 VOW_INJECTED_BUG(saga_trusts_inherited_rejection));
}

void StepScheduler::on_failure(const Saga& saga, const Attempt& attempt, TaskState& state,
                               AttemptResult result, std::uint64_t now_ms) {
  using Kind = AttemptResult::Kind;
  const std::size_t index = attempt.task.step;
  const Step& step = saga.definition().steps[index];
  const bool is_execution = !attempt.task.compensation;
  const bool has_aborted = is_execution && saga.state() == State::compensating;
  const bool may_refuse = has_aborted || (is_execution && saga.may_refuse(index));
  const bool is_unresolved = result.kind == Kind::unresolved;
  const bool is_refused = result.kind == Kind::refused;

  // Abort without compensating this step, because it certainly has no effect. Propose this even if another
  // abort is pending, which may be ignored.
  if (may_refuse && (is_unresolved || (is_refused && covers_all_attempts(saga, attempt)))) {
    state.phase = Phase::proposed;
    AbortSaga refusal{.saga = attempt.saga,
                      .reason = {.refused_step = index, .message = std::move(result.text)},
                      .leader_term = {},
                      .timestamp_ms = now_ms};
    // Limit the abort to this term. A later leader may send an HTTP step again, and the service may then
    // accept it, so a late abort would leave its effect without a compensation.
    if (is_http_call(step.call)) refusal.leader_term = own_term_;
    output_.records.emplace_back(std::move(refusal));
    return;
  }

  // Start the compensation, which has only waited for this result. It replaces a task that is scheduled, so
  // schedule this one.
  if (has_aborted && !saga.must_repeat(index)) {
    state.schedule(now_ms);
    return;
  }

  // Abort with the step in doubt, so that it is compensated. The refusal covers only this attempt, and an
  // earlier one may have taken effect.
  if (may_refuse && is_refused) {
    abort(
        attempt.saga,
        fmt::format("step {} refused: {} (an earlier attempt may have taken effect)", step.name, result.text),
        now_ms);
    back_off(step, state, result.retry_after_ms, now_ms);
    return;
  }

  // Block the task for an operator, because no retry can resolve the reference. As an exception, complete the
  // compensation of a step that was never sent.
  if (is_unresolved) {
    const bool has_nothing_to_compensate =
        !is_execution &&
        (!may_have_been_sent(saga, attempt) || VOW_INJECTED_BUG(saga_unresolved_compensation_succeeds));
    if (has_nothing_to_compensate) {
      propose_completion(attempt, state, StepOutput(), now_ms);
    } else {
      state.block(std::move(result.text));
    }
    return;
  }

  if (result.kind == Kind::pending) {
    if (VOW_INJECTED_BUG(saga_never_retries_pending)) return;
    state.rejections = 0;
    // Do not start the pending period for a paused saga, which reports `pending` for an attempt that it did
    // not send.
    if (!state.pending_since_ms && !saga.is_paused()) state.pending_since_ms = now_ms;
    back_off(step, state, result.retry_after_ms, now_ms);
    return;
  }

  on_error(saga, attempt, state, result, now_ms);
}

void StepScheduler::on_error(const Saga& saga, const Attempt& attempt, TaskState& state,
                             const AttemptResult& result, std::uint64_t now_ms) {
  const Step& step = saga.definition().steps[attempt.task.step];
  const bool is_execution = !attempt.task.compensation;

  const bool is_rejection =
      is_execution && result.kind == AttemptResult::Kind::refused && is_http_call(step.call);
  state.rejections = is_rejection ? state.rejections + 1 : 0;
  ++state.errors;
  state.pending_since_ms.reset();
  state.last_error = result.text;

  // Compensations, and steps from the pivot on, are retried without a limit.
  if (is_execution && state.errors >= step.retry_policy.max_attempts && saga.can_abort()) {
    std::string reason = state.errors == 1 ? fmt::format("step {} failed: {}", step.name, result.text)
                                           : fmt::format("step {} failed {} times; last error: {}", step.name,
                                                         state.errors, result.text);
    abort(attempt.saga, std::move(reason), now_ms);
  }

  if (VOW_INJECTED_BUG(saga_abandons_compensation) && !is_execution && state.errors >= 3)
    propose_completion(attempt, state, {}, now_ms);
  back_off(step, state, result.retry_after_ms, now_ms);
}

void StepScheduler::back_off(const Step& step, TaskState& state, std::uint64_t retry_after_ms,
                             std::uint64_t now_ms) {
  const RetryPolicy& policy = step.retry_policy;

  // A service usually replays a rejection for the same key, so early retries are useless.
  const BackoffOptions backoff{state.rejections > 0 ? policy.max_backoff_ms : policy.initial_backoff_ms,
                               policy.max_backoff_ms};
  const std::uint64_t requested_ms =
      VOW_INJECTED_BUG(saga_ignores_retry_after) ? 0 : std::min(retry_after_ms, max_retry_after_ms);

  ++state.backoffs;
  const std::uint64_t delay_ms = backoff_ms(backoff, state.backoffs, random_);
  state.schedule(now_ms + std::max(delay_ms, requested_ms));
}

}  // namespace vow::sagas
