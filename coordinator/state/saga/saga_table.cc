#include "coordinator/state/saga/saga_table.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/strings.h"

namespace vow::sagas {

std::string to_string(const SagaId& id) {
  return txn::to_string(id.xid) + (id.index == 0 ? "" : '.' + std::to_string(id.index));
}

std::optional<SagaId> parse_saga_id(std::string_view text) {
  const std::size_t dot = std::min(text.find('.'), text.size());
  const auto xid = txn::parse_xid(text.substr(0, dot));
  const auto index =
      dot == text.size() ? std::optional<std::uint64_t>(0) : parse_number(text.substr(dot + 1));
  if (!xid || !index || *index >= max_sagas_per_transaction) return std::nullopt;
  return SagaId{*xid, static_cast<std::uint32_t>(*index)};
}

txn::BranchName to_branch_name(const StepName& step) {
  return *txn::BranchName::parse('-' + std::to_string(step.saga_index) + '_' + std::to_string(step.step));
}

// A malformed name yields an arbitrary step, which may not exist.
StepName parse_step_name(const txn::BranchName& branch) {
  const std::string_view name = branch.view();
  const std::size_t separator = name.find('_');
  StepName step;
  if (!branch.is_saga_step()) return step;
  std::from_chars(name.data() + 1, name.data() + separator, step.saga_index);
  std::from_chars(name.data() + separator + 1, name.data() + name.size(), step.step);
  return step;
}

const Saga* SagaTable::find(const SagaId& saga) const {
  const auto it = slots_.find(saga);
  return it == slots_.end() ? nullptr : &entries_.at(it->second)->saga;
}

bool SagaTable::restore(Entry entry) {
  const auto [it, is_new] = slots_.try_emplace(entry.id);
  if (!is_new) return false;
  bytes_ += entry.saga.memory_bytes();
  suspended_ += entry.saga.is_suspended() ? 1 : 0;
  it->second = entries_.insert(std::move(entry));
  return true;
}

void SagaTable::reset_time(std::uint64_t now_ms) {
  for (std::size_t slot = 0; slot < entries_.slots(); ++slot) {
    const Entry* const running = entries_.at(slot);
    if (running != nullptr && running->saga.start_time_ms() > now_ms)
      entries_.edit(slot).saga.reset_time(now_ms);
  }
}

void SagaTable::suspend_all() {
  for (const auto& [id, slot] : slots_) entries_.edit(slot).saga.suspend();
  suspended_ = size();
}

SagaTable::Effect SagaTable::apply(const Record& record, Term entry_term) {
  Effect effect{.saga = std::visit([](const auto& command) { return command.saga; }, record), .finished = {}};
  if (const auto* start = std::get_if<StartSaga>(&record)) {
    effect.changed = restore({start->saga, Saga(start->definition, start->start_time_ms)});
    return effect;
  }
  const auto it = slots_.find(effect.saga);
  if (it == slots_.end()) return effect;  // already finished
  Saga& saga = entries_.edit(it->second).saga;
  bytes_ -= saga.memory_bytes();
  suspended_ -= saga.is_suspended() ? 1 : 0;
  const std::size_t steps = saga.steps().size();
  if (const auto* completed = std::get_if<CompleteStep>(&record))
    effect.changed =
        completed->step < steps &&
        completed->transactional == saga.pending_transaction({completed->step, false}).has_value() &&
        saga.complete_step(completed->step, completed->output);
  if (const auto* compensated = std::get_if<CompensateStep>(&record))
    effect.changed =
        compensated->step < steps &&
        compensated->was_completed == (saga.step_state(compensated->step) == StepState::completed) &&
        compensated->transactional == saga.pending_transaction({compensated->step, true}).has_value() &&
        saga.compensate_step(compensated->step);
  if (const auto* decided = std::get_if<TransactionalStep>(&record))
    effect.changed =
        decided->task.step < steps && saga.attach_transaction(decided->task, decided->xid, decided->output);
  if (const auto* abort_command = std::get_if<AbortSaga>(&record)) {
    const bool applies = !abort_command->leader_term || abort_command->leader_term == entry_term ||
                         VOW_INJECTED_BUG(saga_accepts_stale_abort);
    effect.changed = applies && !saga.is_suspended() &&
                     (!abort_command->reason.refused_step || *abort_command->reason.refused_step < steps) &&
                     saga.abort(abort_command->reason);
  }
  if (const auto* admin = std::get_if<AdministerSaga>(&record))
    effect.changed = saga.apply_action(admin->action);
  if (const auto* added = std::get_if<AddStep>(&record))
    effect.changed =
        (added->index == steps || VOW_INJECTED_BUG(saga_step_added_twice)) && saga.add_step(added->step);
  if (std::holds_alternative<CloseSaga>(record)) effect.changed = saga.close();
  if (saga.is_finished()) {
    effect.finished = std::move(saga);
    entries_.erase(it->second);
    slots_.erase(it);
  } else {
    bytes_ += saga.memory_bytes();
    suspended_ += saga.is_suspended() ? 1 : 0;
  }
  return effect;
}

}  // namespace vow::sagas
