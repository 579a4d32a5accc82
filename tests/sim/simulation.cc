#include "tests/sim/simulation.h"

#include <algorithm>
#include <exception>
#include <functional>

#include "common/base/check.h"
#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/operator.h"
#include "tests/sim/scenario.h"
#include "tests/sim/violation.h"

namespace vow::sim {
namespace {

class Simulation {
 public:
  Simulation(const Options& options, std::FILE* trace_out)
      : world_(options, trace_out),
        random_(options.seed ^ 0x5eed5eed5eed5eedULL),
        network_(world_, random_.fork()),
        scenario_(make_scenario(world_)),
        cluster_(world_, network_, *scenario_, random_.fork()),
        workload_random_(random_.fork()),
        nemesis_(world_, network_, cluster_, random_.fork()),
        operator_(world_, cluster_, random_.fork(),
                  [this](const std::set<NodeId>& leaving) { nemesis_.maybe_isolate(leaving); }) {}

  void run() {
    world_.trace.line("seed {}: {}", world_.options.seed, describe(world_.options));
    world_.record_event(world_.options.sqlite ? Rare::sqlite_seed : Rare::memory_seed);
    world_.record_event(world_.options.kind == ScenarioKind::coordinator ? Rare::coordinator_seed
                                                                         : Rare::register_seed);
    cluster_.bootstrap(world_.options.nodes);
    scenario_->start({world_, network_, cluster_, workload_random_});
    nemesis_.start();
    operator_.start();
    const Time until = world_.options.until.value_or(world_.options.safety);
    world_.clock.run_until(std::min(until, world_.options.safety));
    if (world_.options.until) return;
    nemesis_.heal_all();
    operator_.settle();
    scenario_->settle();
    if (world_.options.has_fault(Chaos::hung_disk)) settle_with_hung_leader();
    settle();
    scenario_->check_end();
  }

  [[nodiscard]] RunResult result() {
    RunResult result;
    result.seed = world_.options.seed;
    world_.counters.disk_faults += cluster_.disk_faults();
    world_.counters.virtual_us = world_.clock.now();
    world_.counters.events = world_.clock.executed();
    result.counters = world_.counters;
    result.rare = world_.sometimes.counts();
    result.trace_hash = world_.trace.hash();
    return result;
  }

 private:
  void settle() {
    run_until_idle("all work finishes within a time limit after faults stop",
                   [this] { return pending_work(); });
  }

  // Checks that clients finish while the leader's disk hangs.
  void settle_with_hung_leader() {
    Host* const hung = nemesis_.hang_leader();
    if (hung == nullptr) return;
    run_until_idle("the cluster makes progress while the leader's disk hangs",
                   [this] { return scenario_->pending_client_work(); });
    if (!hung->is_leader()) world_.record_event(Rare::hung_leader_replaced);
    hung->heal();
  }

  void run_until_idle(const char* invariant,
                      const std::function<std::optional<std::string>()>& pending_work) {
    const Time limit = world_.options.liveness + term_catch_up_time();
    const Time deadline = world_.clock.now() + limit;
    std::string traced;
    while (const auto pending = pending_work()) {
      if (std::exchange(traced, *pending) != *pending) world_.trace.line("not idle: {}", *pending);
      if (world_.clock.now() >= deadline) {
        throw Violation(invariant,
                        fmt::format("after {} s without other faults: {}", limit / second, *pending));
      }
      world_.clock.run_until(world_.clock.now() + 50 * millisecond);
    }
  }

  // Returns the time that a new node may need to reach the terms that an attacker has left behind.
  Time term_catch_up_time() {
    const Term highest = std::max(cluster_.checker().highest_term(), raft::max_unthrottled_term);
    return 2 * (highest.value() - raft::max_unthrottled_term.value()) * world_.options.tick;
  }

  std::optional<std::string> pending_work() {
    if (auto pending = scenario_->pending_work()) return pending;
    if (!cluster_.lost_members().empty()) return "a node without a disk is still a member";
    const raft::Configuration& members = cluster_.checker().configuration();
    if (members.joint()) return "the configuration is still joint";
    for (const NodeId id : members.members()) {
      const Host* host = cluster_.host(id);
      if (host->state() != Host::State::running) return fmt::format("node {} is not running", id.value());
      if (host->node()->applied().index < cluster_.checker().committed()) {
        return fmt::format("node {} has applied {} of {}", id.value(), host->node()->applied().index.value(),
                           cluster_.checker().committed().value());
      }
    }
    return std::nullopt;
  }

  World world_;
  Random random_;
  Network network_;
  std::unique_ptr<Scenario> scenario_;
  Cluster cluster_;
  Random workload_random_;
  Nemesis nemesis_;
  Operator operator_;
};

}  // namespace

RunResult run_seed(std::uint64_t seed, const Restrictions& restrictions, std::FILE* trace_out) {
  Simulation simulation(draw_options(seed, restrictions), trace_out);
  std::string check, details;
  try {
    simulation.run();
  } catch (const Violation& violation) {
    check = violation.check();
    details = violation.what();
  } catch (const CheckFailed& failed) {
    check = "assertions in the production code hold";
    details = failed.what();
  }
  RunResult result = simulation.result();
  result.failed = !check.empty();
  result.check = check;
  result.details = details;
  return result;
}

}  // namespace vow::sim
