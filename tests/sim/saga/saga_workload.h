// The part of the coordinator scenario that exercises HTTP steps, keys, timers, signals and sagas as code: its services,
// its client processes, and an operator who requests new keys.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/saga/rest_services.h"
#include "tests/sim/saga/starter.h"
#include "tests/sim/saga/worker.h"

namespace vow::sim::coordinator {

class SagaWorkload {
 public:
  SagaWorkload(World& world, const SagaChecker& saga_checker, Random random)
      : world_(world),
        random_(random),
        effects_(world),
        rest_(world, effects_, saga_checker, random_.fork()) {}

  // Starts the operator. Returns the processes for the caller to start, whose ids follow `last_process`.
  [[nodiscard]] std::vector<Client*> start(const Client::Environment& env, const Client::Timeouts& timeouts,
                                           std::size_t starters, NodeId last_process);
  void settle();
  [[nodiscard]] std::optional<std::string> pending_work() const;

  [[nodiscard]] EffectChecker& effects() { return effects_; }
  [[nodiscard]] RestServices& rest() { return rest_; }

 private:
  void schedule_operator(Cluster& cluster);
  void operate(services::NodeCoordinator& leader);

  World& world_;
  Random random_;
  EffectChecker effects_;
  RestServices rest_;
  std::vector<std::unique_ptr<Starter>> starters_;
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace vow::sim::coordinator
