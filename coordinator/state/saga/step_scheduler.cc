#include "coordinator/state/saga/step_scheduler.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

// Bound the duration of a tick when many sagas are due together. The others follow at the next tick.
constexpr std::size_t max_sagas_per_tick = 10'000;
constexpr std::size_t max_steps_per_tick = 100'000;
// A saga that exceeds this work moves to the end of its principal's queue, so that it cannot starve the
// others.
constexpr std::size_t max_work_per_turn = std::size_t{256} << 10;

// Returns false only if the step's requests certainly have no references. JSON can escape a '$'.
bool may_have_references(const Step& step) {
  const auto has_dollar = [](std::string_view text) {
    return text.find('$') != std::string_view::npos || text.find("\\u0024") != std::string_view::npos;
  };
  for (const bool is_compensation : {false, true}) {
    const HttpOptions& options = step.http_options(is_compensation);
    if (has_dollar(step.call_of(is_compensation)) || has_dollar(options.body)) return true;
    if (std::ranges::any_of(options.headers, has_dollar, &Header::value)) return true;
  }
  return has_dollar(step.input);
}

// Returns the work of copying the task's own JSON into its request.
std::size_t literal_work(const Saga& saga, const Task& task) {
  const Step& step = saga.definition().steps[task.step];
  std::size_t bytes = step.input.size();
  if (task.compensation)
    bytes += step.http_options(true).body.size() + saga.step_output(task.step).text.size();
  return scans_per_copy * bytes;
}

// Returns whether the command that fires the timer of this step is likely to evaluate references.
bool is_followed_by_evaluation(const Definition& definition, std::size_t timer) {
  if (definition.steps[timer].kind == StepKind::wait_for && !definition.steps[timer].input.empty())
    return true;

  bool is_last = true;
  for (const Step& step : definition.steps) {
    if (std::ranges::count(step.dependencies, timer) == 0) continue;
    if (step.is_evaluated()) return true;
    is_last = false;
  }
  return is_last && !definition.result.empty();
}

}  // namespace

RequestCheck check_attempt(const Saga& saga, const Attempt& attempt) {
  const Step& step = saga.definition().steps[attempt.task.step];
  if (!may_have_references(step)) return {};

  const std::string id = to_string(attempt.saga);
  const std::string key = idempotency_key(attempt, step, /*of_compensation=*/false);
  return check_request(saga, attempt.task, {id, key});
}

std::string idempotency_key(const Attempt& attempt, const Step& step, bool of_compensation) {
  std::string key =
      fmt::format("{}/{}{}", to_string(attempt.saga), step.name, of_compensation ? "/undo" : "");
  if (attempt.key_generation > 0) key += fmt::format("/{}", attempt.key_generation);
  return key;
}

void StepScheduler::TaskState::schedule(std::uint64_t at_ms) {
  phase = Phase::scheduled;
  due_ms = at_ms;
}

void StepScheduler::TaskState::block(std::string error) {
  phase = Phase::blocked;
  is_timer = false;
  errors = 1;
  rejections = 0;
  pending_since_ms.reset();
  last_error = std::move(error);
}

StepScheduler::TaskState* StepScheduler::find_task(const SagaId& id, const Task& task) {
  const auto it = running_.find(id);
  if (it == running_.end()) return nullptr;
  const auto found = it->second.task_states.find(task);
  return found == it->second.task_states.end() ? nullptr : &found->second;
}

void StepScheduler::applied(const Record& record, std::uint64_t now_ms) {
  const SagaId id = saga_of(record);
  const auto it = running_.find(id);
  const Saga* const saga = sagas_.find(id);
  if (it == running_.end() || saga == nullptr) {
    schedule(id, now_ms);
    return;
  }

  // Resume the tasks that were held back if the state machine has ignored the abort, as it does when the
  // pivot may have started first. The saga would otherwise stall.
  if (std::holds_alternative<AbortSaga>(record) && saga->state() == State::running)
    it->second.abort_proposed = VOW_INJECTED_BUG(saga_stalls_after_late_deadline);

  // The committed transaction supersedes any attempt in flight.
  if (const auto* decided = std::get_if<TransactionalStep>(&record)) {
    TaskState* const state = find_task(id, decided->task);
    if (state != nullptr && saga->pending_transaction(decided->task) == decided->xid)
      start_attempt(id, *saga, decided->task, *state);
  }

  // Run a task again if it still exists after its command was applied, because the command was then ignored.
  TaskState* again = nullptr;
  if (const auto* compensated = std::get_if<CompensateStep>(&record))
    again = find_task(id, {.step = compensated->step, .compensation = true});
  if (const auto* fired = std::get_if<FireTimer>(&record))
    again = find_task(id, {.step = fired->step, .compensation = false});
  if (again != nullptr && again->phase == Phase::proposed &&
      again->is_timer == std::holds_alternative<FireTimer>(record))
    again->schedule(now_ms);

  schedule(id, now_ms);
}

void StepScheduler::schedule(const SagaId& id, std::uint64_t now_ms) {
  if (const Saga* const saga = sagas_.find(id)) {
    SagaState& running = running_[id];
    update_tasks(*saga, running, now_ms);
    run_due(id, *saga, running, now_ms);
    return;
  }

  // The saga has finished. Without tasks and a due time, it leaves both indexes.
  if (auto finished = running_.extract(id)) {
    finished.mapped().task_states.clear();
    reindex(id, finished.mapped(), std::nullopt);
  }
  if (!id.is_follow_up() && sagas_.find(id.follow_up()) != nullptr) schedule(id.follow_up(), now_ms);
}

void StepScheduler::update_tasks(const Saga& saga, SagaState& running, std::uint64_t now_ms) {
  std::map<Task, TaskState>& task_states = running.task_states;
  const std::vector<Task> tasks = saga.tasks();

  // Drop the tasks that have ended. The attempt at a step in doubt stays until its result arrives.
  std::erase_if(task_states, [&](const auto& entry) {
    const auto& [task, state] = entry;
    const bool awaits_result = !task.compensation && state.phase != Phase::scheduled &&
                               saga.step_state(task.step) == StepState::in_doubt;
    if (awaits_result || std::binary_search(tasks.begin(), tasks.end(), task)) return false;
    if (state.phase != Phase::proposed && state.attempt_number > 0)
      running.last_attempt[task] = state.attempt_number;
    return true;
  });

  // Add the new tasks. A compensation waits for the attempt that stayed.
  for (const Task& task : tasks) {
    if (task.compensation && task_states.contains({.step = task.step, .compensation = false})) continue;
    const auto [it, is_new] = task_states.try_emplace(task);
    TaskState& state = it->second;
    if (is_new) {
      if (const auto last = running.last_attempt.find(task); last != running.last_attempt.end())
        state.attempt_number = last->second;
      const auto timer_ms = saga.timer_ms(task.step);
      state.is_timer = timer_ms.has_value();
      state.schedule(timer_ms.value_or(now_ms));
    }

    // A command may have blocked the step, or replaced the key for which it was held.
    const Saga::StepStatus& status = saga.steps()[task.step];
    if (status.state == StepState::blocked) state.block(status.output.text);
    if (state.phase == Phase::held && state.key_generation != status.key_generation) {
      state.rejections = state.backoffs = 0;
      state.schedule(now_ms);
    }
  }
}

void StepScheduler::run_due(const SagaId& id, const Saga& saga, SagaState& running, std::uint64_t now_ms) {
  if (saga.needs_close() && !running.close_proposed) {
    running.close_proposed = true;
    output_.records.emplace_back(CloseSaga{.saga = id, .timestamp_ms = now_ms});
  }

  // Every time that is not due yet is a candidate for the saga's next turn.
  std::optional<std::uint64_t> next_due_ms;
  const auto is_due = [&](std::uint64_t at_ms) {
    if (at_ms > now_ms) next_due_ms = std::min(next_due_ms.value_or(at_ms), at_ms);
    return at_ms <= now_ms;
  };
  if (saga.can_abort() && !saga.is_suspended() && !running.abort_proposed && is_due(saga.deadline_ms()))
    abort(id, "deadline exceeded", now_ms);

  // A step that started now would only have to be compensated.
  const bool is_aborting = running.abort_proposed && saga.state() == State::running;
  const std::string& principal = saga.definition().principal;
  std::size_t turn_work = 0;
  for (auto& [task, state] : running.task_states) {
    if (state.phase != Phase::scheduled) continue;
    // Waiting for the branches of a committed step starts no work, and an operator cannot skip such a step.
    if ((saga.is_paused() || is_aborting) && !saga.pending_transaction(task)) continue;
    if (!is_due(state.due_ms)) continue;

    if (turn_work >= max_work_per_turn || !pacer_.allows(principal)) {
      if (!running.is_deferred) pacer_.defer(principal, id);
      running.is_deferred = true;
      break;  // the saga's next turn also finds its later tasks
    }
    const std::size_t work = start_task(id, saga, task, state, now_ms);
    pacer_.charge_task(principal, work);
    turn_work += work;
  }

  reindex(id, running, next_due_ms);
}

// Every task costs at least the size of its saga, which covers the bookkeeping for its command.
std::size_t StepScheduler::start_task(const SagaId& id, const Saga& saga, const Task& task, TaskState& state,
                                      std::uint64_t now_ms) {
  if (state.is_timer) {
    state.phase = Phase::proposed;
    output_.records.emplace_back(FireTimer{id, task.step, now_ms});
    // The actual scans are known only when the command is applied, too late to hold back other timers.
    return is_followed_by_evaluation(saga.definition(), task.step) ? saga.scan_limit() : saga.bytes();
  }

  state.due_ms = now_ms;
  ++state.attempt_number;
  start_attempt(id, saga, task, state);
  Attempt& attempt = output_.attempts.back();
  if (attempt.awaited_xid) return saga.bytes();

  // The executor builds the request only when it can send it, so the cost is measured here.
  const RequestCheck check = check_attempt(saga, attempt);
  attempt.is_unresolved = check.error.has_value();
  return saga.bytes() + literal_work(saga, task) + check.scanned_bytes;
}

void StepScheduler::reindex(const SagaId& id, SagaState& running, std::optional<std::uint64_t> due_ms) {
  if (running.due_ms != due_ms) {
    if (running.due_ms) due_.erase({*running.due_ms, id});
    if (due_ms) due_.emplace(*due_ms, id);
    running.due_ms = due_ms;
  }

  const bool is_failing = std::ranges::any_of(running.task_states, [](const auto& entry) {
    return entry.second.errors > 0 || entry.second.pending_since_ms.has_value();
  });
  if (running.is_failing == is_failing) return;
  running.is_failing = is_failing;
  if (is_failing) {
    failing_.insert(id);
  } else {
    failing_.erase(id);
  }
}

void StepScheduler::tick(std::uint64_t now_ms) {
  pacer_.tick();

  std::size_t visited_steps = 0;
  for (std::size_t n = 0; n < max_sagas_per_tick && visited_steps < max_steps_per_tick; ++n) {
    const std::optional<SagaId> id = take_due(now_ms);
    if (!id) break;
    if (const Saga* const saga = sagas_.find(*id)) visited_steps += saga->steps().size();
    schedule(*id, now_ms);
  }
}

// Deferred sagas come first, because they have been due for longer.
std::optional<SagaId> StepScheduler::take_due(std::uint64_t now_ms) {
  if (const std::optional<SagaId> deferred = pacer_.take_deferred()) {
    if (const auto it = running_.find(*deferred); it != running_.end()) it->second.is_deferred = false;
    return deferred;
  }
  if (due_.empty() || due_.begin()->first > now_ms) return std::nullopt;
  return due_.begin()->second;  // schedule() removes the entry
}

void StepScheduler::start_attempt(const SagaId& id, const Saga& saga, const Task& task, TaskState& state) {
  state.phase = Phase::running;
  state.was_completed = saga.step_state(task.step) == StepState::completed;
  state.key_generation = saga.steps()[task.step].key_generation;

  const std::uint32_t key_generation =
      state.key_generation + (VOW_INJECTED_BUG(saga_key_changes_on_rejection) ? state.rejections : 0);
  output_.attempts.push_back({.saga = id,
                              .task = task,
                              .number = state.attempt_number,
                              .may_refuse = !task.compensation && saga.may_refuse(task.step),
                              .key_generation = key_generation,
                              .awaited_xid = saga.pending_transaction(task),
                              .was_completed = state.was_completed});
}

void StepScheduler::abort(const SagaId& id, std::string reason, std::uint64_t now_ms) {
  if (std::exchange(running_.at(id).abort_proposed, true)) return;
  output_.records.emplace_back(AbortSaga{.saga = id,
                                         .reason = {.refused_step = {}, .message = std::move(reason)},
                                         .leader_term = own_term_,
                                         .timestamp_ms = now_ms});
}

bool StepScheduler::retry(const SagaId& id, std::uint64_t now_ms) {
  const auto it = running_.find(id);
  if (it == running_.end()) return false;

  bool is_scheduled = false;
  for (auto& [task, state] : it->second.task_states) {
    if (state.phase != Phase::scheduled || state.is_timer) continue;
    is_scheduled = true;
    state.schedule(now_ms);
  }
  schedule(id, now_ms);
  return is_scheduled;
}

std::optional<AdministerSaga> StepScheduler::hold_for_new_key(const SagaId& id, AdminAction action) {
  TaskState* const state = find_task(id, {.step = action.step, .compensation = false});
  if (state == nullptr || state->phase != Phase::scheduled) return std::nullopt;
  if (state->rejections == 0 && !VOW_INJECTED_BUG(saga_new_key_without_rejection)) return std::nullopt;

  if (!VOW_INJECTED_BUG(saga_old_key_not_held)) state->phase = Phase::held;
  action.key_generation = state->key_generation;
  return AdministerSaga{id, std::move(action), own_term_};
}

void StepScheduler::release(const SagaId& id, std::size_t step, std::uint64_t now_ms) {
  TaskState* const state = find_task(id, {.step = step, .compensation = false});
  if (state == nullptr || state->phase != Phase::held) return;
  state->phase = Phase::scheduled;
  schedule(id, now_ms);
}

std::vector<StepScheduler::Progress> StepScheduler::progress(const SagaId& id) const {
  std::vector<Progress> entries;
  const auto it = running_.find(id);
  if (it == running_.end()) return entries;

  for (const auto& [task, state] : it->second.task_states) {
    if (state.is_timer) continue;
    const bool is_scheduled = state.phase == Phase::scheduled || state.phase == Phase::held;
    entries.push_back({.task = task,
                       .attempts = state.attempt_number,
                       .errors = state.errors,
                       .last_error = state.last_error,
                       .next_ms = is_scheduled ? std::optional(state.due_ms) : std::nullopt,
                       .start_time_ms = is_scheduled ? 0 : state.due_ms,
                       .was_completed = state.was_completed,
                       .is_rejected = state.rejections > 0,
                       .is_blocked = state.phase == Phase::blocked,
                       .pending_since_ms = state.pending_since_ms});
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
    const bool is_wanted =
        continues && (task.compensation || saga->state() == State::running || saga->must_repeat(task.step));
    const bool is_needed = awaited_xid || is_wanted;
    attempts.push_back({{.saga = id,
                         .task = task,
                         .number = state.attempt_number,
                         .key_generation = state.key_generation,
                         .awaited_xid = awaited_xid,
                         .was_completed = state.was_completed},
                        is_needed});
  }
  return attempts;
}

StepScheduler::FailureCounts StepScheduler::failure_counts(std::uint64_t now_ms) const {
  FailureCounts counts;
  for (const SagaId& id : failing_) {
    const auto list_in = [&](std::vector<SagaId>& list) {
      if (list.size() < max_listed_sagas && (list.empty() || list.back() != id)) list.push_back(id);
    };

    for (const auto& [task, state] : running_.at(id).task_states) {
      std::size_t& failed_tasks = task.compensation ? counts.compensations : counts.steps;
      if (state.errors > 0 && !state.pending_since_ms) ++failed_tasks;

      // A task belongs to at most one of the lists.
      if (state.phase == Phase::blocked) {
        ++counts.blocked_tasks;
        list_in(counts.blocked);
      } else if (state.rejections > 0) {
        ++counts.rejected_tasks;
        list_in(counts.rejected);
      } else if (is_long_pending(state.pending_since_ms, now_ms)) {
        ++counts.long_pending_tasks;
        list_in(counts.long_pending);
      } else if (state.errors >= repeated_error_threshold) {
        list_in(counts.repeatedly_failing);
      }
    }
  }
  return counts;
}

}  // namespace vow::sagas
