#include "cli/format/cluster.h"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/types/wire_states.h"

namespace vow::cli {
namespace {

// Only the leader knows whether a member has responded within the election timeout.
bool is_active(const wire::MemberInfo& member) { return !member.__isset.active || member.active; }

}  // namespace

std::string display_name(const wire::MemberInfo& member) {
  return member.name.empty() ? member.node : fmt::format("{} ({})", sanitize(member.name), member.node);
}

std::string members_table(const wire::ClusterInfo& cluster, bool color) {
  Table table({"NODE", "NAME", "ROLE", "PEER", "CLIENT", "HTTP", "LAG", "REACHABLE"});
  for (const wire::MemberInfo& member : cluster.members) {
    // Only the leader knows the progress of the other members.
    std::string lag;
    std::string reachable;
    if (cluster.is_leader && member.node != cluster.leader) {
      lag = std::to_string(std::max<std::int64_t>(cluster.commit_index - member.match_index, 0));
      reachable = is_active(member) ? "yes" : "no";
    }
    table.row(
        {member.node, member.name, member.role, member.peer, member.client, member.http, lag, reachable});
  }
  return table.text(color);
}

std::string declared_members(const wire::ClusterInfo& cluster) {
  const wire::DeclaredMembers& declared = cluster.declared;
  if (declared.voters.empty()) return {};

  const auto list = [](const std::vector<std::string>& addresses) {
    return addresses.empty() ? "none" : sanitize(fmt::format("{}", fmt::join(addresses, ",")));
  };
  std::string text = fmt::format("Cluster ID: {}. Declared voters: {}. Declared standbys: {}.\n",
                                 cluster.cluster_id, list(declared.voters), list(declared.standbys));
  for (const std::string& difference : declared.pending) {
    text += fmt::format("Pending: {}.\n", sanitize(difference));
  }
  return text;
}

std::string describe_placement(const wire::ClusterInfo& cluster) {
  std::string text;
  if (cluster.home_cluster_id != 0 && cluster.home_cluster_id != cluster.cluster_id) {
    text += fmt::format("Home cluster: {}.\n", cluster.home_cluster_id);
  }
  if (cluster.drained) {
    text += "Drained: clients place new work on other clusters until `vow cluster activate`.\n";
  }
  return text;
}

std::string cluster_warnings(const wire::ClusterInfo& cluster) {
  if (cluster.leader.empty()) {
    return "No leader: a majority of the voters must be running and connected. No transaction can commit "
           "until then.\n";
  }
  if (!cluster.is_leader) return "The leader did not respond; showing a follower's view.\n";

  // Warn about each member that is unreachable or far behind, and count the voters.
  constexpr std::int64_t max_lag = 100'000;
  std::string text;
  std::size_t voters = 0;
  std::size_t reachable_voters = 0;
  for (const wire::MemberInfo& member : cluster.members) {
    const bool is_voter = member.role != wire::name(wire::MemberRole::learner);
    const bool is_reachable = is_active(member);
    if (is_voter) ++voters;
    if (is_voter && is_reachable) ++reachable_voters;

    if (!is_reachable) {
      text += fmt::format("Member {} is unreachable from the leader ({}).\n", display_name(member),
                          is_voter ? "voter" : "learner");
    } else if (is_voter && member.__isset.match_index &&
               cluster.commit_index - member.match_index > max_lag) {
      text += fmt::format("Member {} is {} entries behind.\n", display_name(member),
                          cluster.commit_index - member.match_index);
    }
  }

  // Warn if the cluster tolerates fewer failures than it should.
  const std::size_t declared = cluster.declared.voters.size();
  if (voters < std::min<std::size_t>(declared, 3)) {
    text += fmt::format("Only {} of {} declared voters have joined, so the cluster tolerates no failure.\n",
                        voters, declared);
  }

  const std::size_t quorum = voters / 2 + 1;
  const std::size_t tolerated_failures = reachable_voters - std::min(reachable_voters, quorum);
  if (reachable_voters < voters) {
    text += tolerated_failures == 0
                ? "The cluster loses quorum if one more voter fails.\n"
                : fmt::format("The cluster loses quorum if {} more voters fail.\n", tolerated_failures + 1);
  }
  return text;
}

}  // namespace vow::cli
