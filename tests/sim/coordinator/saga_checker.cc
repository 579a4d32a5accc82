#include "tests/sim/coordinator/saga_checker.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "coordinator/state/machine/raft_snapshot.h"
#include "tests/sim/saga/plan.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

bool is_compensable(const sagas::Step& step) { return !step.compensation.value_or("").empty(); }

}  // namespace

sagas::SagaId saga_of(const BranchKey& step) {
  return {step.xid, sagas::parse_step_name(step.preparation.branch).saga_index};
}

std::size_t step_of(const BranchKey& step) { return sagas::parse_step_name(step.preparation.branch).step; }

machine::Effect SagaChecker::apply(storage::LogPosition at, const machine::Command& command) {
  const machine::Effect effect = mirror_->apply(at, command);
  if (const auto* action = std::get_if<sagas::AdministerSaga>(&command)) restored_.erase(action->saga);
  if (effect != machine::Effect::applied) return effect;
  if (const auto* decide = std::get_if<machine::Decide>(&command)) {
    for (const sagas::StartSaga& start : decide->sagas) {
      world_.record_event(Rare::saga_started);
      definitions_.emplace(start.saga, start.definition);
    }
  }
  const auto notify = [this]<class T>([[maybe_unused]] const T& alternative) {
    if constexpr (std::is_convertible_v<T, sagas::Record>) this->on_applied(alternative);
  };
  std::visit(notify, command);
  return effect;
}

std::optional<txn::Xid> SagaChecker::transaction_of(const machine::Command& command) const {
  const auto* const done = std::get_if<sagas::CompleteStep>(&command);
  const auto* const compensated = std::get_if<sagas::CompensateStep>(&command);
  const bool by_transaction =
      (done != nullptr && done->transactional) || (compensated != nullptr && compensated->transactional);
  if (!by_transaction) return std::nullopt;
  const sagas::Saga* const saga = mirror_->sagas().find(done != nullptr ? done->saga : compensated->saga);
  if (saga == nullptr) return std::nullopt;
  return saga->pending_transaction(
      {done != nullptr ? done->step : compensated->step, compensated != nullptr});
}

std::unique_ptr<machine::Machine> copy_state(services::Replica& replica) {
  machine::SnapshotReader reader(txn::DecisionOptions{});
  const auto frozen = replica.freeze();
  while (const auto chunk = frozen->next_chunk()) {
    const bool is_valid = reader.add_chunk(*chunk);
    VOW_CHECK(is_valid, "the restored state is malformed");
  }
  return reader.finish();
}

void SagaChecker::restored(services::Replica& replica) {
  const std::unique_ptr<machine::Machine> lost = std::exchange(mirror_, copy_state(replica));
  const auto suspended = [](sagas::Saga saga) {
    saga.suspend();
    return saga;
  };
  restored_.clear();
  lost->sagas().for_each_after({}, [&](const sagas::SagaTable::Entry& entry) {
    if (mirror_->sagas().find(entry.id) == nullptr) diverged_.insert(entry.id);
    return true;
  });
  mirror_->sagas().for_each_after({}, [&](const sagas::SagaTable::Entry& entry) {
    restored_.insert(entry.id);
    const sagas::Saga* const latest = lost->sagas().find(entry.id);
    if (latest == nullptr || suspended(*latest) != suspended(entry.saga)) diverged_.insert(entry.id);
    return true;
  });
}

void SagaChecker::check_resumed(const sagas::SagaId& saga) const {
  if (restored_.contains(saga))
    throw Violation("a restored saga waits for an operator", to_string(saga) + " sends a command or request");
}

void SagaChecker::on_applied(const sagas::Record& record) {
  const sagas::SagaId id = sagas::saga_of(record);
  const auto* const abort_record = std::get_if<sagas::AbortSaga>(&record);
  if (abort_record != nullptr && restored_.contains(id))
    throw Violation("a restored saga waits for an operator", to_string(id) + " is aborted");
  if (has_diverged(id) || id.is_follow_up()) return;
  if (abort_record != nullptr)
    world_.record_event(abort_record->reason.refused_step ? Rare::saga_aborted_by_refusal
                                                          : Rare::saga_aborted_by_leader);
  const auto& finished = mirror_->finished_saga();
  const sagas::Saga& saga = finished ? finished->saga : *mirror_->sagas().find(id);
  if (std::holds_alternative<sagas::AddStep>(record)) definitions_.at(id) = saga.definition();
  if (!finished) return;
  const sagas::State end = saga.state();
  world_.trace.line("{} is {}", to_string(id), name(end));
  if (end == sagas::State::completed) world_.record_event(Rare::saga_completed);
  if (end == sagas::State::completed && saga.definition().name == listed_saga)
    world_.record_event(Rare::listed_saga_completed);
  if (end == sagas::State::compensated) world_.record_event(Rare::saga_compensated);
  final_states_.emplace(id, end);
  check_effects("a saga's final state matches the effects of its steps", id, end);
}

void SagaChecker::check_effects(const char* invariant, const sagas::SagaId& id, sagas::State end) const {
  const sagas::Definition& definition = definitions_.at(id);
  if (end == sagas::State::forced || definition.name == planned_saga) return;
  const bool expects_effect = end == sagas::State::completed;
  for (std::size_t i = 0; i < definition.steps.size(); ++i) {
    if (has_effect(id, i) == expects_effect || (!expects_effect && !is_compensable(definition.steps[i])))
      continue;
    throw Violation(invariant, fmt::format("{} is {}, and the effect of {} is {}", to_string(id), name(end),
                                           definition.steps[i].name, expects_effect ? "missing" : "present"));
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
    const sagas::Saga* const saga = mirror_->sagas().find(id);
    const bool may_be_late = saga == nullptr || saga->abort_reason().has_value();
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
    check_effects("every remaining effect belongs to a completed saga", id, end->second);
  }
}

}  // namespace vow::sim::coordinator
