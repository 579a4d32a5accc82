#include "cli/client/routing.h"

#include <optional>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/generated_key.h"
#include "common/types/xid.h"

namespace vow::cli {
namespace {

// Queries the clusters in order and returns the first that satisfies `matches`. Describes the others in
// `skipped`.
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

    if (matches(info)) return cluster;
    skipped.push_back(fmt::format("{} has the ID {}", label, info.cluster_id));
  }
  return std::nullopt;
}

CommandFailed routing_error(const std::string& error_prefix, const std::vector<std::string>& skipped) {
  return CommandFailed({error_prefix, "", fmt::format("{}", fmt::join(skipped, "; ")),
                        "List that cluster in --endpoints, and check that it is running.",
                        codes::cluster_not_found});
}

bool has_named_clusters(const Context& context) { return !context.clusters().front().cluster.empty(); }

Context find_home(const Context& context, std::int64_t home_id) {
  return find_cluster(context, home_id, fmt::format("cannot find the home cluster {}", home_id));
}

// Returns VOW_CLUSTER_ID, or 0 if it is not set.
std::uint32_t configured_home_id(const Context& context) {
  const std::string text = context.variable("VOW_CLUSTER_ID");
  if (text.empty()) return 0;

  const auto id = parse_number(text);
  if (id && *id <= UINT32_MAX) return static_cast<std::uint32_t>(*id);
  throw CommandFailed({fmt::format("'{}' is not a cluster ID", text), "VOW_CLUSTER_ID", "",
                       "Use the ID that `vow cluster status` shows for the home cluster.",
                       codes::invalid_arguments});
}

// Returns the home on which all clusters agree. A cluster that does not respond may be a second home, which
// grants the same locks to other clients.
std::int64_t agreed_home_id(const Context& context) {
  std::int64_t home_id = 0;
  for (const Context& cluster : context.clusters()) {
    std::vector<std::string> skipped;
    std::int64_t reported = 0;
    const auto responded = first_cluster(cluster, skipped, [&](const wire::ClusterInfo& info) {
      if (!info.is_leader) skipped.push_back(fmt::format("cluster {} has no leader", cluster.cluster));
      reported = info.home_cluster_id;
      return info.is_leader;  // A new follower may not know its home yet.
    });
    if (!responded) {
      throw CommandFailed({"cannot confirm that all clusters have the same home", "", skipped.front(),
                           "Set VOW_CLUSTER_ID to the ID of the home cluster.", codes::cluster_not_found});
    }

    if (home_id != 0 && home_id != reported) {
      throw CommandFailed({"the clusters disagree about their home", "",
                           fmt::format("cluster {} has the home {}, but another has the home {}",
                                       cluster.cluster, reported, home_id),
                           "List only clusters with the same home, or set VOW_CLUSTER_ID.",
                           codes::cluster_not_found});
    }
    home_id = reported;
  }
  return home_id;
}

}  // namespace

Context find_cluster(const Context& context, std::int64_t cluster_id, const std::string& error_prefix) {
  std::vector<std::string> skipped;
  const auto found = first_cluster(
      context, skipped, [&](const wire::ClusterInfo& info) { return info.cluster_id == cluster_id; });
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
  if (!has_named_clusters(context)) return context;
  if (const std::uint32_t home_id = configured_home_id(context)) return find_home(context, home_id);
  return context.clusters().size() > 1 ? find_home(context, agreed_home_id(context)) : context;
}

Context route_by_key(const Context& context, const std::string& key) {
  const std::optional<std::uint32_t> cluster_id = cluster_of_key(key);
  if (!cluster_id) return route_to_home(context);
  return find_cluster(context, *cluster_id,
                      fmt::format("cannot find cluster {}, which owns the key {}", *cluster_id, key));
}

Placement place_new_work(const Context& context) {
  if (!has_named_clusters(context)) return {context};

  const bool has_several = context.clusters().size() > 1;
  std::vector<std::string> skipped;
  std::int64_t cluster_id = 0;
  std::int64_t home_id = 0;
  const auto active = first_cluster(context, skipped, [&](const wire::ClusterInfo& info) {
    cluster_id = info.cluster_id;
    if (info.is_leader) home_id = info.home_cluster_id;
    return !has_several || (info.is_leader && !info.drained);
  });
  if (active) return {*active, static_cast<std::uint32_t>(cluster_id)};

  // Every cluster is drained or has no leader.
  if (home_id == 0) throw routing_error("cannot choose a cluster, because no leader responded", skipped);
  return {find_home(context, home_id), static_cast<std::uint32_t>(home_id)};
}

}  // namespace vow::cli
