// The injected bugs (common/base/bug_injection.h). Some checker must detect each of them.
#pragma once

#include <cstdint>
#include <span>

#include "tests/sim/options.h"

namespace vow::sim {

struct InjectedBug {
  // The scenario that detects the bug. Simulated runs do not reliably reach the `other_tests` bugs, which are
  // detected by tests/explore (leftover records, tombstones, second conclusions), tests/service (delivery) and
  // tests/state/saga. `holds`, `identities` and `lost_backups` are the seeds of the coordinator scenario that have that option.
  enum class Detector : std::uint8_t {
    registers,
    transactions,
    holds,
    identities,
    lost_backups,
    other_tests
  };

  const char* name;
  Detector detector;
  const char* description;

  [[nodiscard]] ScenarioKind scenario() const {
    return detector == Detector::registers ? ScenarioKind::registers : ScenarioKind::coordinator;
  }
};

// Returns all injected bugs.
[[nodiscard]] std::span<const InjectedBug> injected_bugs();

}  // namespace vow::sim
