// The simulated network. It loses, delays, reorders and duplicates messages, and supports arbitrary
// partitions. A message in flight outlives its sender, and is dropped if its receiver is detached when it
// arrives.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "common/base/random.h"
#include "coordinator/node/transport.h"
#include "tests/sim/world.h"

namespace vow::sim {

// A partition between two sets of nodes.
struct Partition {
  std::set<NodeId> inside;
  std::set<NodeId> outside;  // empty means all other nodes
  bool outward = true;       // drops messages from inside to outside
  bool inward = true;        // drops messages from outside to inside
};

class Network {
 public:
  using Receive = std::function<void(const node::PeerMessage&)>;
  // Called for every message sent.
  using Observe = std::function<void(const node::PeerMessage&)>;

  Network(World& world, Random random) : world_(world), random_(random) {}

  void attach(NodeId node, Receive receive) { receivers_[node] = std::move(receive); }
  void detach(NodeId node) { receivers_.erase(node); }
  void observe(Observe observe) { observe_ = std::move(observe); }

  void send(const node::PeerMessage& message);

  // Adds a partition and returns its id for heal().
  std::uint64_t add_partition(Partition add_partition);
  void heal(std::uint64_t id) { partitions_.erase(id); }
  // Ends all faults: every later message is delivered once, without extra delay.
  void heal_all();
  [[nodiscard]] bool is_healed() const { return healed_; }
  [[nodiscard]] bool is_partitioned(NodeId from, NodeId to) const;

 private:
  void transmit(const node::PeerMessage& message);
  void deliver(const node::PeerMessage& message, Time sent_at, std::uint64_t sequence);

  World& world_;
  Random random_;
  std::map<NodeId, Receive> receivers_;
  Observe observe_;
  std::map<std::uint64_t, Partition> partitions_;
  std::uint64_t next_partition_ = 1;
  bool healed_ = false;
  std::uint64_t next_sequence_ = 1;
  std::map<std::pair<NodeId, NodeId>, std::uint64_t> newest_arrived_;
};

// Returns a trace line for the message, including a checksum of its payload.
[[nodiscard]] std::string describe(const node::PeerMessage& message);

}  // namespace vow::sim
