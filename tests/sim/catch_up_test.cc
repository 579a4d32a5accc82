// Checks that a follower catches up under load even if a snapshot transfer takes longer than the interval
// between snapshots.
#include <gtest/gtest.h>

#include "common/base/check.h"
#include "tests/sim/cluster.h"
#include "tests/sim/register_scenario.h"

namespace vow::sim {
namespace {

// Returns options under which a seven-chunk snapshot takes a third of a second, during which the clients
// trigger several newer snapshots.
Options busy_options() {
  Options options;
  options.nodes = 3;
  options.tick = 50 * millisecond;
  options.snapshot_ballast = 1'600'000;
  options.node.snapshot_entries = 20;
  options.node.log_trailing_entries = 5;
  options.network.min_latency = 2 * millisecond;
  options.disk = {.min_log = 100, .log_spread = 100, .min_snapshot = 20 * millisecond, .snapshot_spread = 0};
  options.workload = {
      .clients = 8, .keys = 5, .think_time = millisecond, .max_padding = 0, .timeout = 5 * second};
  return options;
}

class CatchUp : public ::testing::Test {
 protected:
  CatchUp() {
    make_checks_throw();
    cluster_.bootstrap(world_.options.nodes);
    scenario_.start({world_, network_, cluster_, Random(2)});
    advance(2 * second);
  }
  void advance(Time time) { world_.clock.run_until(world_.clock.now() + time); }
  Host& follower() {
    for (Host* host : cluster_.running()) {
      if (!host->is_leader()) return *host;
    }
    throw std::runtime_error("no follower");
  }
  Index leader_snapshot_index() {
    const Host* leader = cluster_.leader();
    return leader == nullptr ? Index() : leader->node()->snapshot().index;
  }

  World world_{busy_options(), nullptr};
  Network network_{world_, Random(3)};
  RegisterScenario scenario_{world_};
  Cluster cluster_{world_, network_, scenario_, Random(4)};
};

TEST_F(CatchUp, SucceedsWhileNewerSnapshotsAreTaken) {
  Host& slow = follower();
  slow.crash(Crash::process);
  advance(2 * second);
  cluster_.start_soon(slow.id(), 0);

  std::size_t replaced = 0;
  Index newest = leader_snapshot_index();
  const Time bound = world_.clock.now() + 10 * second;
  while (world_.counters.snapshot_installs == 0 && world_.clock.now() < bound) {
    advance(5 * millisecond);
    const Index before = std::exchange(newest, leader_snapshot_index());
    if (slow.is_receiving() && newest != before) ++replaced;
  }
  EXPECT_EQ(world_.counters.snapshot_installs, 1U) << "the follower never installed a snapshot";
  EXPECT_GE(replaced, 2U) << "the transfer was too fast to overlap newer snapshots";

  // Entries written during the transfer are replicated from the log.
  advance(2 * second);
  const Index committed = cluster_.checker().committed();
  advance(second);
  EXPECT_GE(slow.node()->applied().index, committed);
  EXPECT_EQ(world_.counters.snapshot_installs, 1U) << "the follower needed a second snapshot";
}

}  // namespace
}  // namespace vow::sim
