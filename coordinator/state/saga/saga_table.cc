#include "coordinator/state/saga/saga_table.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "coordinator/state/saga/inputs.h"

namespace vow::sagas {
namespace {

constexpr std::string_view follow_up_suffix = ".end";

// Applies a record to its saga, and returns whether the saga changed.
struct RecordApplier {
  Saga& saga;
  Stamp stamp;
  SignalResult& signal_result;

  [[nodiscard]] bool has_step(std::size_t step) const { return step < saga.steps().size(); }
  [[nodiscard]] bool is_current(const std::optional<Term>& term) const { return !term || term == stamp.term; }

  bool operator()(const StartSaga&) const { return false; }
  bool operator()(const CompleteStep& record) const {
    return has_step(record.step) &&
           record.transactional == saga.pending_transaction({record.step, false}).has_value() &&
           saga.complete_step(record.step, record.output, stamp);
  }
  bool operator()(const CompensateStep& record) const {
    return has_step(record.step) &&
           record.was_completed == (saga.step_state(record.step) == StepState::completed) &&
           record.transactional == saga.pending_transaction({record.step, true}).has_value() &&
           saga.compensate_step(record.step);
  }
  bool operator()(const TransactionalStep& record) const {
    return has_step(record.task.step) && saga.attach_transaction(record.task, record.xid, record.output);
  }
  bool operator()(const AbortSaga& record) const {
    if (!is_current(record.leader_term) && !VOW_INJECTED_BUG(saga_accepts_stale_abort)) return false;
    if (record.outputs_seen && !saga.has_seen_all(*record.outputs_seen) &&
        !VOW_INJECTED_BUG(saga_aborts_unseen_steps))
      return false;
    if (saga.is_suspended()) return false;  // only an operator may abort a restored saga
    if (record.reason.refused_step && !has_step(*record.reason.refused_step)) return false;
    return saga.abort(record.reason);
  }
  bool operator()(const AdministerSaga& record) const {
    return is_current(record.leader_term) && saga.apply_action(record.action, stamp.term);
  }
  bool operator()(const AddStep& record) const {
    return (record.index == saga.steps().size() || VOW_INJECTED_BUG(saga_step_added_twice)) &&
           saga.add_step(record.step, stamp);
  }
  bool operator()(const CloseSaga& record) const { return saga.close(record.outputs_seen, record.result); }
  bool operator()(const FireTimer& record) const {
    return has_step(record.step) && saga.fire_timer(record.step, stamp);
  }
  bool operator()(const SignalSaga& record) const {
    signal_result = saga.signal({record.name, record.body}, stamp);
    return signal_result == SignalResult::accepted;
  }
};

}  // namespace

std::string to_string(const SagaId& id) {
  const std::uint32_t index = id.is_follow_up() ? id.index - max_sagas_per_transaction : id.index;
  std::string text = txn::to_string(id.xid);
  if (index > 0) text += '.' + std::to_string(index);
  if (id.is_follow_up()) text += follow_up_suffix;
  return text;
}

std::optional<SagaId> parse_saga_id(std::string_view text) {
  const bool is_follow_up = text.ends_with(follow_up_suffix);
  if (is_follow_up) text.remove_suffix(follow_up_suffix.size());

  const std::size_t dot = std::min(text.find('.'), text.size());
  const auto xid = txn::parse_xid(text.substr(0, dot));
  const auto index =
      dot == text.size() ? std::optional<std::uint64_t>(0) : parse_number(text.substr(dot + 1));
  if (!xid || !index || *index >= max_sagas_per_transaction) return std::nullopt;

  const SagaId id{*xid, static_cast<std::uint32_t>(*index)};
  return is_follow_up ? id.follow_up() : id;
}

SagaId saga_of(const Record& record) {
  return std::visit([](const auto& command) { return command.saga; }, record);
}

std::uint64_t timestamp_of(const Record& record) {
  return std::visit(
      []([[maybe_unused]] const auto& command) -> std::uint64_t {
        if constexpr (requires { command.timestamp_ms; }) {
          return command.timestamp_ms;
        } else if constexpr (requires { command.action; }) {
          return command.action.timestamp_ms;
        } else {
          return 0;
        }
      },
      record);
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

SlotIndex::Slot SagaTable::find_slot(const SagaId& id) const {
  return by_xid_.find(std::hash<txn::Xid>{}(id.xid),
                      [&](SlotIndex::Slot slot) { return at(slot)->id == id; });
}

const Saga* SagaTable::find(const SagaId& saga) const {
  const SlotIndex::Slot slot = find_slot(saga);
  return slot == SlotIndex::no_slot ? nullptr : &at(slot)->saga;
}

bool SagaTable::has_sagas(const txn::Xid& xid) const {
  const auto is_of_transaction = [&](SlotIndex::Slot slot) { return at(slot)->id.xid == xid; };
  return by_xid_.find(std::hash<txn::Xid>{}(xid), is_of_transaction) != SlotIndex::no_slot;
}

bool SagaTable::restore(Entry entry) {
  const bool is_new = ids_.insert(entry.id).second;
  if (!is_new) return false;
  if (entry.id.is_follow_up() && !VOW_INJECTED_BUG(saga_on_end_refusable)) entry.saga.forbid_refusal();

  const std::size_t added_bytes = entry.saga.memory_bytes();
  bytes_ += added_bytes;
  changed_bytes_ += added_bytes;
  suspended_ += entry.saga.is_suspended() ? 1 : 0;

  const std::size_t hash = std::hash<txn::Xid>{}(entry.id.xid);
  by_xid_.insert(hash, entries_.insert(std::move(entry)));
  return true;
}

void SagaTable::erase(const SagaId& id, SlotIndex::Slot slot) {
  by_xid_.erase(std::hash<txn::Xid>{}(id.xid), slot);
  ids_.erase(id);
  entries_.erase(slot);
}

void SagaTable::reset_time(std::uint64_t now_ms) {
  for (std::size_t slot = 0; slot < entries_.slots(); ++slot) {
    const Entry* const running = entries_.at(slot);
    if (running != nullptr && running->saga.latest_stamp_ms() > now_ms)
      entries_.edit(slot).saga.reset_time(now_ms);
  }
}

void SagaTable::suspend_all() {
  for (const SagaId& id : ids_) entries_.edit(find_slot(id)).saga.suspend();
  suspended_ = size();
}

SagaTable::Effect SagaTable::apply(const Record& record, Term entry_term) {
  Effect effect{.saga = saga_of(record), .finished = {}};
  if (const auto* start = std::get_if<StartSaga>(&record)) {
    effect.changed = restore({start->saga, Saga(start->definition, start->start_time_ms, entry_term)});
    return effect;
  }

  const SlotIndex::Slot slot = find_slot(effect.saga);
  if (slot == SlotIndex::no_slot) return effect;  // already finished
  Saga& saga = entries_.edit(slot).saga;

  // Remove the saga from the counters while it changes, and add it again unless it has finished.
  const std::size_t old_bytes = saga.memory_bytes();
  bytes_ -= old_bytes;
  suspended_ -= saga.is_suspended() ? 1 : 0;

  const Stamp stamp{timestamp_of(record), entry_term};
  saga.reset_scanned_bytes();
  effect.changed = std::visit(RecordApplier{saga, stamp, effect.signal}, record);

  const std::size_t new_bytes = saga.is_finished() ? 0 : saga.memory_bytes();
  bytes_ += VOW_INJECTED_BUG(saga_growth_not_charged) ? std::min(old_bytes, new_bytes) : new_bytes;
  if (effect.changed) changed_bytes_ += std::max(old_bytes, new_bytes);
  if (!saga.is_finished()) {
    suspended_ += saga.is_suspended() ? 1 : 0;
    return effect;
  }

  // Remove the finished saga, and start its `on_end` call in the same command, so that no failure can lose
  // it.
  effect.finished = std::move(saga);
  erase(effect.saga, slot);
  start_follow_up(effect.saga, *effect.finished, stamp);
  return effect;
}

void SagaTable::check_invariants() const {
  std::size_t total_bytes = 0;
  std::size_t suspended_sagas = 0;
  for (const SagaId& id : ids_) {
    const Saga& saga = *find(id);
    VOW_CHECK(saga.bytes() <= Saga::max_bytes, "saga {} has {} bytes", to_string(id), saga.bytes());
    total_bytes += saga.memory_bytes();
    suspended_sagas += saga.is_suspended() ? 1 : 0;
  }

  VOW_CHECK(total_bytes == bytes_, "the sagas take {} bytes, but {} are charged", total_bytes, bytes_);
  VOW_CHECK(suspended_sagas == suspended_, "{} sagas are suspended, but the counter is {}", suspended_sagas,
            suspended_);
}

void SagaTable::start_follow_up(const SagaId& id, const Saga& finished, const Stamp& stamp) {
  if (!finished.definition().on_end || id.is_follow_up() || VOW_INJECTED_BUG(saga_on_end_dropped)) return;

  Saga follow_up(end_notification(finished, to_string(id), finished.result()), stamp.time_ms, stamp.term);
  // An operator forced a restored saga. The lost history may have reported another outcome.
  if (finished.is_suspended()) follow_up.suspend();
  (void)restore({id.follow_up(), std::move(follow_up)});
}

}  // namespace vow::sagas
