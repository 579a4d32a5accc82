// Chooses the cluster for a subcommand when the endpoints list several.
//
// The endpoints have only names, so each cluster is queried for its ID. If the endpoints are a plain list,
// the routing functions return that cluster, and query it only for a key that names a cluster.
#pragma once

#include <cstdint>
#include <string>

#include "cli/client/context.h"

namespace vow::cli {

// Returns the cluster with this ID, and queries even a single cluster. Throws CommandFailed if none responds
// with the ID.
[[nodiscard]] Context find_cluster(const Context& context, std::int64_t cluster_id,
                                   const std::string& error_prefix);

// Returns the cluster of a full xid or saga ID.
[[nodiscard]] Context route_by_id(const Context& context, const std::string& id);
// Returns the cluster for named locks: the one in VOW_CLUSTER_ID, which --cluster must not contradict.
// Without that variable, throws CommandFailed unless all clusters respond and agree about their home.
[[nodiscard]] Context route_to_home(const Context& context);
// Returns the cluster of an idempotency key: find_cluster() for a generated key that names one, or else the
// home.
[[nodiscard]] Context route_by_key(const Context& context, const std::string& key);

struct Placement {
  Context cluster;
  std::uint32_t cluster_id = 0;  // 0 if the endpoints are a plain list
};
// Returns the cluster in --cluster, or the first that has a leader and is not drained, or else the home.
[[nodiscard]] Placement place_new_work(const Context& context);

}  // namespace vow::cli
