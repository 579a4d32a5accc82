// The daemon beside the databases, which `vow agent` runs.
#pragma once

#include <atomic>

#include "agent/agent_config.h"

#include "vow/client.h"

namespace vow::agent {

// Relays the messages of each configured database until a stop is requested. `options` select the cluster.
// Throws vow::error if the agent cannot start.
void run(const AgentConfig& settings, client_options options, const std::atomic<bool>& stop_requested);

}  // namespace vow::agent
