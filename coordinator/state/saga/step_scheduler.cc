#include "coordinator/state/saga/step_scheduler.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/common/base/backoff.h"
#include "coordinator/common/base/bug_injection.h"

namespace vow::sagas {

std::string_view name(AttemptResult::Kind kind) {
  switch (kind) {
    case AttemptResult::Kind::completed:
      return "completed";
    case AttemptResult::Kind::refused:
      return "refused";
    case AttemptResult::Kind::pending:
      return "pending";
    case AttemptResult::Kind::error:
      break;
  }
  return "error";
}

void StepScheduler::schedule_task(const SagaId& saga, TaskState& state, std::uint64_t due_ms) {
  state.phase = Phase::scheduled;
  state.due_ms = due_ms;
  due_.emplace(due_ms, saga);
}

void StepScheduler::back_off(const Saga& saga, const Attempt& attempt, TaskState& state,
                             std::uint64_t now_ms) {
  const RetryPolicy& retry = saga.definition().steps[attempt.task.step].retry_policy;
  const BackoffOptions backoff{retry.initial_backoff_ms, retry.max_backoff_ms};
  schedule_task(attempt.saga, state, now_ms + backoff_ms(backoff, ++state.backoffs, random_));
}

void StepScheduler::applied(const Record& record, std::uint64_t now_ms) {
  const SagaId id = std::visit([](const auto& command) { return command.saga; }, record);
  const auto it = running_.find(id);
  const Saga* const saga = sagas_.find(id);
  // An abort is ignored if the pivot may have started first. The saga then resumes the tasks that were held
  // back.
  const bool continues =
      std::holds_alternative<AbortSaga>(record) && saga != nullptr && saga->state() == State::running;
  if (continues && it != running_.end())
    it->second.abort_proposed = VOW_INJECTED_BUG(saga_stalls_after_late_deadline);
  // The committed transaction supersedes any attempt in flight.
  if (const auto* decided = std::get_if<TransactionalStep>(&record);
      decided != nullptr && it != running_.end() && saga != nullptr) {
    const auto state = it->second.task_states.find(decided->task);
    if (state != it->second.task_states.end() && saga->pending_transaction(decided->task) == decided->xid) {
      state->second.phase = Phase::running;
      start_attempt(id, *saga, decided->task, state->second);
    }
  }
  // If the command was ignored, the step must be compensated again.
  if (const auto* compensated = std::get_if<CompensateStep>(&record);
      compensated != nullptr && it != running_.end()) {
    const auto state = it->second.task_states.find({compensated->step, true});
    if (state != it->second.task_states.end() && state->second.phase == Phase::proposed)
      schedule_task(id, state->second, now_ms);
  }
  if ((continues || std::holds_alternative<AdministerSaga>(record)) && it != running_.end()) {
    for (auto& [task, state] : it->second.task_states) {
      if (state.phase == Phase::scheduled) schedule_task(id, state, state.due_ms);
    }
  }
  schedule(id, now_ms);
}

void StepScheduler::schedule(const SagaId& id, std::uint64_t now_ms) {
  const Saga* const saga = sagas_.find(id);
  if (saga == nullptr) {
    if (const auto it = running_.find(id); it != running_.end()) {
      deadlines_.erase({it->second.deadline_ms, id});
      running_.erase(it);
    }
    return;
  }
  if (saga->can_abort() && !saga->is_suspended()) {
    deadlines_.emplace(saga->deadline_ms(), id);
  } else {
    deadlines_.erase({saga->deadline_ms(), id});
  }
  SagaState& running = running_[id];
  running.deadline_ms = saga->deadline_ms();
  std::map<Task, TaskState>& task_states = running.task_states;
  const std::vector<Task> tasks = saga->tasks();
  std::erase_if(task_states, [&](const auto& entry) {
    const auto& [task, state] = entry;
    const bool awaits_result = !task.compensation && state.phase != Phase::scheduled &&
                               saga->step_state(task.step) == StepState::in_doubt;
    if (awaits_result || std::binary_search(tasks.begin(), tasks.end(), task)) return false;
    if (state.phase != Phase::proposed && state.attempt_number > 0)
      running.last_attempt[task] = state.attempt_number;
    return true;
  });
  for (const Task& task : tasks) {
    if (task.compensation && task_states.contains({task.step, false})) continue;
    const auto [state, is_new] = task_states.try_emplace(task);
    if (!is_new) continue;
    if (const auto last = running.last_attempt.find(task); last != running.last_attempt.end())
      state->second.attempt_number = last->second;
    schedule_task(id, state->second, now_ms);
  }
  tick(now_ms);
}

void StepScheduler::tick(std::uint64_t now_ms) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_ms)
    abort(deadlines_.extract(deadlines_.begin()).value().second, "deadline exceeded");
  while (!due_.empty() && due_.begin()->first <= now_ms) {
    const SagaId id = due_.extract(due_.begin()).value().second;
    const auto it = running_.find(id);
    const Saga* const saga = sagas_.find(id);
    if (it == running_.end() || saga == nullptr) continue;
    for (auto& [task, state] : it->second.task_states) {
      if (state.phase != Phase::scheduled || state.due_ms > now_ms) continue;
      // Waiting for the branches of a committed step starts no work, and an operator cannot skip such a step.
      if (saga->is_paused() && !saga->pending_transaction(task)) continue;
      // A step that started now would only have to be compensated.
      if (it->second.abort_proposed && !task.compensation && !saga->pending_transaction(task)) continue;
      state.phase = Phase::running;
      state.due_ms = now_ms;
      ++state.attempt_number;
      start_attempt(id, *saga, task, state);
    }
  }
}

void StepScheduler::start_attempt(const SagaId& id, const Saga& saga, const Task& task, TaskState& state) {
  state.was_completed = saga.step_state(task.step) == StepState::completed;
  output_.attempts.push_back({id, task, state.attempt_number,
                              !task.compensation && saga.may_refuse(task.step), state.refusals,
                              saga.pending_transaction(task), state.was_completed});
}

bool StepScheduler::retry(const SagaId& saga, std::uint64_t now_ms) {
  const auto it = running_.find(saga);
  bool is_scheduled = false;
  if (it != running_.end()) {
    for (auto& [task, state] : it->second.task_states) {
      if (state.phase != Phase::scheduled) continue;
      is_scheduled = true;
      schedule_task(saga, state, now_ms);
    }
  }
  tick(now_ms);
  return is_scheduled;
}

std::optional<std::uint64_t> StepScheduler::next_ms() const {
  if (due_.empty() && deadlines_.empty()) return std::nullopt;
  if (due_.empty() || deadlines_.empty()) return (due_.empty() ? deadlines_ : due_).begin()->first;
  return std::min(due_.begin()->first, deadlines_.begin()->first);
}

void StepScheduler::abort(const SagaId& saga, std::string reason) {
  const auto it = running_.find(saga);
  if (it == running_.end() || std::exchange(it->second.abort_proposed, true)) return;
  output_.records.emplace_back(
      AbortSaga{saga, {.refused_step = {}, .message = std::move(reason)}, own_term_});
}

std::optional<std::uint64_t> StepScheduler::on_result(const Attempt& attempt, AttemptResult result,
                                                      std::uint64_t now_ms) {
  const auto it = running_.find(attempt.saga);
  const Saga* const saga = sagas_.find(attempt.saga);
  if (it == running_.end() || saga == nullptr) return std::nullopt;
  std::map<Task, TaskState>& task_states = it->second.task_states;
  const auto found = task_states.find(attempt.task);
  // The step may have finished, or a later attempt may be in flight.
  if (found == task_states.end() || found->second.phase != Phase::running ||
      found->second.attempt_number != attempt.number ||
      found->second.was_completed != attempt.was_completed ||
      saga->pending_transaction(attempt.task) != attempt.awaited_xid)
    return std::nullopt;
  TaskState& state = found->second;
  const std::uint64_t start_time_ms = state.due_ms;
  const auto [step, compensation] = attempt.task;
  if (result.kind != AttemptResult::Kind::completed)
    result.text.resize(std::min(result.text.size(), max_message_bytes));
  if (result.kind == AttemptResult::Kind::completed && result.text.size() > max_output_bytes)
    result.text.clear();
  if (result.kind == AttemptResult::Kind::completed) {
    state.phase = Phase::proposed;
    if (compensation) {
      output_.records.emplace_back(
          CompensateStep{attempt.saga, step, state.was_completed, attempt.awaited_xid.has_value()});
    } else {
      output_.records.emplace_back(
          CompleteStep{attempt.saga, step, std::move(result.text), attempt.awaited_xid.has_value()});
    }
    return start_time_ms;
  }
  const bool has_aborted = !compensation && saga->state() == State::compensating;
  const bool is_refusal =
      result.kind == AttemptResult::Kind::refused ||
      (VOW_INJECTED_BUG(saga_treats_error_as_refusal) && result.kind == AttemptResult::Kind::error);
  if (is_refusal && !compensation && (has_aborted || saga->may_refuse(step))) {
    state.phase = Phase::proposed;
    // Propose this even if another abort is pending: that one may be ignored, but a refusal never is.
    output_.records.emplace_back(
        AbortSaga{attempt.saga, {.refused_step = step, .message = std::move(result.text)}, {}});
  } else if (has_aborted) {
    task_states.erase(found);
    schedule(attempt.saga, now_ms);  // the compensation can start now
  } else if (result.kind == AttemptResult::Kind::pending) {
    if (VOW_INJECTED_BUG(saga_never_retries_pending)) return start_time_ms;
    state.errors = 0;
    back_off(*saga, attempt, state, now_ms);
  } else {
    state.refusals += result.kind == AttemptResult::Kind::refused ? 1 : 0;
    on_error(*saga, attempt, state, result.text, now_ms);
  }
  return start_time_ms;
}

void StepScheduler::on_error(const Saga& saga, const Attempt& attempt, TaskState& state,
                             const std::string& reason, std::uint64_t now_ms) {
  ++state.errors;
  state.last_error = reason;
  const Step& step = saga.definition().steps[attempt.task.step];
  if (!attempt.task.compensation && state.errors >= step.retry_policy.max_attempts && saga.can_abort())
    abort(attempt.saga, state.errors == 1 ? fmt::format("step {} failed: {}", step.name, reason)
                                          : fmt::format("step {} failed {} times; last error: {}", step.name,
                                                        state.errors, reason));
  if (VOW_INJECTED_BUG(saga_abandons_compensation) && attempt.task.compensation && state.errors >= 3)
    output_.records.emplace_back(CompensateStep{attempt.saga, attempt.task.step, state.was_completed,
                                                attempt.awaited_xid.has_value()});
  back_off(saga, attempt, state, now_ms);
}

std::vector<StepScheduler::Progress> StepScheduler::progress(const SagaId& saga) const {
  std::vector<Progress> entries;
  const auto it = running_.find(saga);
  if (it == running_.end()) return entries;
  for (const auto& [task, state] : it->second.task_states) {
    const bool is_scheduled = state.phase == Phase::scheduled;
    entries.push_back({task, state.attempt_number, state.errors, state.last_error,
                       is_scheduled ? std::optional(state.due_ms) : std::nullopt,
                       is_scheduled ? 0 : state.due_ms, state.was_completed});
  }
  return entries;
}

std::vector<StepScheduler::InFlight> StepScheduler::in_flight(const SagaId& id) const {
  std::vector<InFlight> attempts;
  const auto it = running_.find(id);
  const Saga* const saga = sagas_.find(id);
  if (it == running_.end()) return attempts;
  const bool continues = saga != nullptr && !saga->is_paused();  // the saga may have just finished
  for (const auto& [task, state] : it->second.task_states) {
    if (state.phase != Phase::running) continue;
    const auto awaited_xid = saga == nullptr ? std::nullopt : saga->pending_transaction(task);
    const bool is_needed =
        awaited_xid || (continues && (task.compensation || saga->state() == State::running));
    attempts.push_back({{.saga = id,
                         .task = task,
                         .number = state.attempt_number,
                         .awaited_xid = awaited_xid,
                         .was_completed = state.was_completed},
                        is_needed});
  }
  return attempts;
}

StepScheduler::FailureCounts StepScheduler::failure_counts() const {
  FailureCounts counts;
  for (const auto& [id, running] : running_) {
    std::uint32_t max_errors_seen = 0;
    for (const auto& [task, state] : running.task_states) {
      if (state.errors > 0) ++(task.compensation ? counts.compensations : counts.steps);
      max_errors_seen = std::max(max_errors_seen, state.errors);
    }
    if (max_errors_seen >= repeated_error_threshold && counts.repeatedly_failing.size() < max_listed_sagas)
      counts.repeatedly_failing.push_back(id);
  }
  return counts;
}

}  // namespace vow::sagas
