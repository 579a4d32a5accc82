// The daemon beside the databases, which `vow relay` runs.
#pragma once

#include <atomic>

#include "agent/relay_config.h"

#include "vow/client.h"

namespace vow::agent {

// Relays the messages of each configured database until a stop is requested. `options` select the cluster.
// Throws vow::error if the agent cannot start.
void run(const RelayConfig& settings, client_options options, const std::atomic<bool>& stop_requested);

}  // namespace vow::agent
