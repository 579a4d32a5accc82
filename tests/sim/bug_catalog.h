// The injected bugs (coordinator/common/base/bug_injection.h). Some checker must detect each of them.
#pragma once

#include <cstdint>
#include <span>

#include "tests/sim/options.h"

namespace vow::sim {

struct Plant {
  // The scenario that detects the bug. Simulated runs do not reliably reach the `other_tests` bugs, which are
  // detected by tests/explore (leftover decisions, tombstones), tests/service (delivery) and
  // tests/state/saga.
  enum class Catcher : std::uint8_t { registers, transactions, others };

  const char* name;
  Catcher catcher;
  const char* words;

  [[nodiscard]] Kind world() const { return catcher == Catcher::registers ? Kind::registers : Kind::cell; }
};

// Returns all injected bugs.
[[nodiscard]] std::span<const Plant> plants();

}  // namespace vow::sim
