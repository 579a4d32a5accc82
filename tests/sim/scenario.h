// A scenario: the program on the nodes, its workload, and the checks on the workload's results.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/network.h"
#include "tests/sim/program.h"

namespace vow::sim {

class Scenario : public ProgramFactory {
 public:
  // The parts of the simulation that a workload uses.
  struct Context {
    World& world;
    Network& network;
    Cluster& cluster;
    Random random;
  };

  virtual void start(const Context& context) = 0;
  // Starts the liveness phase: faults have stopped, and all work must finish.
  virtual void settle() = 0;
  // Describes some unfinished work, or returns nullopt if there is none.
  [[nodiscard]] virtual std::optional<std::string> pending_work() = 0;
  // Like pending_work(), but only for work that clients wait for.
  [[nodiscard]] virtual std::optional<std::string> pending_client_work() const = 0;
  // Runs the final checks. Throws Violation.
  virtual void check_end() = 0;
};

// Creates the scenario that the world's options select.
[[nodiscard]] std::unique_ptr<Scenario> make_scenario(World& world);

}  // namespace vow::sim
