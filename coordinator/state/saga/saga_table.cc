#include "coordinator/state/saga/saga_table.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/strings.h"

namespace vow::sagas {

std::string to_string(const SagaId& id) {
  return txn::to_string(id.xid) + (id.nth == 0 ? "" : '.' + std::to_string(id.nth));
}

std::optional<SagaId> parse_saga_id(std::string_view text) {
  const std::size_t dot = std::min(text.find('.'), text.size());
  const auto xid = txn::parse_xid(text.substr(0, dot));
  const auto nth = dot == text.size() ? std::optional<std::uint64_t>(0) : parse_number(text.substr(dot + 1));
  if (!xid || !nth || *nth >= sagas_of_transaction_max) return std::nullopt;
  return SagaId{*xid, static_cast<std::uint32_t>(*nth)};
}

txn::BranchName branch_of(const StepName& step) {
  return *txn::BranchName::from('-' + std::to_string(step.nth_saga) + '_' + std::to_string(step.step));
}

// A malformed name yields an arbitrary step, which may not exist.
StepName step_named(const txn::BranchName& branch) {
  const std::string_view name = branch.view();
  const std::size_t line = name.find('_');
  StepName step;
  if (!branch.is_saga_step()) return step;
  std::from_chars(name.data() + 1, name.data() + line, step.nth_saga);
  std::from_chars(name.data() + line + 1, name.data() + name.size(), step.step);
  return step;
}

const Saga* Sagas::find(const SagaId& saga) const {
  const auto at = slots_.find(saga);
  return at == slots_.end() ? nullptr : &all_.at(at->second)->saga;
}

bool Sagas::restore(Running one) {
  const auto [at, is_new] = slots_.try_emplace(one.id);
  if (!is_new) return false;
  bytes_ += one.saga.bytes();
  at->second = all_.insert(std::move(one));
  return true;
}

void Sagas::time_was_set(std::uint64_t now_ms) {
  for (std::size_t slot = 0; slot < all_.slots(); ++slot) {
    const Running* const running = all_.at(slot);
    if (running != nullptr && running->saga.begun_ms() > now_ms) all_.edit(slot).saga.time_was_set(now_ms);
  }
}

Sagas::Effect Sagas::apply(const Record& record, Term entry_term) {
  Effect effect{.saga = std::visit([](const auto& is) { return is.saga; }, record), .ended = {}};
  if (const auto* begin = std::get_if<Begin>(&record)) {
    effect.changed = restore({begin->saga, Saga(begin->definition, begin->begun_ms)});
    return effect;
  }
  const auto at = slots_.find(effect.saga);
  if (at == slots_.end()) return effect;  // already finished
  Saga& saga = all_.edit(at->second).saga;
  bytes_ -= saga.bytes();
  const std::size_t steps = saga.steps().size();
  if (const auto* done = std::get_if<StepDone>(&record))
    effect.changed = done->step < steps &&
                     done->by_transaction == saga.transaction_of({done->step, false}).has_value() &&
                     saga.done(done->step, done->output);
  if (const auto* undone = std::get_if<StepUndone>(&record))
    effect.changed = undone->step < steps &&
                     undone->was_done == (saga.state_of(undone->step) == StepState::done) &&
                     undone->by_transaction == saga.transaction_of({undone->step, true}).has_value() &&
                     saga.undone(undone->step);
  if (const auto* decided = std::get_if<StepDecided>(&record))
    effect.changed = decided->task.step < steps && saga.decided(decided->task, decided->by, decided->output);
  if (const auto* turn = std::get_if<TurnBack>(&record)) {
    const bool counts = !turn->judged_in || turn->judged_in == entry_term ||
                        VOW_INJECTED_BUG(saga_believes_an_earlier_leader);
    effect.changed =
        counts && (!turn->why.refused || *turn->why.refused < steps) && saga.turn_back(turn->why);
  }
  if (const auto* acted = std::get_if<Acted>(&record)) effect.changed = saga.act(acted->act);
  if (const auto* added = std::get_if<AddStep>(&record))
    effect.changed =
        (added->place == steps || VOW_INJECTED_BUG(saga_adds_a_step_twice)) && saga.add(added->step);
  if (std::holds_alternative<Complete>(record)) effect.changed = saga.complete();
  if (saga.has_ended()) {
    effect.ended = std::move(saga);
    all_.erase(at->second);
    slots_.erase(at);
  } else {
    bytes_ += saga.bytes();
  }
  return effect;
}

}  // namespace vow::sagas
