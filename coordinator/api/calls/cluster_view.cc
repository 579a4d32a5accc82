#include "coordinator/api/calls/cluster_view.h"

namespace vow::api {

using services::number;

namespace {

std::string role_of(NodeId node, const raft::Status& status) {
  if (node == status.leadership.leader) return "leader";
  if (status.configuration.voters.contains(node)) return "voter";
  return status.configuration.is_voter(node) ? "leaving" : "learner";
}

}  // namespace

wire::Cluster view_cluster(const services::Coordinator& coordinator) {
  const NodeId self = coordinator.node().self();
  const raft::Status status = coordinator.node().raft().status();
  wire::Cluster cluster;
  cluster.node = to_string(self);
  cluster.leading = coordinator.is_leading();
  if (!status.leadership.leader.is_zero()) cluster.leader = to_string(status.leadership.leader);
  cluster.term = number(status.leadership.term.value());
  cluster.committed = number(status.commit.value());
  cluster.applied = number(coordinator.node().applied().index.value());
  cluster.snapshot = number(coordinator.node().snapshot().index.value());
  const auto addresses = coordinator.members();
  for (const NodeId node : status.configuration.members()) {
    wire::Member& member = cluster.members.emplace_back();
    member.node = to_string(node);
    member.role = role_of(node, status);
    if (const auto at = addresses.find(node); at != addresses.end()) {
      member.peer = at->second.peer;
      member.client = at->second.client;
      member.http = at->second.http;
      member.name = at->second.name;
    }
    const auto knows = [&](Index matched, bool active) {
      member.__set_matched(number(matched.value()));
      member.__set_active(active);
    };
    for (const raft::FollowerStatus& follower : status.followers)
      if (follower.node == node) knows(follower.match, follower.active);
    if (node == self && status.leadership.role == raft::Role::leader) knows(status.stable, true);
  }
  return cluster;
}

Result<wire::Versions, services::Problem> view_versions(const services::Coordinator& at) {
  if (!at.is_leading())
    return Failure{services::Problem{.code = services::Problem::Code::ask_leader,
                                     .what = "only the leader knows the record versions of the members",
                                     .leader = at.leader().client}};
  wire::Versions all;
  const auto add = [&](NodeId node, std::uint32_t records) {
    wire::MemberVersion& member = all.members.emplace_back();
    member.node = to_string(node);
    member.records = records;
  };
  all.records = at.node().raft().configuration().version;
  add(at.node().self(), raft::Options().version);
  for (const raft::FollowerStatus& each : at.node().raft().status().followers) add(each.node, each.version);
  return all;
}

}  // namespace vow::api
