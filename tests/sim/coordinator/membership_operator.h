// A simulated orchestrator for runs with declared members. It changes the declared addresses, starts a node at each of
// them, and starts replacements for partitioned and wiped members. Every node outside the cluster keeps requesting to
// join, including removed and unverified ones. The orchestrator also checks the leader's changes.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "coordinator/state/machine/members.h"
#include "tests/sim/scenario.h"

namespace vow::sim::coordinator {

class MembershipOperator {
 public:
  MembershipOperator(World& world, Random random);

  // Returns the members of the first snapshot.
  [[nodiscard]] machine::Members initial_members() const;
  [[nodiscard]] const std::string& address_of(NodeId node) const { return addresses_.at(node); }

  void start(const Scenario::Context& context);
  // Stops random changes. Declarations and join requests continue.
  void settle() { settling_ = true; }
  // Describes a difference between the wanted and the committed members, or returns nullopt.
  [[nodiscard]] std::optional<std::string> pending_work() const;

 private:
  void schedule_step();
  void schedule_change();
  void start_nodes();
  void contact_leader(Host& leader);
  void scale();
  void replace_partitioned();
  void wipe();
  NodeId add_node(const std::string& address);
  [[nodiscard]] NodeId random_member();
  [[nodiscard]] std::size_t count_voters(const raft::Configuration& configuration,
                                         const std::string& address) const;
  void check();

  World& world_;
  Random random_;
  Network* network_ = nullptr;
  Cluster* cluster_ = nullptr;
  bool settling_ = false;
  machine::DeclareMembers wanted_;
  bool is_declared_ = true;                  // a leader has applied `wanted_`
  std::map<NodeId, std::string> addresses_;  // of every node that has existed
  std::set<NodeId> unverified_;
  std::set<NodeId> removed_;
  std::set<NodeId> dispensable_;  // nodes whose address has at some time not been a wanted voter
  std::set<std::string> ever_wanted_;
  std::set<NodeId> voters_;  // at the last check
};

}  // namespace vow::sim::coordinator
