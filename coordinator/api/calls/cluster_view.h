// A node's view of the cluster: members, leader and replication progress.
#pragma once

#include "coordinator/service/coordinator.h"

namespace vow::api {

// Must be called on the event loop.
[[nodiscard]] wire::ClusterInfo view_cluster(const services::Coordinator& coordinator);
// Returns the cluster version that each member supports.
[[nodiscard]] Result<wire::VersionInfo, services::Error> view_versions(
    const services::Coordinator& coordinator);

}  // namespace vow::api
