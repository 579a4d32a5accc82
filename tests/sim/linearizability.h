// Linearizability checker for the history of one register.
//
// Uses the search of Wing and Gong with Lowe's memoization: among the operations invoked before the earliest
// outstanding response, pick one that is consistent with the register's value and continue. Each pair of
// linearized set and value is tried once. An operation with an unknown result may take effect at any time
// after its invocation, or never. Unknown writes whose value was never observed are removed first, because
// they fit any order.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/sim/history.h"

namespace vow::sim {

enum class Verdict : std::uint8_t {
  linearizable,
  violation,
  inconclusive,  // the step limit was reached
};

// Checks the operations on one key, which must be in invocation order.
[[nodiscard]] Verdict check_linearizable(const std::vector<HistoryEntry>& operations,
                                         std::uint64_t max_steps = 20'000'000);

}  // namespace vow::sim
