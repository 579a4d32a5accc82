// The replicated state on one node. Adapts the pure state machine to node::StateMachine.
#pragma once

#include <functional>

#include "coordinator/node/state_machine.h"
#include "coordinator/raft/options.h"
#include "coordinator/state/machine/machine.h"

namespace vow::services {

// Result of a command that changed nothing.
inline constexpr std::string_view no_effect = "nothing";

class Replica final : public node::StateMachine {
 public:
  // A command that has just been applied.
  struct Change {
    storage::LogPosition position;
    const machine::Command& command;
    std::string_view bytes;  // the encoded command
    machine::Effect effect;
  };
  using AppliedCallback = std::function<void(const Change&)>;

  // With a `state_quota_bytes` other than 0, the replica rejects a snapshot whose state is far larger.
  explicit Replica(const txn::DecisionOptions& options = {}, std::size_t state_quota_bytes = 0)
      : options_(options), state_quota_bytes_(state_quota_bytes), machine_(options) {}

  void on_applied(AppliedCallback callback) { on_applied_ = std::move(callback); }
  // Sets the callback for when a snapshot has replaced the state. The machine's applied position is current
  // by then.
  void on_adopted(std::function<void()> callback) { on_adopted_ = std::move(callback); }
  [[nodiscard]] const machine::Machine& machine() const { return machine_; }
  struct Stats {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  // total size of the records
  };
  // Returns totals of the records that this process has applied.
  [[nodiscard]] const Stats& stats() const { return stats_; }
  // Returns the members' addresses, including updates in unapplied log entries. After a restart, those
  // entries cannot be applied without a leader, and the node needs the addresses to find one.
  [[nodiscard]] machine::Members latest_members(const raft::RecoveredState& recovered) const;
  // Sets the initial state of a new cluster, in which the members are the declared voters. Must be called
  // before bootstrap.
  void initialize(const machine::Bootstrap& bootstrap, const machine::Members& members);

  // See Machine::restore_from_backup(). Must be called before bootstrap.
  void restore_from_backup(const machine::Restore& restore) { machine_.restore_from_backup(restore); }
  // See Machine::substitute_for_backup().
  void substitute_for_backup(std::uint32_t cluster_id, std::uint64_t now_ms,
                             const machine::DeclareMembers& declared) {
    machine_.substitute_for_backup(cluster_id, now_ms, declared);
  }

  std::string apply(storage::LogPosition position, std::string_view bytes) override;
  void applied_to(storage::LogPosition position) override;
  [[nodiscard]] std::unique_ptr<Frozen> freeze() override;
  [[nodiscard]] std::unique_ptr<Loader> begin_load() override;
  void adopt(std::unique_ptr<Loader> loader) override;

 private:
  txn::DecisionOptions options_;
  std::size_t state_quota_bytes_;
  machine::Machine machine_;
  AppliedCallback on_applied_;
  std::function<void()> on_adopted_;
  bool is_adopted_ = false;
  Stats stats_;
};

}  // namespace vow::services
