// A node's view of the cluster: members, leader and replication progress.
#pragma once

#include "coordinator/service/coordinator.h"

namespace vow::api {

// Must be called on the loop.
[[nodiscard]] wire::Cluster view_cluster(const services::Coordinator& coordinator);
// Returns the record version that each member supports.
[[nodiscard]] Result<wire::Versions, services::Problem> view_versions(const services::Coordinator& at);

}  // namespace vow::api
