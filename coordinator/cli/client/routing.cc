#include "coordinator/cli/client/routing.h"

#include <map>
#include <optional>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "coordinator/common/types/xid.h"

namespace vow::cli {
namespace {

// Queries the clusters in order and returns the first that satisfies `matches`. Describes the others in `skipped`.
template <class Predicate>
std::optional<Context> first_cluster(const Context& context, std::vector<std::string>& skipped,
                                     const Predicate& matches) {
  for (const Context& cluster : context.clusters()) {
    const std::string label = cluster.cluster.empty() ? "the only cluster" : "cluster " + cluster.cluster;
    const Client client = cluster.client();
    wire::ClusterInfo info;
    try {
      info = client.call_leader("cannot identify the cluster", calls::show_cluster).body;
    } catch (const CommandFailed& failed) {
      skipped.push_back(fmt::format("the ID of {} is unknown ({})", label, failed.diagnostic().cause));
      continue;
    }
    if (matches(cluster, info)) return cluster;
    skipped.push_back(fmt::format("{} has the ID {}", label, info.cluster_id));
  }
  return std::nullopt;
}

CommandFailed routing_error(const std::string& error_prefix, const std::vector<std::string>& skipped) {
  return CommandFailed({error_prefix, "", fmt::format("{}", fmt::join(skipped, "; ")),
                        "List that cluster in --endpoints, and check that it is running.", "VOW-4007"});
}

}  // namespace

Context find_cluster(const Context& context, std::int64_t cluster_id, const std::string& error_prefix) {
  std::vector<std::string> skipped;
  const auto found = first_cluster(context, skipped, [&](const Context&, const wire::ClusterInfo& info) {
    return info.cluster_id == cluster_id;
  });
  if (!found) throw routing_error(error_prefix, skipped);
  return *found;
}

Context route_by_id(const Context& context, const std::string& id) {
  if (context.clusters().size() == 1) return context;
  // A saga ID begins with an xid.
  const std::uint32_t cluster_id = txn::parse_xid(id.substr(0, txn::Xid::text_size)).value().cluster_id;
  return find_cluster(context, cluster_id,
                      fmt::format("cannot find cluster {}, which owns {}", cluster_id, id));
}

Context route_to_home(const Context& context) {
  if (context.clusters().size() == 1) return context;
  std::map<std::int64_t, Context> by_id;
  std::int64_t home_id = 0;
  std::vector<std::string> skipped;
  // Visits all clusters: with two homes, the order of the endpoints would decide which one grants a lock.
  (void)first_cluster(context, skipped, [&](const Context& cluster, const wire::ClusterInfo& info) {
    by_id.emplace(info.cluster_id, cluster);
    if (!info.is_leader) return false;  // a new follower may not know its home yet
    if (home_id != 0 && home_id != info.home_cluster_id) {
      throw CommandFailed({"the clusters disagree about their home", "",
                           fmt::format("cluster {} has the home {}, but another has the home {}",
                                       cluster.cluster, info.home_cluster_id, home_id),
                           "List only clusters with the same home, or choose one with --cluster.",
                           "VOW-4007"});
    }
    home_id = info.home_cluster_id;
    return false;
  });
  if (home_id != 0 && by_id.contains(home_id)) return by_id.at(home_id);
  throw routing_error(home_id == 0 ? "cannot find the home cluster, because no leader responded"
                                   : fmt::format("cannot find the home cluster {}", home_id),
                      skipped);
}

Context route_new_work(const Context& context) {
  if (context.clusters().size() == 1) return context;
  std::vector<std::string> skipped;
  const auto active = first_cluster(context, skipped, [](const Context&, const wire::ClusterInfo& info) {
    return info.is_leader && !info.drained;
  });
  return active ? *active : route_to_home(context);
}

}  // namespace vow::cli
