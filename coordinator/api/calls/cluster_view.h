// What a node sees of its cell: who its members are, who leads, and how far each has come.
#pragma once

#include "coordinator/service/coordinator.h"

namespace vow::api {

// On the loop.
[[nodiscard]] wire::Cluster view_cluster(const services::Coordinator& coordinator);
// Which records each member understands.
[[nodiscard]] Result<wire::Versions, services::Problem> view_versions(const services::Coordinator& at);

}  // namespace vow::api
