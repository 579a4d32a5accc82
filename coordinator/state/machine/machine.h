// The replicated state machine: cluster identity, member addresses, decisions, registered transactions,
// running sagas, idempotency keys, locks, grants and remembered resources.
//
// All replicas apply the same commands in the same order and reach the same state.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>

#include "coordinator/state/lock/lock_table.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/registered/resolve.h"
#include "coordinator/state/saga/saga_table.h"
#include "coordinator/state/txn/decisions.h"
#include "storage/entry.h"

namespace vow::machine {

// The result of a command, for its proposer.
enum class Effect : std::uint8_t {
  applied,
  rejected,  // a decision for an obsolete saga step, or with a taken key; the transaction is rolled back
  ignored,   // a duplicate, a decision of another term or cluster, or a command whose target does not exist
};

class Machine {
 public:
  explicit Machine(const txn::DecisionOptions& options = {}) : decisions_(options) {}

  Effect apply(storage::LogPosition position, const Command& command);
  // Records that all entries up to `position` are applied, including those without a command.
  void set_applied(storage::LogPosition position) { applied_ = position; }
  // Turns the state of a backup into the first state of a new incarnation, in recovery mode. Afterwards
  // applied() is the position at which the new log starts.
  void restore_from_backup(const Restore& restore);
  // Turns a new state into the substitute for a missing backup of a lost cluster. It has no epochs, so after
  // restore_from_backup() the history of every earlier xid is lost.
  void substitute_for_backup(std::uint32_t cluster_id, std::uint64_t now_ms, const DeclareMembers& declared);

  [[nodiscard]] const txn::Decisions& decisions() const { return decisions_; }
  // Returns the registered transactions. Their effect() describes the last command.
  [[nodiscard]] const registered::Table& registered() const { return registered_; }
  // Returns the status of a registered xid. `is_leader` states that this node leads the term of applied().
  [[nodiscard]] registered::Resolution resolve_registered(const txn::Xid& xid, bool is_leader) const {
    return registered::resolve(xid, registered_, decisions_, applied_.term, is_leader);
  }
  // Returns how many AdvanceTime commands are needed to drop all expired entries, up to `limit`.
  [[nodiscard]] std::size_t advances_due(std::uint64_t now_ms, std::size_t limit) const {
    return std::max(decisions_.advances_due(now_ms, limit),
                    registered_.finished().advances_due(now_ms, limit));
  }
  [[nodiscard]] const sagas::SagaTable& sagas() const { return sagas_; }
  [[nodiscard]] const sagas::KeyTable& keys() const { return keys_; }
  // Returns the saga that the last command finished, if any. It is not part of the replicated state.
  [[nodiscard]] const std::optional<sagas::SagaTable::Entry>& finished_saga() const { return finished_saga_; }
  // Returns the result of the last saga command, if that was a signal. It is not part of the replicated
  // state.
  [[nodiscard]] sagas::SignalResult signal_result() const { return signal_result_; }
  [[nodiscard]] const RestoreInfo& restore_info() const { return restore_info_; }
  // Returns the time of the latest recorded backup, or 0 if this incarnation has none.
  [[nodiscard]] std::uint64_t last_backup_ms() const { return last_backup_ms_; }
  [[nodiscard]] const locks::LockTable& locks() const { return locks_; }
  // Returns the result of the last lock command. It is not part of the replicated state.
  [[nodiscard]] const locks::Effect& lock_effect() const { return lock_effect_; }
  [[nodiscard]] const Members& members() const { return members_; }
  [[nodiscard]] const Roster& roster() const { return roster_; }
  [[nodiscard]] const Placement& placement() const { return placement_; }
  [[nodiscard]] std::uint32_t home_cluster_id() const {
    return placement_.home_cluster_id != 0 ? placement_.home_cluster_id : decisions_.cluster_id();
  }
  // Returns the grants and tokens. The table is immutable; a change replaces the pointer.
  [[nodiscard]] const std::shared_ptr<const access::AccessTable>& access() const { return access_; }
  [[nodiscard]] const RememberedResources& resources() const { return resources_; }
  // Returns the position of the last applied entry.
  [[nodiscard]] storage::LogPosition applied() const { return applied_; }

  // Returns an upper estimate of the memory of the decisions, registered transactions, sagas, keys and locks.
  [[nodiscard]] std::size_t bytes() const {
    return decisions_.bytes() + registered_.bytes() + sagas_.bytes() + keys_.bytes() + locks_.bytes();
  }

  void check_invariants() const {
    decisions_.check_invariants();
    registered_.check_invariants();
    sagas_.check_invariants();
    keys_.check_invariants();
  }

  // For snapshots (raft_snapshot.h).
  struct Frozen {
    Members members;
    txn::Decisions::Frozen decisions;
    sagas::SagaTable::Storage::Frozen sagas;
    locks::LockTable::Frozen locks;
    std::shared_ptr<const access::AccessTable> access;
    RestoreInfo restore_info;
    Roster roster;
    sagas::KeyTable::Storage::Frozen keys;
    registered::Table::Frozen registered;
    Placement placement;
    std::uint64_t last_backup_ms = 0;
    RememberedResources resources;
  };
  [[nodiscard]] Frozen freeze() {
    return {
        members_, decisions_.freeze(), sagas_.freeze(),      locks_.freeze(), access_,         restore_info_,
        roster_,  keys_.freeze(),      registered_.freeze(), placement_,      last_backup_ms_, resources_};
  }
  void restore(Members members) { members_ = std::move(members); }
  void restore(RestoreInfo info) { restore_info_ = std::move(info); }
  void restore(RecordBackup last) { last_backup_ms_ = last.timestamp_ms; }
  void restore(Roster roster) { roster_ = std::move(roster); }
  void restore(Placement placement) { placement_ = placement; }
  void restore(access::AccessTable table) {
    access_ = std::make_shared<access::AccessTable>(std::move(table));
  }
  [[nodiscard]] txn::Decisions& mutable_decisions() { return decisions_; }
  [[nodiscard]] bool restore(sagas::SagaTable::Entry saga) { return sagas_.restore(std::move(saga)); }
  [[nodiscard]] bool restore(sagas::KeyTable::Entry key) { return keys_.insert(std::move(key)); }
  [[nodiscard]] bool restore(const RememberedResource& resource) {
    return !resources_.contains(resource.name) && remember(resource);
  }
  [[nodiscard]] registered::Table& mutable_registered() { return registered_; }
  [[nodiscard]] locks::LockTable& mutable_locks() { return locks_; }

 private:
  struct CommandVisitor;

  [[nodiscard]] bool has_taken_key(const Decide& decide) const;
  void start_saga(const sagas::StartSaga& start, Term term);
  void update_member(const UpdateMember& update);
  void remove_member(NodeId node);
  // Returns false if the resource is new and the table is full.
  [[nodiscard]] bool remember(const RememberedResource& resource);

  storage::LogPosition applied_;
  Members members_;
  Roster roster_;
  Placement placement_;
  txn::Decisions decisions_;
  registered::Table registered_;
  sagas::SagaTable sagas_;
  sagas::KeyTable keys_;
  std::optional<sagas::SagaTable::Entry> finished_saga_;
  sagas::SignalResult signal_result_ = sagas::SignalResult::saga_finished;
  locks::LockTable locks_;
  locks::Effect lock_effect_;
  RestoreInfo restore_info_;
  std::uint64_t last_backup_ms_ = 0;
  RememberedResources resources_;
  std::shared_ptr<const access::AccessTable> access_ = std::make_shared<access::AccessTable>();
};

}  // namespace vow::machine
