#include "tests/sim/coordinator/saga_checker.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

bool is_compensable(const sagas::Step& step) { return !step.compensation.value_or("").empty(); }

}  // namespace

sagas::SagaId saga_of(const BranchKey& step) {
  return {step.xid, sagas::parse_step_name(step.preparation.branch).saga_index};
}

std::size_t step_of(const BranchKey& step) { return sagas::parse_step_name(step.preparation.branch).step; }

void SagaChecker::applying(Term term, const machine::Command& command, bool begins) {
  if (const auto* decide_with = std::get_if<machine::Decide>(&command); decide_with != nullptr && begins) {
    for (const sagas::StartSaga& begin : decide_with->sagas) {
      world_.record_event(Rare::saga_started);
      definitions_.emplace(begin.saga, begin.definition);
      apply(begin, term);
    }
  }
  if (const auto* done = std::get_if<sagas::CompleteStep>(&command)) apply(*done, term);
  if (const auto* compensated = std::get_if<sagas::CompensateStep>(&command)) apply(*compensated, term);
  if (const auto* abort_record = std::get_if<sagas::AbortSaga>(&command)) apply(*abort_record, term);
  if (const auto* admin_action = std::get_if<sagas::AdministerSaga>(&command)) apply(*admin_action, term);
  if (const auto* added = std::get_if<sagas::AddStep>(&command)) apply(*added, term);
  if (const auto* complete = std::get_if<sagas::CloseSaga>(&command)) apply(*complete, term);
}

bool SagaChecker::apply_step_decision(const sagas::TransactionalStep& step, Term term) {
  return sagas_.apply(step, term).changed;
}

std::optional<txn::Xid> SagaChecker::transaction_of(const machine::Command& command) const {
  const auto* const done = std::get_if<sagas::CompleteStep>(&command);
  const auto* const compensated = std::get_if<sagas::CompensateStep>(&command);
  const bool by_transaction =
      (done != nullptr && done->transactional) || (compensated != nullptr && compensated->transactional);
  if (!by_transaction) return std::nullopt;
  const sagas::Saga* const saga = sagas_.find(done != nullptr ? done->saga : compensated->saga);
  if (saga == nullptr) return std::nullopt;
  return saga->pending_transaction(
      {done != nullptr ? done->step : compensated->step, compensated != nullptr});
}

void SagaChecker::restored(const sagas::SagaTable& table) {
  sagas_.suspend_all();
  sagas::SagaTable lost = std::exchange(sagas_, {});
  restored_.clear();
  lost.for_each_after({}, [&](const sagas::SagaTable::Entry& entry) {
    if (table.find(entry.id) == nullptr) diverged_.insert(entry.id);
    return true;
  });
  table.for_each_after({}, [&](sagas::SagaTable::Entry entry) {
    (void)sagas_.restore(entry);
    restored_.insert(entry.id);
    entry.saga.suspend();
    if (lost.find(entry.id) == nullptr || *lost.find(entry.id) != entry.saga) diverged_.insert(entry.id);
    return true;
  });
}

void SagaChecker::check_command(const BranchKey& key) const {
  if (restored_.contains(saga_of(key)))
    throw Violation("a restored saga waits for an operator", brief(key) + " is sent to a participant");
}

void SagaChecker::apply(const sagas::Record& record, Term term) {
  const sagas::SagaTable::Effect effect = sagas_.apply(record, term);
  if (std::holds_alternative<sagas::AdministerSaga>(record)) restored_.erase(effect.saga);
  if (std::holds_alternative<sagas::AbortSaga>(record) && effect.changed && restored_.contains(effect.saga))
    throw Violation("a restored saga waits for an operator", to_string(effect.saga) + " is aborted");
  if (has_diverged(effect.saga)) return;
  if (const auto* abort_record = std::get_if<sagas::AbortSaga>(&record);
      abort_record != nullptr && effect.changed)
    world_.record_event(abort_record->reason.refused_step ? Rare::saga_aborted_by_refusal
                                                          : Rare::saga_aborted_by_leader);
  if (std::holds_alternative<sagas::AddStep>(record) && effect.changed)
    definitions_.at(effect.saga) = sagas_.find(effect.saga)->definition();
  if (!effect.finished) return;
  const sagas::State end = effect.finished->state();
  world_.trace.line("{} is {}", to_string(effect.saga), name(end));
  if (end == sagas::State::completed) world_.record_event(Rare::saga_completed);
  if (end == sagas::State::completed && effect.finished->definition().owner != 0)
    world_.record_event(Rare::dynamic_saga_completed);
  if (end == sagas::State::compensated) world_.record_event(Rare::saga_compensated);
  final_states_.emplace(effect.saga, end);
  const auto& steps = effect.finished->definition().steps;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const bool expects_effect = end == sagas::State::completed;
    if (end == sagas::State::forced || has_effect(effect.saga, i) == expects_effect) continue;
    if (!expects_effect && !is_compensable(steps[i])) continue;
    throw Violation("a saga's final state matches the effects of its steps",
                    fmt::format("{} is {}, and the effect of {} is {}", to_string(effect.saga), name(end),
                                steps[i].name, expects_effect ? "missing" : "present"));
  }
}

void SagaChecker::record_effect(const BranchKey& key, bool has_effect) {
  const sagas::SagaId id = saga_of(key);
  const std::size_t step = step_of(key);
  world_.trace.line("{} step {} {}", to_string(id), step, has_effect ? "has taken effect" : "has no effect");
  if (has_diverged(id)) return;
  const auto it = definitions_.find(id);
  if (it == definitions_.end())
    throw Violation("a saga starts only when its transaction commits", to_string(id) + " never started");
  const auto& steps = it->second.steps;
  const auto is_applied = [&](std::size_t other) { return this->has_effect(id, other); };
  if (!has_effect) {
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const bool is_dependent = i != step && sagas::ancestors(steps, i)[step];
      if (is_dependent && is_applied(i) && is_compensable(steps[i]) && is_applied(step))
        throw Violation("steps are compensated in reverse order",
                        fmt::format("{}: {} before {}", to_string(id), steps[step].name, steps[i].name));
    }
    effects_.erase({id, step});
    return;
  }
  if (!effects_.emplace(id, step).second) return;  // the database lost the write, or the command was repeated
  for (const std::size_t before : steps[step].dependencies) {
    // In an aborted saga, a step may take effect late and is then compensated.
    const bool may_be_late =
        final_states_.contains(id) || !sagas_.find(id) || sagas_.find(id)->abort_reason();
    if (!is_applied(before) && !may_be_late)
      throw Violation("a step starts only after its dependencies",
                      fmt::format("{}: {} before {}", to_string(id), steps[step].name, steps[before].name));
  }
}

void SagaChecker::check_end() const {
  for (const auto& [id, definition] : definitions_) {
    if (has_diverged(id)) continue;
    const auto end = final_states_.find(id);
    if (end == final_states_.end())
      throw Violation("every saga finishes", to_string(id) + " is still running");
    for (std::size_t i = 0; i < definition.steps.size(); ++i) {
      const bool expects_effect = end->second == sagas::State::completed;
      if (!expects_effect && !is_compensable(definition.steps[i])) continue;
      if (end->second != sagas::State::forced && has_effect(id, i) != expects_effect)
        throw Violation("every remaining effect belongs to a completed saga",
                        fmt::format("{} is {}, and the effect of {} is {}", to_string(id), name(end->second),
                                    definition.steps[i].name, expects_effect ? "missing" : "present"));
    }
  }
}

}  // namespace vow::sim::coordinator
