// Chooses the cluster for a subcommand when the endpoints list several.
//
// The endpoints have only names, so each cluster is queried for its ID. With one cluster, or with --cluster, the
// routing functions send no request and return that cluster.
#pragma once

#include <cstdint>
#include <string>

#include "coordinator/cli/client/context.h"

namespace vow::cli {

// Returns the cluster with this ID, and queries even a single cluster. Throws CommandFailed if none responds with the ID.
[[nodiscard]] Context find_cluster(const Context& context, std::int64_t cluster_id,
                                   const std::string& error_prefix);

// Returns the cluster of a full xid or saga ID.
[[nodiscard]] Context route_by_id(const Context& context, const std::string& id);
// Returns the cluster for named locks and idempotency keys. Throws CommandFailed if the clusters disagree about it.
[[nodiscard]] Context route_to_home(const Context& context);
// Returns the first cluster that has a leader and is not drained, or else the home.
[[nodiscard]] Context route_new_work(const Context& context);

}  // namespace vow::cli
