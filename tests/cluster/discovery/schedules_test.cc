// Randomized tests of bootstrap under crashes, disk loss and delays. Safety: no two disks hold different
// clusters. Liveness: once faults stop, every node has the cluster or requests to join it.
#include <algorithm>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "coordinator/cluster/discovery/discovery.h"
#include "tests/support/sampled.h"

namespace vow::discovery {
namespace {

struct PendingResponse {
  std::uint64_t sender_process;
  std::size_t target;
  DiscoveryResponse response;
};

// A machine's persistent state, and its process if one is running.
struct Machine {
  NodeId id;
  std::optional<InitCluster> disk;
  std::uint64_t process_id = 0;        // 0 if down
  std::optional<Discovery> discovery;  // set while the process runs without a cluster
  std::optional<InitCluster> being_written;
  bool rejected = false;              // the cluster that the node last saw does not include it
  std::vector<bool> query_in_flight;  // per address: whether a query is in flight
};

struct PendingQuery {
  std::uint64_t sender_process;
  std::size_t sender;
  std::size_t target;
};

class World {
 public:
  World(std::uint64_t seed, std::size_t size)
      : random_(seed), fault_interval_(random_.between(50, 1000)), machines_(size) {
    for (std::size_t i = 0; i < size; ++i) addresses_.insert(address(i));
    for (std::size_t i = 0; i < size; ++i) wipe(i);
  }

  void step_with_faults() {
    const std::size_t i = random_.below(machines_.size());
    const std::uint64_t roll = random_.below(fault_interval_);
    if (roll == 0) {
      crash(i);
    } else if (roll == 1) {
      crash(i);
      wipe(i);
      ++wipes;
    } else if (roll < 12 && !responses_.empty()) {
      drop_response(random_.below(responses_.size()));
    } else {
      step(i);
    }
  }
  void step_without_faults() { step(random_.below(machines_.size())); }

  // Returns true if every node has the cluster or was correctly rejected.
  [[nodiscard]] bool settled() const {
    return std::all_of(machines_.begin(), machines_.end(), [this](const Machine& machine) {
      return machine.process_id != 0 && (machine.disk || (machine.rejected && cluster_excludes(machine)));
    });
  }
  // Checks that all disks hold the same cluster, and that each disk's node is a member.
  void check() const {
    const Machine* first = nullptr;
    for (const Machine& machine : machines_) {
      if (!machine.disk) continue;
      ASSERT_TRUE(machine.disk->cluster.members.contains(machine.id));
      if (first == nullptr) first = &machine;
      ASSERT_EQ(machine.disk->cluster, first->disk->cluster) << "two clusters for one list";
      ASSERT_TRUE(machine.disk->has_initial_members);
    }
  }
  [[nodiscard]] std::size_t initialized_count() const {
    return std::count_if(machines_.begin(), machines_.end(),
                         [](const Machine& m) { return m.disk.has_value(); });
  }
  [[nodiscard]] std::size_t rejected() const {
    return std::count_if(machines_.begin(), machines_.end(), [](const Machine& m) { return m.rejected; });
  }

  std::size_t wipes = 0;

 private:
  static std::string address(std::size_t i) { return std::string(1, static_cast<char>('a' + i)) + ":7401"; }

  [[nodiscard]] bool cluster_excludes(const Machine& machine) const {
    return std::any_of(machines_.begin(), machines_.end(), [&](const Machine& other) {
      return other.disk && !other.disk->cluster.members.contains(machine.id);
    });
  }
  void wipe(std::size_t i) {
    machines_[i].id = NodeId(++ids_);
    machines_[i].disk.reset();
  }
  void crash(std::size_t i) {
    Machine& machine = machines_[i];
    Machine crashed;
    crashed.id = machine.id;
    crashed.disk = machine.being_written && random_.chance(0.5) ? machine.being_written : machine.disk;
    machine = std::move(crashed);
  }
  void start(std::size_t i) {
    Machine& machine = machines_[i];
    machine.process_id = ++processes_;
    machine.query_in_flight.assign(machines_.size(), false);
    if (!machine.disk) machine.discovery.emplace(machine.id, machine.process_id, addresses_);
  }
  [[nodiscard]] DiscoveryResponse response_of(const Machine& machine) const {
    if (machine.disk) {
      return {.node = machine.id,
              .process_id = machine.process_id,
              .initial = {},
              .view = {},
              .formed = machine.disk->cluster};
    }
    return machine.discovery->response();
  }

  void step(std::size_t i) {
    Machine& machine = machines_[i];
    if (machine.process_id == 0) return start(i);
    const std::uint64_t roll = random_.below(10);
    if (roll < 4) {
      send_query(i, random_.below(machines_.size()));
    } else if (roll < 6 && !queries_.empty()) {
      deliver_query(random_.below(queries_.size()));
    } else if (roll < 8 && !responses_.empty()) {
      deliver_response(random_.below(responses_.size()));
    } else if (machine.being_written) {
      machine.disk = machine.being_written;
      machine.being_written.reset();
      machine.discovery.reset();
    } else if (machine.discovery) {
      const DiscoveryStep next = machine.discovery->step();
      if (const auto* begin = std::get_if<InitCluster>(&next)) machine.being_written = *begin;
      machine.rejected = std::holds_alternative<RequestJoin>(next);
    }
  }
  void send_query(std::size_t sender, std::size_t target) {
    Machine& machine = machines_[sender];
    if (!machine.discovery || machine.being_written || machine.query_in_flight[target]) return;
    machine.query_in_flight[target] = true;
    queries_.push_back({machine.process_id, sender, target});
  }
  void deliver_query(std::size_t index) {
    const PendingQuery query = queries_[index];
    queries_.erase(queries_.begin() + static_cast<std::ptrdiff_t>(index));
    const Machine& receiver = machines_[query.target];
    if (receiver.process_id == 0) {
      if (Machine* querier = find_process(query.sender_process))
        querier->query_in_flight[query.target] = false;
      return;
    }
    responses_.push_back({query.sender_process, query.target, response_of(receiver)});
  }
  void deliver_response(std::size_t index) {
    const PendingResponse delivered = responses_[index];
    responses_.erase(responses_.begin() + static_cast<std::ptrdiff_t>(index));
    Machine* querier = find_process(delivered.sender_process);
    if (querier == nullptr) return;
    querier->query_in_flight[delivered.target] = false;
    if (querier->discovery && !querier->being_written)
      querier->discovery->on_response(address(delivered.target), delivered.response);
  }
  void drop_response(std::size_t index) {
    if (Machine* querier = find_process(responses_[index].sender_process))
      querier->query_in_flight[responses_[index].target] = false;
    responses_.erase(responses_.begin() + static_cast<std::ptrdiff_t>(index));
  }
  Machine* find_process(std::uint64_t process_id) {
    const auto found = std::find_if(machines_.begin(), machines_.end(),
                                    [&](const Machine& machine) { return machine.process_id == process_id; });
    return found == machines_.end() ? nullptr : &*found;
  }

  Random random_;
  const std::uint64_t fault_interval_;  // mean number of steps between crashes, and between disk losses
  std::vector<Machine> machines_;
  peers::PeerList addresses_;
  std::vector<PendingQuery> queries_;
  std::vector<PendingResponse> responses_;
  std::uint64_t ids_ = 0;
  std::uint64_t processes_ = 0;
};

TEST(DiscoverySchedules, FormsAtMostOneClusterAndConverges) {
  std::size_t worlds_with_wipes = 0;
  std::size_t worlds_with_rejections = 0;
  std::size_t worlds_without_rejections = 0;
  for (std::uint64_t seed = 1; seed <= sampled(20'000); ++seed) {
    SCOPED_TRACE(::testing::Message() << "seed " << seed);
    World world(seed, 2 + seed % 4);
    for (std::uint64_t i = 0; i < 50 + seed % 1000; ++i) {
      world.step_with_faults();
      ASSERT_NO_FATAL_FAILURE(world.check());
    }
    for (int i = 0; i < 20'000 && !world.settled(); ++i) {
      world.step_without_faults();
      ASSERT_NO_FATAL_FAILURE(world.check());
    }
    ASSERT_TRUE(world.settled()) << "a node is stuck or was wrongly rejected";
    ASSERT_GT(world.initialized_count(), 0U);
    worlds_with_wipes += world.wipes > 0 ? 1 : 0;
    worlds_with_rejections += world.rejected() > 0 ? 1 : 0;
    worlds_without_rejections += world.rejected() == 0 ? 1 : 0;
  }
  EXPECT_GT(worlds_with_wipes, sampled(1000));
  EXPECT_GT(worlds_with_rejections, sampled(1000));
  EXPECT_GT(worlds_without_rejections, sampled(1000));
}

}  // namespace
}  // namespace vow::discovery
