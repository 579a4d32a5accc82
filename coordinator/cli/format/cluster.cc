#include "coordinator/cli/format/cluster.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/cli/format/table.h"

namespace vow::cli {
namespace {

// Only the leader knows whether a member has responded within the election timeout.
bool is_active(const wire::Member& member) { return !member.__isset.active || member.active; }

}  // namespace

std::string display_name(const wire::Member& member) {
  return member.name.empty() ? member.node : fmt::format("{} ({})", cleaned(member.name), member.node);
}

std::string members_table(const wire::Cluster& cluster, bool colour) {
  Table table({"NODE", "NAME", "ROLE", "PEER", "CLIENT", "HTTP", "LAG", "REACHABLE"});
  for (const wire::Member& member : cluster.members) {
    const bool is_known = cluster.leading && member.node != cluster.leader;
    table.row({member.node, member.name, member.role, member.peer, member.client, member.http,
               is_known ? std::to_string(std::max<std::int64_t>(cluster.committed - member.matched, 0)) : "",
               is_known ? (is_active(member) ? "yes" : "no") : ""});
  }
  return table.text(colour);
}

std::string cluster_warnings(const wire::Cluster& cluster) {
  if (cluster.leader.empty()) {
    return "No leader: a majority of the voters must be running and connected. No transaction can commit until "
           "then.\n";
  }
  if (!cluster.leading) return "The leader did not respond; showing a follower's view.\n";
  std::string troubles;
  std::size_t voters = 0;
  std::size_t voters_heard = 0;
  for (const wire::Member& member : cluster.members) {
    const bool is_voter = member.role != "learner";
    const bool is_heard = is_active(member);
    voters += is_voter ? 1 : 0;
    voters_heard += is_voter && is_heard ? 1 : 0;
    if (!is_heard) {
      troubles += fmt::format("Member {} is unreachable from the leader ({}).\n", display_name(member),
                              is_voter ? "voter" : "learner");
    }
  }
  const std::size_t may_fail = voters_heard - std::min(voters_heard, voters / 2 + 1);
  if (voters_heard < voters) {
    troubles += may_fail == 0 ? "The cluster loses quorum if one more voter fails.\n"
                              : fmt::format("Further voter failures tolerated: {}.\n", may_fail);
  }
  return troubles;
}

}  // namespace vow::cli
