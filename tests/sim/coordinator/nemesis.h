// Injects faults into clients, databases and clocks.
#pragma once

#include <memory>
#include <vector>

#include "tests/sim/coordinator/client.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/scenario.h"

namespace vow::sim::coordinator {

class ClientNemesis {
 public:
  struct Victims {
    std::vector<Client*> processes;
    std::vector<Database*> databases;
  };

  ClientNemesis(const Scenario::Context& context, Victims victims, Random random)
      : world_(context.world),
        network_(context.network),
        cluster_(context.cluster),
        victims_(std::move(victims)),
        random_(random) {}

  void start();
  // Ends all faults and restarts every process.
  void heal_all();

 private:
  using Injector = void (ClientNemesis::*)();

  void schedule(Chaos chaos, Time mean, Injector inject);
  void crash();
  void crash_with_leader();
  void pause();
  void partition();
  void crash_database();
  void drift();
  void jump_wall();
  void jump_years(const std::vector<Host*>& hosts);
  void skip_time();
  [[nodiscard]] Client& any_process() {
    return *victims_.processes[random_.below(victims_.processes.size())];
  }

  World& world_;
  Network& network_;
  Cluster& cluster_;
  const Victims victims_;
  Random random_;
  bool stopped_ = false;
};

}  // namespace vow::sim::coordinator
