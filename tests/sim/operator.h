// A simulated operator who changes the membership and transfers leadership at random times, and replaces
// nodes that have lost their disks.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "tests/sim/cluster.h"

namespace vow::sim {

class Operator {
 public:
  // Called with the voters that are about to be removed, which is the worst moment to partition them.
  using RemovalHandler = std::function<void(const std::set<NodeId>& leaving)>;

  Operator(World& world, Cluster& cluster, Random random, RemovalHandler on_removal)
      : world_(world), cluster_(cluster), random_(random), on_removal_(std::move(on_removal)) {}

  void start();
  // Stops random changes. Repairs continue.
  void settle() { settling_ = true; }

 private:
  void schedule_change();
  void schedule_transfer();
  void schedule_repair();

  void change_members();
  [[nodiscard]] raft::Membership draw_membership(const raft::Configuration& current);
  [[nodiscard]] raft::Membership draw_exchange(const raft::Configuration& current);
  // Picks the node for a request: usually the leader, sometimes a random one.
  [[nodiscard]] Host* contact();
  void request_membership(Host& host, const raft::Membership& wanted);
  void replace_lost();
  void retire_removed_nodes();
  void transfer_leadership();
  [[nodiscard]] std::optional<NodeId> new_node();

  World& world_;
  Cluster& cluster_;
  Random random_;
  RemovalHandler on_removal_;
  bool settling_ = false;
  std::set<NodeId> lost_;  // nodes that were members when they lost their disks
};

}  // namespace vow::sim
