// What a cluster still has to do before it is at rest.
#pragma once

#include <string>
#include <vector>

#include "coordinator/service/node_coordinator.h"
#include "participant-sdk/testing/cluster_state.h"

namespace vow::testing {

// One line of text about each thing that the coordinator has not finished. Call it on the coordinator's loop.
[[nodiscard]] std::vector<std::string> unfinished_of(const services::NodeCoordinator& coordinator);
// Likewise for the clients and their databases. The clients search these, and end what they find.
[[nodiscard]] std::vector<std::string> left_with(Stage& clients);

}  // namespace vow::testing
