// The daemon beside the databases, which `vow agent` and `vow serve --dev --db` run.
#pragma once

#include <memory>

#include "agent/agent_config.h"

#include "vow/client.h"

namespace vow::agent {

// Serves the configured resources and relays their messages on threads of its own, until it is destroyed.
class Agent {
 public:
  // `options` select the cluster. Waits neither for it nor for a database. Throws vow::error if the agent cannot
  // start.
  Agent(const AgentConfig& settings, client_options options);
  ~Agent();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace vow::agent
