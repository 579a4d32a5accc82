// The hosts of a run. Also decides which disks may be destroyed: as long as a majority of every configuration
// that may be in effect keeps its disks, acknowledged data must survive and the cluster must make progress.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "tests/sim/host.h"

namespace vow::sim {

class Cluster {
 public:
  Cluster(World& world, Network& network, ProgramFactory& programs, Random random);

  // Creates the initial members, all with the same initial snapshot.
  void bootstrap(std::size_t nodes);
  // Creates a node with an empty configuration that waits to be added.
  Host& add_joiner();
  // Destroys all hosts, and creates the only voter of a new Raft group from a restored state. Its id is next_id().
  void restore(node::StateMachine& machine, storage::LogPosition start);
  [[nodiscard]] NodeId next_id() const { return next_id_; }
  // Starts a stopped node after `delay`. Retries until it runs, or is lost because its disk is corrupt.
  void start_soon(NodeId node, Time delay);
  // Removes a node that is lost or no longer a member.
  void retire(NodeId node);

  [[nodiscard]] Host* host(NodeId node);
  // Returns the hosts that are not lost, ordered by id.
  [[nodiscard]] std::vector<Host*> hosts();
  [[nodiscard]] std::vector<Host*> running();
  // Returns the lost nodes that are still in the latest committed configuration.
  [[nodiscard]] std::set<NodeId> lost_members() const;
  // Returns the leader with the highest term, or null.
  [[nodiscard]] Host* leader();

  // Return true if every possible configuration keeps a quorum of disks, after the loss of `node` or
  // including `wanted`.
  [[nodiscard]] bool survives_loss_of(NodeId node) const { return survives({node}, nullptr); }
  [[nodiscard]] bool survives(const raft::Configuration& wanted) const { return survives({}, &wanted); }

  [[nodiscard]] SafetyChecker& checker() { return checker_; }
  [[nodiscard]] std::uint64_t disk_faults() const;

 private:
  Host& create(NodeId id);
  void on_node_stopped(NodeId node, const storage::Error& error);
  [[nodiscard]] bool survives(std::set<NodeId> lost, const raft::Configuration* wanted) const;

  World& world_;
  Network& network_;
  ProgramFactory& programs_;
  Random random_;
  SafetyChecker::ExpectedLogs logs_;
  SafetyChecker checker_;
  std::map<NodeId, std::unique_ptr<Host>> hosts_;
  std::vector<std::unique_ptr<Host>> retired_;  // pending events may still refer to them
  std::set<NodeId> starting_;
  NodeId next_id_{1};
};

}  // namespace vow::sim
