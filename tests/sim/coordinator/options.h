// The randomized parameters of the coordinator scenario, in addition to those in tests/sim/options.h.
#pragma once

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/coordinator/initiator.h"

namespace vow::sim::coordinator {

struct ScenarioOptions {
  txn::DecisionOptions decisions;
  services::CoordinatorOptions coordinator;
  std::size_t resources = 0;
  std::size_t max_instances = 0;  // per resource
  std::size_t initiators = 0;
  std::size_t lock_clients = 0;
  std::size_t starters = 0;  // of sagas with HTTP steps
  // The run has agents and stateless participants, and its initiators replace their sessions.
  bool has_agents = false;
  Wire::Options wire;
  Client::Timeouts timeouts;
  Participant::Behavior participant;
  Initiator::Behavior initiator;
  Database::Options database;
  Time watch_interval = 0;
};

[[nodiscard]] ScenarioOptions draw_scenario_options(const Options& options);

}  // namespace vow::sim::coordinator
