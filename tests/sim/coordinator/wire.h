// What carries calls between processes and nodes, and among processes: as the network between the nodes does,
// it loses, delays, reorders and duplicates, and is cut along the same lines.
#pragma once

#include <functional>

#include "coordinator/common/base/random.h"
#include "tests/sim/network.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class Wire {
 public:
  struct Options {
    double loss = 0;
    double duplication = 0;
    double late = 0;  // by up to what the nodes' network delays
  };

  Wire(World& world, Network& network, const Options& options, Random random)
      : world_(world), network_(network), options_(options), random_(random) {}

  // `arrive` happens at the receiver: perhaps late, perhaps twice, perhaps never.
  void carry(NodeId from, NodeId to, const std::function<void()>& arrive);
  // The next call has been on its way for long, and arrives in this moment.
  void hurry() { hurries_ = true; }

 private:
  void carry_once(NodeId from, NodeId to, const std::function<void()>& arrive, bool at_once);

  World& world_;
  Network& network_;
  const Options options_;
  Random random_;
  bool hurries_ = false;
};

}  // namespace vow::sim::coordinator
