// What a node sees of its cell: who its members are, who leads, and how far each has come.
#pragma once

#include "coordinator/service/coordinator.h"

namespace vow::calls {

// On the loop.
[[nodiscard]] wire::Cluster view_cluster(const dispatch::Coordinator& coordinator);
// Which records each member understands.
[[nodiscard]] Result<wire::Versions, dispatch::Problem> view_versions(const dispatch::Coordinator& at);

}  // namespace vow::calls
