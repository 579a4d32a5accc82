// A simulated admin of a cluster that is one of several. Each process starts with a random `cluster.home`. The admin drains
// and activates the cluster, and checks that only the home accepts leases, keyed sagas and lock queries.
#pragma once

#include <optional>

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/scenario.h"

namespace vow::sim::coordinator {

// Returns whether the run has a PlacementOperator. Such a run has no lock clients or saga starters, which need the home.
// Its registered transactions continue after their row locks are rejected.
[[nodiscard]] inline bool varies_placement(const Options& options) { return options.seed % 16 == 13; }

class PlacementOperator {
 public:
  PlacementOperator(World& world, Random random) : world_(world), random_(random) {}

  // Returns the setting `cluster.home` for a new process.
  [[nodiscard]] std::uint32_t draw_home() { return random_.chance(0.1) ? 0 : random_.chance(0.8) ? 8 : 9; }
  void start(Cluster& cluster);
  void settle() { settling_ = true; }
  // Drops the expectations that the restored state may have lost.
  void restored(const machine::Machine& state);

 private:
  void schedule_step();
  void check(const services::NodeCoordinator& leader);
  void set_drained(services::NodeCoordinator& leader, bool drained);
  void request_home_services(services::NodeCoordinator& leader);

  World& world_;
  Random random_;
  Cluster* cluster_ = nullptr;
  bool settling_ = false;
  std::optional<std::uint32_t> home_;  // as the first leader reported it
  std::uint64_t requests_ = 0;
  // The value of the last request and the term that acknowledged it, unless a later request may have replaced it.
  std::optional<std::pair<bool, Term>> acknowledged_;
};

}  // namespace vow::sim::coordinator
