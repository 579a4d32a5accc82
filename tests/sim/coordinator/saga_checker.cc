#include "tests/sim/coordinator/saga_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

bool can_be_undone(const sagas::Step& step) { return !step.compensate.value_or("").empty(); }

}  // namespace

sagas::SagaId saga_of(const BranchKey& step) {
  return {step.xid, sagas::step_named(step.preparation.branch).nth_saga};
}

std::size_t step_of(const BranchKey& step) { return sagas::step_named(step.preparation.branch).step; }

void SagaChecker::applying(Term term, const machine::Command& command, bool begins) {
  if (const auto* then = std::get_if<machine::Decide>(&command); then != nullptr && begins) {
    for (const sagas::Begin& each : then->sagas) {
      world_.happened(Rare::saga_started);
      begun_.emplace(each.saga, each.definition);
      apply(each, term);
    }
  }
  if (const auto* done = std::get_if<sagas::StepDone>(&command)) apply(*done, term);
  if (const auto* undone = std::get_if<sagas::StepUndone>(&command)) apply(*undone, term);
  if (const auto* turn = std::get_if<sagas::TurnBack>(&command)) apply(*turn, term);
  if (const auto* acted = std::get_if<sagas::Acted>(&command)) apply(*acted, term);
  if (const auto* added = std::get_if<sagas::AddStep>(&command)) apply(*added, term);
  if (const auto* complete = std::get_if<sagas::Complete>(&command)) apply(*complete, term);
}

bool SagaChecker::decides(const sagas::StepDecided& step, Term term) {
  return sagas_.apply(step, term).changed;
}

std::optional<txn::Xid> SagaChecker::transaction_of(const machine::Command& command) const {
  const auto* const done = std::get_if<sagas::StepDone>(&command);
  const auto* const undone = std::get_if<sagas::StepUndone>(&command);
  const bool is_by_one =
      (done != nullptr && done->by_transaction) || (undone != nullptr && undone->by_transaction);
  if (!is_by_one) return std::nullopt;
  const sagas::Saga* const saga = sagas_.find(done != nullptr ? done->saga : undone->saga);
  if (saga == nullptr) return std::nullopt;
  return saga->transaction_of({done != nullptr ? done->step : undone->step, undone != nullptr});
}

void SagaChecker::apply(const sagas::Record& record, Term term) {
  const sagas::Sagas::Effect effect = sagas_.apply(record, term);
  if (const auto* turn = std::get_if<sagas::TurnBack>(&record); turn != nullptr && effect.changed)
    world_.happened(turn->why.refused ? Rare::saga_aborted_by_refusal : Rare::saga_judged);
  if (std::holds_alternative<sagas::AddStep>(record) && effect.changed)
    begun_.at(effect.saga) = sagas_.find(effect.saga)->definition();
  if (!effect.ended) return;
  const sagas::State end = effect.ended->state();
  world_.trace.line("{} is {}", to_string(effect.saga), name(end));
  if (end == sagas::State::done) world_.happened(Rare::saga_completed);
  if (end == sagas::State::done && effect.ended->definition().owner != 0)
    world_.happened(Rare::saga_of_program_done);
  if (end == sagas::State::compensated) world_.happened(Rare::saga_compensated);
  ended_.emplace(effect.saga, end);
  const auto& steps = effect.ended->definition().steps;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const bool is_wanted = end == sagas::State::done;
    if (end == sagas::State::forced || has_effect(effect.saga, i) == is_wanted) continue;
    if (!is_wanted && !can_be_undone(steps[i])) continue;
    throw Violation("a saga's final state matches the effects of its steps",
                    fmt::format("{} is {}, and the effect of {} is {}", to_string(effect.saga), name(end),
                                steps[i].name, is_wanted ? "missing" : "present"));
  }
}

void SagaChecker::settled(const BranchKey& key, bool has_effect) {
  const sagas::SagaId id = saga_of(key);
  const std::size_t step = step_of(key);
  world_.trace.line("{} step {} {}", to_string(id), step, has_effect ? "has taken effect" : "has no effect");
  const auto begun = begun_.find(id);
  if (begun == begun_.end())
    throw Violation("a saga starts only when its transaction commits", to_string(id) + " never started");
  const auto& steps = begun->second.steps;
  const auto is_there = [&](std::size_t each) { return this->has_effect(id, each); };
  if (!has_effect) {
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const bool is_behind = i != step && sagas::steps_before(steps, i)[step];
      if (is_behind && is_there(i) && can_be_undone(steps[i]) && is_there(step))
        throw Violation("steps are compensated in reverse order",
                        fmt::format("{}: {} before {}", to_string(id), steps[step].name, steps[i].name));
    }
    effects_.erase({id, step});
    return;
  }
  if (!effects_.emplace(id, step).second) return;  // the database lost the write, or the command was repeated
  for (const std::size_t before : steps[step].after) {
    // In an aborted saga, a step may take effect late and is then compensated.
    const bool is_on_its_way = ended_.contains(id) || !sagas_.find(id) || sagas_.find(id)->reason();
    if (!is_there(before) && !is_on_its_way)
      throw Violation("a step starts only after its dependencies",
                      fmt::format("{}: {} before {}", to_string(id), steps[step].name, steps[before].name));
  }
}

void SagaChecker::check_end() const {
  for (const auto& [id, definition] : begun_) {
    const auto end = ended_.find(id);
    if (end == ended_.end()) throw Violation("every saga finishes", to_string(id) + " is still running");
    for (std::size_t i = 0; i < definition.steps.size(); ++i) {
      const bool is_wanted = end->second == sagas::State::done;
      if (!is_wanted && !can_be_undone(definition.steps[i])) continue;
      if (end->second != sagas::State::forced && has_effect(id, i) != is_wanted)
        throw Violation("every remaining effect belongs to a completed saga",
                        fmt::format("{} is {}, and the effect of {} is {}", to_string(id), name(end->second),
                                    definition.steps[i].name, is_wanted ? "missing" : "present"));
    }
  }
}

}  // namespace vow::sim::coordinator
