// Checks that a branch that stays prepared on an unserved resource has a finding, across leader changes.
//
// The promise covers the branches that were prepared while a leader had an instance of the resource, and had
// replicated its name. It ends with a later scan, whose list may be older than a branch, and with a restore. It assumes
// that no process closes the last session of a resource in an orderly way.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class AbandonmentChecker {
 public:
  explicit AbandonmentChecker(World& world) : world_(world) {}

  // Checks a leader after one of its iterations. `highest_term` is that of any node. Throws Violation.
  void check(const services::Leader& leader, Term highest_term, const Database& database);
  void restored() { promises_.clear(); }

 private:
  struct Promise {
    Time made_at = 0;
    Term term;
    std::uint64_t made_at_ms = 0;  // by the clock of that term's leader
    // The time for which the leader of `observed_term` has been running without an instance.
    Term observed_term{};
    std::uint64_t observed_at_ms = 0;
    std::uint64_t unserved_ms = 0;
  };

  void check_unserved(const services::Leader& leader, const Database& database, Promise& promise);

  World& world_;
  std::map<std::string, Promise> promises_;  // by resource
};

}  // namespace vow::sim::coordinator
