// Lists the unfinished work that cluster::settle() waits for.
#pragma once

#include <string>
#include <vector>

#include "coordinator/service/node_coordinator.h"
#include "participant-sdk/testing/cluster_state.h"

namespace vow::testing {

// Returns one line for each piece of unfinished work in the coordinator. Must run on the coordinator's loop.
[[nodiscard]] std::vector<std::string> pending_in_coordinator(const services::NodeCoordinator& coordinator);
// Runs recovery on all clients and returns one line for each piece of their unfinished work.
[[nodiscard]] std::vector<std::string> pending_in_clients(ClusterState& clients);

}  // namespace vow::testing
