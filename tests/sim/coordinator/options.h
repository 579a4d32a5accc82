// The randomized parameters of the coordinator scenario, in addition to those in tests/sim/options.h.
#pragma once

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/coordinator/initiator.h"

namespace vow::sim::coordinator {

struct CellOptions {
  txn::DecisionOptions decisions;
  services::CoordinatorOptions coordinator;
  std::size_t resources = 0;
  std::size_t instances_max = 0;  // per resource
  std::size_t initiators = 0;
  std::size_t lockers = 0;
  Wire::Options wire;
  Client::Habits habits;
  Participant::Manners participant;
  Initiator::Manners initiator;
  Database::Options database;
  Time watch = 0;
};

[[nodiscard]] CellOptions draw_cell_options(const Options& options);

}  // namespace vow::sim::coordinator
