// A simulated admin who takes backups, destroys the cluster at a random time, restores it from a backup or from the disk
// of a random member, and follows the restore runbook. This happens up to twice in a run. If the backups are lost
// too, the admin restores an empty state.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/context/replica.h"
#include "tests/sim/coordinator/access_checker.h"
#include "tests/sim/coordinator/client.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/coordinator/lock_checker.h"
#include "tests/sim/saga/effect_checker.h"
#include "tests/sim/scenario.h"

namespace vow::sim::coordinator {

class Restorer {
 public:
  struct Checkers {
    OutcomeChecker& outcomes;
    LockChecker& locks;
    AccessChecker& access;
    EffectChecker& effects;
  };
  // The facts about the cluster that the admin knows without a backup.
  struct Configuration {
    std::uint32_t cluster_id = 0;
    txn::DecisionOptions decisions;
  };
  Restorer(const Scenario::Context& context, ProgramFactory& programs, Checkers checkers,
           Configuration configuration, std::vector<Client*> clients, std::vector<Database*> databases,
           Random random)
      : world_(context.world),
        cluster_(context.cluster),
        programs_(programs),
        checkers_(checkers),
        configuration_(configuration),
        clients_(std::move(clients)),
        databases_(std::move(databases)),
        random_(random) {}

  // Sets a callback that receives each restored state, after the checkers.
  void on_restored(std::function<void(services::Replica&)> callback) { on_restored_ = std::move(callback); }
  void start();
  // Stops causing disasters. The recovery continues.
  void settle() { settling_ = true; }

 private:
  struct Backup {
    std::vector<std::string> chunks;
    storage::LogPosition position;
    OutcomeChecker::Checkpoint checkpoint;
  };

  void schedule_backup();
  void save(services::Replica& replica);
  // Takes a backup from the disk of a random member. Returns false if the disk cannot be read.
  bool save_from_disk();
  void schedule_disaster();
  void restore(const Backup& backup);
  void restore_empty();
  // Replaces the cluster with one that starts from the replica. `may_lack_tokens` states that the lost history may have
  // higher fencing tokens than the restore assumes.
  void restore(services::Replica& replica, const OutcomeChecker::Checkpoint& checkpoint,
               bool may_lack_tokens);

  void schedule_recovery();
  void recover(services::NodeCoordinator& leader);
  void resolve(services::NodeCoordinator& leader, const BranchKey& key);

  World& world_;
  Cluster& cluster_;
  ProgramFactory& programs_;
  const Checkers checkers_;
  const Configuration configuration_;
  const std::vector<Client*> clients_;
  const std::vector<Database*> databases_;
  Random random_;
  std::function<void(services::Replica&)> on_restored_;
  std::vector<Backup> backups_;
  std::uint32_t restores_ = 0;
  Time restored_at_ = 0;
  bool settling_ = false;
};

}  // namespace vow::sim::coordinator
