#include "coordinator/state/machine/machine.h"

#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"

namespace vow::machine {
namespace {

Effect effect_if(bool changed) { return changed ? Effect::applied : Effect::ignored; }

}  // namespace

struct Machine::CommandVisitor {
  Machine& machine;
  storage::LogPosition position;

  Effect operator()(const Decide& decide) const {
    using DecideResult = txn::Decisions::DecideResult;
    const auto is_new = [&] {
      return machine.decisions_.check_decide(decide.xid, position.term) == DecideResult::applied;
    };

    // Reject the decision if its key is taken or its step is obsolete, which rolls the transaction back.
    // Never reject a duplicate decision, because its transaction has committed already.
    if (machine.has_taken_key(decide) && is_new()) return Effect::rejected;
    if (decide.step && is_new()) {
      const Effect attached = (*this)(*decide.step);
      if (attached == Effect::ignored && !VOW_INJECTED_BUG(saga_step_committed_twice))
        return Effect::rejected;
    }

    // Start the sagas only with a new decision. They may have finished since, so a duplicate would run them
    // twice.
    if (machine.decisions_.decide(decide, position.term) != DecideResult::applied) return Effect::ignored;
    for (const sagas::StartSaga& start : decide.sagas) machine.start_saga(start, position.term);
    return Effect::applied;
  }

  Effect operator()(const sagas::Record& record) const {
    // Advance the replicated time, so that the next leader's clock does not start before the stamp of a
    // timer.
    machine.decisions_.observe_time(timestamp_of(record));
    sagas::SagaTable::Effect effect = machine.sagas_.apply(record, position.term);
    machine.signal_result_ = effect.signal;

    if (effect.finished) {
      machine.keys_.finish(effect.saga, *effect.finished, machine.decisions_.time_ms());
      machine.finished_saga_ = sagas::SagaTable::Entry{effect.saga, *std::move(effect.finished)};
    }
    return effect_if(effect.changed);
  }

  Effect operator()(const sagas::ExpireKeys& expiry) const { return effect_if(machine.keys_.expire(expiry)); }

  Effect operator()(const locks::Record& record) const {
    machine.lock_effect_ = machine.locks_.apply(record, position.term);
    return effect_if(machine.lock_effect_.kind == locks::Effect::Kind::applied);
  }

  Effect operator()(const registered::Record& record) const {
    const registered::Result result = machine.registered_.apply(
        record, position.term, machine.restore_info_.is_recovering, machine.decisions_);
    return effect_if(result == registered::Result::applied);
  }

  Effect operator()(const access::Record& record) const {
    // Other threads read the current table, so the change is made to a copy.
    access::AccessTable table = *machine.access_;
    if (!table.apply(record)) return Effect::ignored;
    machine.restore(std::move(table));
    return Effect::applied;
  }

  Effect operator()(const txn::Finish& finish) const {
    machine.decisions_.finish(finish);
    machine.registered_.finish(finish, machine.decisions_);
    return Effect::applied;
  }

  Effect operator()(const txn::AdvanceTime& advance) const {
    machine.decisions_.advance(advance);
    machine.registered_.advance(machine.decisions_);
    return Effect::applied;
  }

  Effect operator()(const txn::ForceBranch& force) const {
    return effect_if(machine.decisions_.force(force));
  }

  Effect operator()(const txn::BeginEpoch& begin) const {
    return effect_if(machine.decisions_.begin_epoch(begin, position.term));
  }

  Effect operator()(const txn::ForceOutcome& force) const {
    if (force.xid.is_registered()) return effect_if(machine.registered_.force(force, machine.decisions_));
    return effect_if(machine.decisions_.force(force));
  }

  Effect operator()(const FinishRecovery&) const {
    return effect_if(std::exchange(machine.restore_info_.is_recovering, false));
  }

  Effect operator()(const RecordBackup& backup) const {
    machine.last_backup_ms_ = backup.timestamp_ms;
    return Effect::applied;
  }

  Effect operator()(const RememberedResource& resource) const {
    return effect_if(machine.remember(resource));
  }

  Effect operator()(const ForgetResource& forget) const {
    return effect_if(machine.resources_.erase(forget.name) > 0);
  }

  Effect operator()(const txn::ResetTime& reset) const {
    machine.decisions_.reset_time(reset, position.term);
    machine.registered_.reschedule(machine.decisions_);
    machine.sagas_.reset_time(reset.timestamp_ms);
    machine.keys_.reset_time(reset.timestamp_ms);
    machine.last_backup_ms_ = std::min(machine.last_backup_ms_, reset.timestamp_ms);
    return Effect::applied;
  }

  Effect operator()(const Bootstrap& bootstrap) const {
    if (bootstrap.cluster_id == 0 || bootstrap.incarnation == 0) return Effect::ignored;
    const bool is_new = machine.decisions_.cluster_id() == 0;
    if (is_new) machine.decisions_.bootstrap(bootstrap.cluster_id, bootstrap.incarnation);
    return effect_if(is_new);
  }

  Effect operator()(const Placement& placement) const {
    const bool is_fixed = !machine.decisions_.epochs().terms().empty();
    if (is_fixed && placement.home_cluster_id != machine.placement_.home_cluster_id) return Effect::ignored;
    machine.placement_ = placement;
    return Effect::applied;
  }

  Effect operator()(const UpdateMember& update) const {
    machine.update_member(update);
    return Effect::applied;
  }

  Effect operator()(const DeclareMembers& declared) const {
    machine.roster_.declared = declared;
    return Effect::applied;
  }

  Effect operator()(const RemoveMember& removal) const {
    machine.remove_member(removal.node_id);
    return Effect::applied;
  }
};

Effect Machine::apply(storage::LogPosition position, const Command& command) {
  finished_saga_.reset();
  registered_.clear_effect();
  return std::visit(CommandVisitor{*this, position}, command);
}

// The leader's own check misses the keys of decisions that are proposed and not applied yet.
bool Machine::has_taken_key(const Decide& decide) const {
  if (VOW_INJECTED_BUG(saga_key_checked_before_apply)) return false;
  return std::ranges::any_of(decide.sagas, [this](const sagas::StartSaga& start) {
    const sagas::Definition& definition = start.definition;
    return definition.key && keys_.find(definition.principal, definition.key->key_hash) != nullptr;
  });
}

void Machine::start_saga(const sagas::StartSaga& start, Term term) {
  (void)sagas_.apply(start, term);

  const auto& key = start.definition.key;
  if (!key) return;
  keys_.insert({.principal = start.definition.principal,
                .key_hash = key->key_hash,
                .content_hash = key->content_hash,
                .saga = start.saga,
                .is_generated = key->is_generated});
}

// A member that moves takes its declared address along, unless a replacement has already taken that address
// over. Otherwise the leader would remove the member as undeclared.
void Machine::update_member(const UpdateMember& update) {
  const std::string previous = std::exchange(members_[update.node_id], update.addresses).peer;
  const std::string& current = update.addresses.peer;

  DeclareMembers& declared = roster_.declared;
  const auto uses_previous = [&](const auto& member) { return member.second.peer == previous; };
  if (current.empty() || declared.contains(current) || std::ranges::any_of(members_, uses_previous)) return;
  std::ranges::replace(declared.voters, previous, current);
  std::ranges::replace(declared.standbys, previous, current);
}

void Machine::remove_member(NodeId node) {
  members_.erase(node);
  if (roster_.is_removed(node)) return;
  roster_.removed.push_back(node);
  if (roster_.removed.size() > Roster::max_removed) roster_.removed.erase(roster_.removed.begin());
}

bool Machine::remember(const RememberedResource& resource) {
  if (resources_.size() >= max_remembered_resources && !resources_.contains(resource.name)) return false;
  resources_[resource.name] = resource;
  return true;
}

}  // namespace vow::machine
