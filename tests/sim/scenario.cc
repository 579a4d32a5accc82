#include "tests/sim/scenario.h"

#include "tests/sim/coordinator/scenario.h"
#include "tests/sim/register_scenario.h"

namespace vow::sim {

std::unique_ptr<Scenario> make_scenario(World& world) {
  if (world.options.kind == ScenarioKind::coordinator)
    return std::make_unique<coordinator::CoordinatorScenario>(world);
  return std::make_unique<RegisterScenario>(world);
}

}  // namespace vow::sim
