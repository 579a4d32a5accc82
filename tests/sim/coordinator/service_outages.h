// Crashes all instances of a resource, sometimes together with the leader, and leaves them down for long enough to
// be reported as abandoned.
#pragma once

#include <utility>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/coordinator/participant.h"

namespace vow::sim::coordinator {

// Few runs have outages, because the other workloads make little progress during one.
[[nodiscard]] inline bool has_service_outages(const Options& options) {
  return options.seed % 7 == 5 && options.has_fault(Chaos::process_crash);
}

class ServiceOutages {
 public:
  ServiceOutages(World& world, Cluster& cluster, std::vector<Participant*> participants, Random random)
      : world_(world), cluster_(cluster), participants_(std::move(participants)), random_(random) {}

  void start() { schedule(); }
  void settle() { settling_ = true; }

 private:
  void schedule();
  void begin_outage();

  World& world_;
  Cluster& cluster_;
  const std::vector<Participant*> participants_;
  Random random_;
  bool settling_ = false;
};

}  // namespace vow::sim::coordinator
