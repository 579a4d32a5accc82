#include "coordinator/state/saga/step_scheduler.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/common/base/backoff.h"
#include "coordinator/common/base/bug_injection.h"

namespace vow::sagas {

std::string_view name(Answer::Kind kind) {
  switch (kind) {
    case Answer::Kind::done:
      return "completed";
    case Answer::Kind::refused:
      return "refused";
    case Answer::Kind::not_yet:
      return "pending";
    case Answer::Kind::error:
      break;
  }
  return "error";
}

void Attempts::plan(const SagaId& saga, Trial& trial, std::uint64_t due_ms) {
  trial.phase = Phase::planned;
  trial.due_ms = due_ms;
  due_.emplace(due_ms, saga);
}

void Attempts::pause(const Saga& saga, const Attempt& attempt, Trial& trial, std::uint64_t now_ms) {
  const Retry& retry = saga.definition().steps[attempt.task.step].retry;
  const BackoffOptions backoff{retry.first_pause_ms, retry.longest_pause_ms};
  plan(attempt.saga, trial, now_ms + backoff_ms(backoff, ++trial.pauses, random_));
}

void Attempts::applied(const Record& record, std::uint64_t now_ms) {
  const SagaId id = std::visit([](const auto& is) { return is.saga; }, record);
  const auto at = running_.find(id);
  const Saga* const saga = sagas_.find(id);
  // An abort is ignored if the pivot may have started first. The saga then resumes the tasks that were held
  // back.
  const bool goes_on =
      std::holds_alternative<TurnBack>(record) && saga != nullptr && saga->state() == State::running;
  if (goes_on && at != running_.end())
    at->second.is_turning_back = VOW_INJECTED_BUG(saga_waits_for_ever_after_a_late_deadline);
  // The committed transaction supersedes any attempt in flight.
  if (const auto* decided = std::get_if<StepDecided>(&record);
      decided != nullptr && at != running_.end() && saga != nullptr) {
    const auto trial = at->second.trials.find(decided->task);
    if (trial != at->second.trials.end() && saga->transaction_of(decided->task) == decided->by) {
      trial->second.phase = Phase::at_work;
      begin(id, *saga, decided->task, trial->second);
    }
  }
  // If the command was ignored, the step must be compensated again.
  if (const auto* undone = std::get_if<StepUndone>(&record); undone != nullptr && at != running_.end()) {
    const auto trial = at->second.trials.find({undone->step, true});
    if (trial != at->second.trials.end() && trial->second.phase == Phase::proposed)
      plan(id, trial->second, now_ms);
  }
  if ((goes_on || std::holds_alternative<Acted>(record)) && at != running_.end()) {
    for (auto& [task, trial] : at->second.trials) {
      if (trial.phase == Phase::planned) plan(id, trial, trial.due_ms);
    }
  }
  take_up(id, now_ms);
}

void Attempts::take_up(const SagaId& id, std::uint64_t now_ms) {
  const Saga* const saga = sagas_.find(id);
  if (saga == nullptr) {
    if (const auto at = running_.find(id); at != running_.end()) {
      deadlines_.erase({at->second.deadline_ms, id});
      running_.erase(at);
    }
    return;
  }
  if (saga->may_turn_back()) {
    deadlines_.emplace(saga->deadline_ms(), id);
  } else {
    deadlines_.erase({saga->deadline_ms(), id});
  }
  Running& running = running_[id];
  running.deadline_ms = saga->deadline_ms();
  std::map<Task, Trial>& trials = running.trials;
  const std::vector<Task> tasks = saga->tasks();
  std::erase_if(trials, [&](const auto& each) {
    const auto& [task, trial] = each;
    const bool may_tell_more = !task.compensates && trial.phase != Phase::planned &&
                               saga->state_of(task.step) == StepState::doubtful;
    if (may_tell_more || std::binary_search(tasks.begin(), tasks.end(), task)) return false;
    if (trial.phase != Phase::proposed && trial.nth > 0) running.last_nth[task] = trial.nth;
    return true;
  });
  for (const Task& task : tasks) {
    if (task.compensates && trials.contains({task.step, false})) continue;
    const auto [trial, is_new] = trials.try_emplace(task);
    if (!is_new) continue;
    if (const auto last = running.last_nth.find(task); last != running.last_nth.end())
      trial->second.nth = last->second;
    plan(id, trial->second, now_ms);
  }
  pass(now_ms);
}

void Attempts::pass(std::uint64_t now_ms) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_ms)
    turn_back(deadlines_.extract(deadlines_.begin()).value().second, "deadline exceeded");
  while (!due_.empty() && due_.begin()->first <= now_ms) {
    const SagaId id = due_.extract(due_.begin()).value().second;
    const auto at = running_.find(id);
    const Saga* const saga = sagas_.find(id);
    if (at == running_.end() || saga == nullptr || saga->is_paused()) continue;
    for (auto& [task, trial] : at->second.trials) {
      if (trial.phase != Phase::planned || trial.due_ms > now_ms) continue;
      // A step that started now would only have to be compensated.
      if (at->second.is_turning_back && !task.compensates && !saga->transaction_of(task)) continue;
      trial.phase = Phase::at_work;
      trial.due_ms = now_ms;
      ++trial.nth;
      begin(id, *saga, task, trial);
    }
  }
}

void Attempts::begin(const SagaId& id, const Saga& saga, const Task& task, Trial& trial) {
  trial.was_done = saga.state_of(task.step) == StepState::done;
  output_.attempts.push_back({id, task, trial.nth, !task.compensates && saga.may_refuse(task.step),
                              trial.refusals, saga.transaction_of(task), trial.was_done});
}

bool Attempts::retry(const SagaId& saga, std::uint64_t now_ms) {
  const auto at = running_.find(saga);
  bool waits = false;
  if (at != running_.end()) {
    for (auto& [task, trial] : at->second.trials) {
      if (trial.phase != Phase::planned) continue;
      waits = true;
      plan(saga, trial, now_ms);
    }
  }
  pass(now_ms);
  return waits;
}

std::optional<std::uint64_t> Attempts::next_ms() const {
  if (due_.empty() && deadlines_.empty()) return std::nullopt;
  if (due_.empty() || deadlines_.empty()) return (due_.empty() ? deadlines_ : due_).begin()->first;
  return std::min(due_.begin()->first, deadlines_.begin()->first);
}

void Attempts::turn_back(const SagaId& saga, std::string why) {
  const auto at = running_.find(saga);
  if (at == running_.end() || std::exchange(at->second.is_turning_back, true)) return;
  output_.records.push_back(TurnBack{saga, {.refused = {}, .text = std::move(why)}, own_term_});
}

std::optional<std::uint64_t> Attempts::answered(const Attempt& attempt, Answer answer, std::uint64_t now_ms) {
  const auto at = running_.find(attempt.saga);
  const Saga* const saga = sagas_.find(attempt.saga);
  if (at == running_.end() || saga == nullptr) return std::nullopt;
  std::map<Task, Trial>& trials = at->second.trials;
  const auto found = trials.find(attempt.task);
  // The step may have finished, or a later attempt may be in flight.
  if (found == trials.end() || found->second.phase != Phase::at_work || found->second.nth != attempt.nth ||
      found->second.was_done != attempt.was_done || saga->transaction_of(attempt.task) != attempt.awaits)
    return std::nullopt;
  Trial& trial = found->second;
  const std::uint64_t begun_ms = trial.due_ms;
  const auto [step, compensates] = attempt.task;
  if (answer.kind != Answer::Kind::done) answer.text.resize(std::min(answer.text.size(), words_max));
  if (answer.kind == Answer::Kind::done && answer.text.size() > output_max) answer.text.clear();
  if (answer.kind == Answer::Kind::done) {
    trial.phase = Phase::proposed;
    if (compensates) {
      output_.records.push_back(StepUndone{attempt.saga, step, trial.was_done, attempt.awaits.has_value()});
    } else {
      output_.records.push_back(
          StepDone{attempt.saga, step, std::move(answer.text), attempt.awaits.has_value()});
    }
    return begun_ms;
  }
  const bool has_turned_back = !compensates && saga->state() == State::compensating;
  const bool is_refusal =
      answer.kind == Answer::Kind::refused ||
      (VOW_INJECTED_BUG(saga_takes_an_error_for_a_refusal) && answer.kind == Answer::Kind::error);
  if (is_refusal && !compensates && (has_turned_back || saga->may_refuse(step))) {
    trial.phase = Phase::proposed;
    // Propose this even if another abort is pending: that one may be ignored, but a refusal never is.
    output_.records.push_back(TurnBack{attempt.saga, {.refused = step, .text = std::move(answer.text)}, {}});
  } else if (has_turned_back) {
    trials.erase(found);
    take_up(attempt.saga, now_ms);  // the compensation can start now
  } else if (answer.kind == Answer::Kind::not_yet) {
    if (VOW_INJECTED_BUG(saga_never_asks_again)) return begun_ms;
    trial.errors = 0;
    pause(*saga, attempt, trial, now_ms);
  } else {
    trial.refusals += answer.kind == Answer::Kind::refused ? 1 : 0;
    failed(*saga, attempt, trial, answer.text, now_ms);
  }
  return begun_ms;
}

void Attempts::failed(const Saga& saga, const Attempt& attempt, Trial& trial, const std::string& why,
                      std::uint64_t now_ms) {
  ++trial.errors;
  trial.last_error = why;
  const Step& step = saga.definition().steps[attempt.task.step];
  if (!attempt.task.compensates && trial.errors >= step.retry.attempts && saga.may_turn_back())
    turn_back(attempt.saga, trial.errors == 1 ? fmt::format("step {} failed: {}", step.name, why)
                                              : fmt::format("step {} failed {} times; last error: {}",
                                                            step.name, trial.errors, why));
  if (VOW_INJECTED_BUG(saga_gives_up_undoing) && attempt.task.compensates && trial.errors >= 3)
    output_.records.push_back(
        StepUndone{attempt.saga, attempt.task.step, trial.was_done, attempt.awaits.has_value()});
  pause(saga, attempt, trial, now_ms);
}

std::vector<Attempts::Progress> Attempts::progress_of(const SagaId& saga) const {
  std::vector<Progress> all;
  const auto at = running_.find(saga);
  if (at == running_.end()) return all;
  for (const auto& [task, trial] : at->second.trials) {
    const bool waits = trial.phase == Phase::planned;
    all.push_back({task, trial.nth, trial.errors, trial.last_error,
                   waits ? std::optional(trial.due_ms) : std::nullopt, waits ? 0 : trial.due_ms});
  }
  return all;
}

std::vector<Attempts::AtWork> Attempts::at_work(const SagaId& id) const {
  std::vector<AtWork> all;
  const auto at = running_.find(id);
  const Saga* const saga = sagas_.find(id);
  if (at == running_.end()) return all;
  const bool goes_on = saga != nullptr && !saga->is_paused();  // the saga may have just finished
  for (const auto& [task, trial] : at->second.trials) {
    if (trial.phase != Phase::at_work) continue;
    const auto awaits = saga == nullptr ? std::nullopt : saga->transaction_of(task);
    const bool is_wanted = awaits || (goes_on && (task.compensates || saga->state() == State::running));
    all.push_back({{.saga = id, .task = task, .nth = trial.nth, .awaits = awaits, .was_done = trial.was_done},
                   is_wanted});
  }
  return all;
}

Attempts::Failing Attempts::failing() const {
  Failing count;
  for (const auto& [id, running] : running_) {
    std::uint32_t most = 0;
    for (const auto& [task, trial] : running.trials) {
      if (trial.errors > 0) ++(task.compensates ? count.compensations : count.steps);
      most = std::max(most, trial.errors);
    }
    if (most >= several_errors && count.again.size() < named_max) count.again.push_back(id);
  }
  return count;
}

}  // namespace vow::sagas
