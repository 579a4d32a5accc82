// The transport for calls from client processes. Like the network between nodes, it loses, delays, reorders
// and duplicates messages, and it obeys the same partitions.
#pragma once

#include <functional>

#include "common/base/random.h"
#include "tests/sim/network.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class Wire {
 public:
  struct Options {
    double loss = 0;
    double duplication = 0;
    double late = 0;  // probability of an extra delay of up to NetworkOptions::max_late
  };

  Wire(World& world, Network& network, const Options& options, Random random)
      : world_(world), network_(network), options_(options), random_(random) {}

  // Runs `deliver` at the receiver: possibly late, twice, or never.
  void send(NodeId from, NodeId to, const std::function<void()>& deliver);
  // Delivers the next message without delay, as if it had been sent earlier.
  void skip_next_delay() { skip_delay_ = true; }

 private:
  void send_copy(NodeId from, NodeId to, const std::function<void()>& deliver, bool immediately);

  World& world_;
  Network& network_;
  const Options options_;
  Random random_;
  bool skip_delay_ = false;
};

}  // namespace vow::sim::coordinator
