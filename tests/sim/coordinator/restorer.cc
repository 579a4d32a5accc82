#include "tests/sim/coordinator/restorer.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr std::uint32_t max_restores = 2;
// Longer than any lease of a LockClient, by the slowest clock.
constexpr Time lease_wait = 5 * second;

// Returns the sagas with a key that have lost no progress, including that of their on_end calls.
std::set<sagas::SagaId> intact_sagas(const machine::Machine& state, const SagaChecker& checker) {
  std::set<sagas::SagaId> intact;
  const sagas::KeyTable::Storage& keys = state.keys().entries();
  for (std::size_t slot = 0; slot < keys.slots(); ++slot) {
    const sagas::KeyTable::Entry* const entry = keys.at(slot);
    if (entry != nullptr && !checker.has_diverged(entry->saga) &&
        !checker.has_diverged(entry->saga.follow_up()))
      intact.insert(entry->saga);
  }
  return intact;
}

}  // namespace

void Restorer::start() {
  // A joining node needs minutes to catch up with forged terms, and a restore adds thousands of terms.
  if (!world_.options.has_fault(Chaos::restore) || world_.options.has_fault(Chaos::forged_terms)) return;
  schedule_backup();
  schedule_disaster();
}

void Restorer::schedule_backup() {
  world_.clock.after(jitter(random_, 4 * second), [this] {
    if (settling_ || restores_ == max_restores) return;
    if (const std::vector<Host*> running = cluster_.running(); !running.empty())
      save(dynamic_cast<CoordinatorProgram&>(running[random_.below(running.size())]->program()).machine());
    schedule_backup();
  });
}

void Restorer::save(services::Replica& replica) {
  if (replica.machine().decisions().cluster_id() == 0) return;
  const storage::LogPosition position = replica.machine().applied();
  Backup backup{{}, position, checkers_.outcomes.checkpoint(position)};
  const auto frozen = replica.freeze();
  while (auto chunk = frozen->next_chunk()) backup.chunks.push_back(*std::move(chunk));
  backups_.push_back(std::move(backup));
}

bool Restorer::save_from_disk() {
  const std::vector<Host*> running = cluster_.running();
  if (running.empty()) return false;
  Host& host = *running[random_.below(running.size())];
  services::Replica replica;
  // The log may contain committed entries that no member has applied yet.
  ObservedMachine observed(replica, {[&](storage::LogPosition at, std::string_view command) {
                                       cluster_.checker().check_committed(host.id(), at);
                                       programs_.applying(at, command);
                                     },
                                     [](storage::LogPosition) {}});
  const auto replayed = host.replay_committed(observed);
  const std::size_t before = backups_.size();
  if (replayed) save(replica);
  if (replayed && replayed->skipped > 0) world_.record_event(Rare::restore_skipped_entries);
  return backups_.size() > before;
}

void Restorer::schedule_disaster() {
  world_.clock.after(jitter(random_, 20 * second), [this] {
    if (settling_) return;
    // Reading a disk may advance the checkers beyond the cluster, so the cluster must not continue afterwards.
    if (world_.options.loses_backups && random_.chance(0.6)) {
      restore_empty();
    } else if (!backups_.empty()) {
      const bool is_latest = (random_.chance(0.5) && save_from_disk()) || random_.chance(0.5);
      restore(is_latest ? backups_.back() : backups_[random_.below(backups_.size())]);
    }
    if (restores_ < max_restores) schedule_disaster();
  });
}

void Restorer::restore(const Backup& backup) {
  world_.trace.line("the cluster is lost, and restored from {}", raft::describe(backup.position));
  services::Replica replica;
  auto loader = replica.begin_load();
  for (const std::string& chunk : backup.chunks)
    VOW_CHECK(loader->add_chunk(chunk), "the backup is malformed");
  replica.adopt(std::move(loader));
  replica.applied_to(backup.position);

  const bool predates_a_restore = restores_ > 0 && replica.machine().restore_info().restored_ms == 0;
  restore(replica, backup.checkpoint, predates_a_restore);
}

void Restorer::restore_empty() {
  world_.trace.line("the cluster and its backups are lost, and an empty state is restored");
  backups_.clear();

  services::Replica replica(configuration_.decisions);
  replica.substitute_for_backup(configuration_.cluster_id, MachineClock(world_, 0).now().wall_ms, {});
  restore(replica, {}, /*may_lack_tokens=*/false);
}

void Restorer::restore(services::Replica& replica, const OutcomeChecker::Checkpoint& checkpoint,
                       bool may_lack_tokens) {
  world_.record_event(++restores_ == 1 ? Rare::restored : Rare::restored_twice);

  // Two restores of one backup may reuse terms, and thus session numbers, which only a new connection makes safe.
  const bool may_reuse_terms = restores_ > 1 && random_.chance(0.5);
  const bool has_wrong_clocks = world_.options.has_fault(Chaos::wall_jump);
  constexpr std::uint64_t day_ms = 86'400'000;
  machine::Restore restore;
  restore.timestamp_ms =
      MachineClock(world_, 0).now().wall_ms - (restores_ == 1 && random_.chance(0.5) ? day_ms : 0);
  restore.incarnation = may_reuse_terms ? 1'000 + (1u << 20) : restores_ * 1'000;
  restore.node = cluster_.next_id();
  restore.min_token = has_wrong_clocks || may_lack_tokens ? checkers_.locks.counter() : 0;
  replica.restore_from_backup(restore);

  cluster_.restore(replica, replica.machine().applied());
  checkers_.outcomes.restored(checkpoint, replica.machine());
  checkers_.outcomes.sagas().restored(replica);
  checkers_.effects.restored(intact_sagas(replica.machine(), checkers_.outcomes.sagas()));
  checkers_.locks.restored(replica.machine());
  checkers_.access.restored(replica.machine());
  if (on_restored_) on_restored_(replica);
  for (Client* client : clients_) {
    if (client->is_down() || !(may_reuse_terms || random_.chance(0.3))) continue;
    client->crash();
    client->start();
  }
  restored_at_ = world_.clock.now();
  if (restores_ == 1) schedule_recovery();
}

void Restorer::schedule_recovery() {
  world_.clock.after(jitter(random_, settling_ ? 300 * millisecond : 3 * second), [this] {
    if (Host* leader = cluster_.leader()) {
      leader->call([this, leader](node::Node&) {
        auto& coordinator = dynamic_cast<CoordinatorProgram&>(leader->program()).coordinator();
        if (coordinator.is_leader()) recover(coordinator);
      });
    }
    schedule_recovery();
  });
}

void Restorer::recover(services::NodeCoordinator& leader) {
  for (Database* database : databases_) {
    for (const BranchKey& key : database->prepared())
      if (random_.chance(0.5)) resolve(leader, key);
  }
  const sagas::SagaTable& table = leader.machine().sagas();
  table.for_each_after({}, [&](const sagas::SagaTable::Entry& entry) {
    // The on_end call of a saga that the admin has ended is suspended too.
    const bool is_waiting = checkers_.outcomes.sagas().awaits_operator(entry.id) || entry.saga.is_suspended();
    if (!is_waiting || !random_.chance(0.5)) return true;
    // The admin ends a saga that advanced after the backup, and resumes the others.
    const bool has_diverged = checkers_.outcomes.sagas().has_diverged(entry.id);
    world_.record_event(has_diverged ? Rare::restored_saga_forced : Rare::restored_saga_resumed);
    leader.admin().manage_saga(
        entry.id, {.kind = has_diverged ? sagas::AdminAction::Kind::force : sagas::AdminAction::Kind::resume},
        "", [](const Result<void, services::Error>&) {});
    return true;
  });
  if (!leader.machine().restore_info().is_recovering || world_.clock.now() < restored_at_ + lease_wait)
    return;
  wire::FinishRecoveryRequest finish;
  finish.holders_stopped = true;
  leader.restore().finish_recovery(finish, [](const Result<void, services::Error>&) {});
}

// The admin always finds the evidence, but names one branch at a time, as if the other databases were overlooked.
void Restorer::resolve(services::NodeCoordinator& leader, const BranchKey& key) {
  if (leader.transactions().outcome(key.xid, key.preparation, txn::CallerRole::watcher).reason !=
      txn::Reason::history_lost)
    return;
  const OutcomeChecker::DecisionRecord* const decided = checkers_.outcomes.decision(key.xid);
  wire::ForceOutcomeRequest request;
  request.xid = to_string(key.xid);
  request.committed = decided != nullptr;
  if (decided != nullptr) {
    const auto listed =
        std::ranges::find(decided->branches, key.preparation.branch, &txn::Preparation::branch);
    wire::Preparation& named = request.preparations.emplace_back();
    named.branch = key.preparation.branch.view();
    named.nonce = listed == decided->branches.end() ? 0 : static_cast<std::int64_t>(listed->nonce.value());
  }
  world_.record_event(request.committed ? Rare::lost_commit_forced : Rare::lost_rollback_forced);
  leader.restore().force_outcome(request, [xid = key.xid](const Result<void, services::Error>& result) {
    if (!result && result.error().code == services::Code::invalid)
      throw Violation("an admin can resolve every transaction whose history was lost",
                      brief(xid) + ": " + result.error().message);
  });
}

}  // namespace vow::sim::coordinator
