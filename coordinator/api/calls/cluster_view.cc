#include "coordinator/api/calls/cluster_view.h"

#include "common/types/wire_states.h"
#include "coordinator/node/node.h"

namespace vow::api {

using services::number;

namespace {

wire::MemberRole role_of(NodeId node, const raft::Status& status) {
  if (node == status.leadership.leader) return wire::MemberRole::leader;
  if (status.configuration.voters.contains(node)) return wire::MemberRole::voter;
  return status.configuration.is_voter(node) ? wire::MemberRole::leaving : wire::MemberRole::learner;
}

}  // namespace

wire::ClusterInfo view_cluster(const services::Coordinator& coordinator) {
  const NodeId self = coordinator.node().self();
  const raft::Status status = coordinator.node().raft().status();

  wire::ClusterInfo cluster;
  cluster.node = to_string(self);
  cluster.is_leader = coordinator.is_leader();
  if (!status.leadership.leader.is_zero()) cluster.leader = to_string(status.leadership.leader);
  cluster.term = number(status.leadership.term.value());
  cluster.commit_index = number(status.commit.value());
  cluster.applied_index = number(coordinator.node().applied().index.value());
  cluster.snapshot_index = number(coordinator.node().snapshot().index.value());

  const auto addresses = coordinator.members();
  for (const NodeId node : status.configuration.members()) {
    wire::MemberInfo& member = cluster.members.emplace_back();
    member.node = to_string(node);
    member.role = name(role_of(node, status));
    if (const auto it = addresses.find(node); it != addresses.end()) {
      member.peer = it->second.peer;
      member.client = it->second.client;
      member.http = it->second.http;
      member.name = it->second.name;
    }

    // Only the leader knows the progress of the members.
    const auto set_progress = [&](Index matched, bool active) {
      member.__set_match_index(number(matched.value()));
      member.__set_active(active);
    };
    for (const raft::FollowerStatus& follower : status.followers)
      if (follower.node == node) set_progress(follower.match, follower.active);
    if (node == self && status.leadership.role == raft::Role::leader)
      set_progress(status.stable, /*active=*/true);
  }
  return cluster;
}

Result<wire::VersionInfo, services::Error> view_versions(const services::Coordinator& coordinator) {
  if (!coordinator.is_leader()) {
    return Failure{services::Error{.code = services::Error::Code::not_leader,
                                   .message = "only the leader knows the versions of the members",
                                   .leader = coordinator.leader().client}};
  }

  wire::VersionInfo versions;
  const auto add = [&](NodeId node, std::uint32_t version) {
    wire::MemberVersion& member = versions.members.emplace_back();
    member.node = to_string(node);
    member.supported_version = version;
  };

  versions.cluster_version = coordinator.node().raft().configuration().version;
  add(coordinator.node().self(), coordinator.node().raft().supported_version());
  for (const raft::FollowerStatus& follower : coordinator.node().raft().status().followers)
    add(follower.node, follower.version);
  return versions;
}

}  // namespace vow::api
