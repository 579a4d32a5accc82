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
  using VotingOut = std::function<void(const std::set<NodeId>& leaving)>;

  Operator(World& world, Cluster& cluster, Random random, VotingOut voting_out)
      : world_(world), cluster_(cluster), random_(random), voting_out_(std::move(voting_out)) {}

  void begin();
  // Stops random changes. Repairs continue.
  void settle() { settling_ = true; }

 private:
  void change_again();
  void transfer_again();
  void repair_again();

  void change_members();
  [[nodiscard]] raft::Membership draw_membership(const raft::Configuration& now);
  [[nodiscard]] raft::Membership draw_exchange(const raft::Configuration& now);
  // Picks the node for a request: usually the leader, sometimes a random one.
  [[nodiscard]] Host* contact();
  void ask_for(Host& host, const raft::Membership& wanted);
  void replace_lost();
  void clear_away();
  void transfer_leadership();
  [[nodiscard]] std::optional<NodeId> new_node();

  World& world_;
  Cluster& cluster_;
  Random random_;
  VotingOut voting_out_;
  bool settling_ = false;
  std::set<NodeId> lost_;  // nodes that were members when they lost their disks
};

}  // namespace vow::sim
