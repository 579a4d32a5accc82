// Readers that take holds and open a snapshot of each database, and a relay that queries completions.
//
// They call the nodes directly, so that they also reach a partitioned leader. Random delays, repeated
// releases and holders that die stand in for the faults of the network.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/snapshot_hold/hold_checker.h"

namespace vow::services {
class NodeCoordinator;
}

namespace vow::sim::coordinator {

class HoldWorkload {
 public:
  HoldWorkload(World& world, const OutcomeChecker& outcomes, const RegisteredChecker& registered_checker,
               Random random)
      : world_(world), random_(random), checker_(outcomes, registered_checker) {}

  // `seata_resources` are the names of the databases of Seata's branches.
  void start(Cluster& cluster, std::vector<Database*> databases, std::vector<std::string> seata_resources);
  // Sends requests to a new leader before it has resumed the commits of earlier terms.
  void on_leader_ready(NodeId leader);
  void settle() { settling_ = true; }

  [[nodiscard]] HoldChecker& checker() { return checker_; }

 private:
  struct Reader {
    NodeId node;
    wire::AcquireHoldRequest request;
    Term term;
    wire::Hold hold;
    std::vector<HoldChecker::Snapshot> snapshots;
  };
  using ReaderPtr = std::shared_ptr<Reader>;
  // A branch of a registered transaction that is prepared, but has not voted.
  struct LateBranch {
    BranchKey key;
    std::string resource;
  };

  // Runs `action` on the node, if that considers itself the leader.
  void call(NodeId node, const std::function<void(services::NodeCoordinator&)>& action);
  void schedule_requests();
  void schedule_stale_requests();
  [[nodiscard]] std::vector<std::string> draw_resources();

  void acquire(NodeId node, std::vector<std::string> resources, std::int32_t wait_ms);
  void open_next_snapshot(const ReaderPtr& reader);
  void release(const ReaderPtr& reader);

  void prepare_late_branch(NodeId leader);
  void commit_late_branch(const Reader& reader);

  void query_completions(NodeId node);

  World& world_;
  Random random_;
  HoldChecker checker_;
  Cluster* cluster_ = nullptr;
  std::vector<Database*> databases_;
  std::vector<std::string> resources_;
  Time think_time_ = 0;
  Time snapshot_time_ = 0;
  std::optional<LateBranch> late_branch_;
  bool settling_ = false;
};

}  // namespace vow::sim::coordinator
