// Injects network, process, clock and disk faults into the nodes. Destroys data only if the cluster can
// survive the loss.
#pragma once

#include "tests/sim/cluster.h"
#include "tests/sim/network.h"

namespace vow::sim {

class Nemesis {
 public:
  Nemesis(World& world, Network& network, Cluster& cluster, Random random)
      : world_(world), network_(network), cluster_(cluster), random_(random) {}

  void start();
  // Ends all faults permanently and restarts every node that can run.
  void heal_all();
  // Hangs the leader's disk until it is healed, if the other nodes form a quorum. Returns the leader, or null
  // if it did nothing.
  [[nodiscard]] Host* hang_leader();
  // Randomly partitions the voters that are being removed from all other nodes.
  void maybe_isolate(const std::set<NodeId>& leaving);

 private:
  using Injector = void (Nemesis::*)();
  struct FaultSchedule {
    Chaos chaos;
    Time mean;  // mean interval between injections
    Injector inject;
  };

  void schedule_next(const FaultSchedule& schedule);

  void split();
  void one_way();
  void partial();
  void flapping();
  void crash();
  void crash_receiver();
  void lose_power();
  void lose_power_everywhere();
  void pause();
  void skew_clock();
  void jump_clock();
  void slow_disk();
  void hang_disk();
  void disk_error();
  void sync_failure();
  void disk_full();
  void bit_flip();
  void wipe();
  void forge_terms();

  void send_forged_terms(NodeId target, NodeId member, std::uint64_t times);
  void partition_for(const Partition& partition, Time duration);
  void flap(const Partition& partition, Time period, std::uint64_t times);
  void heal_later(NodeId node, Time delay);
  void crash(Host& host, Crash kind);
  // Picks a running host, or returns null. Favors the leader and hosts with snapshot I/O in flight, where
  // faults do the most harm.
  [[nodiscard]] Host* pick_victim();
  [[nodiscard]] std::set<NodeId> pick_nodes();

  World& world_;
  Network& network_;
  Cluster& cluster_;
  Random random_;
  bool stopped_ = false;
};

}  // namespace vow::sim
