#include "coordinator/service/membership/membership_checks.h"

#include <fmt/format.h>

namespace vow::services {
namespace {

std::string peer_address_of(const NodeContext& local, NodeId node) {
  const auto found = local.machine().members().find(node);
  return found == local.machine().members().end() ? std::string() : found->second.peer;
}

bool knows_of_removal(const NodeContext& local) {
  return local.peers.is_removed || local.machine().roster().is_removed(local.node->self());
}

}  // namespace

Check check_leader(const NodeContext& local) {
  const raft::Raft& raft = local.node->raft();
  const raft::Leadership leadership = raft.leadership();
  if (!leadership.leader.is_zero()) {
    return {
        "leader", true,
        fmt::format("node {} is the leader in term {}", leadership.leader.value(), leadership.term.value())};
  }
  if (knows_of_removal(local)) return {"leader", false, "a removed node has no leader"};

  // If the voters that still have their addresses are not a quorum, waiting does not help.
  const auto keeps_address = [&](NodeId node) { return !local.peers.displaced.contains(node); };
  const bool is_majority_lost =
      !local.peers.displaced.empty() && !raft.configuration().is_quorum(keeps_address);
  std::string detail =
      is_majority_lost
          ? "no leader can be elected, because new nodes have taken the addresses of too many voters; if the "
            "data of these voters is lost, restore the cluster with `vow backup restore` "
            "(`vow explain VOW-1017`)"
          : "no leader is known: a majority of the members must be up and able to reach each other";

  for (const auto& [node, error] : local.peers.errors)
    detail += fmt::format("; node {} at {}: {}", node.value(), peer_address_of(local, node), error);
  return {"leader", false, detail};
}

Check check_member(const NodeContext& local) {
  const NodeId self = local.node->self();
  const auto passed = [&](std::string_view state) {
    return Check{"member", true, fmt::format("node {} {}", self.value(), state)};
  };
  const auto failed = [&](std::string_view state) {
    return Check{"member", false, fmt::format("node {} {}", self.value(), state)};
  };

  // A removed node may still have a configuration that lists it.
  if (knows_of_removal(local)) {
    return failed(
        "was removed from the cluster; to rejoin, check that the cluster has a leader, then delete its data "
        "directory or volume and restart it (`vow explain VOW-1016`)");
  }

  const raft::Configuration& configuration = local.node->raft().configuration();
  if (configuration.is_voter(self)) return passed("is a voter");
  if (configuration.members().empty()) {
    return failed(
        "was admitted and is waiting for the leader's snapshot; if `vow cluster members` no longer "
        "lists it, delete its data directory or volume and restart it");
  }
  if (!configuration.is_member(self))
    return failed("is not in the latest configuration that it has received");

  // A learner is ready only if it is meant to remain one.
  const bool is_standby = local.machine().roster().declared.has_standby(peer_address_of(local, self));
  if (is_standby) return passed("is a standby");
  return failed("is a learner and is waiting for its promotion; see `vow cluster members`");
}

}  // namespace vow::services
