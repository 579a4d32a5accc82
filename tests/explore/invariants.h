// The safety invariants, which are checked in every state.
#pragma once

#include <optional>
#include <stdexcept>

#include "tests/explore/world.h"

namespace vow::explore {

class InvariantViolation : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// Returns the preparations that the log commits, or nullopt if it holds no valid decision.
[[nodiscard]] std::optional<Set> decided(const World& world, std::uint8_t xid_term);

// Throws InvariantViolation unless all of these hold:
//    atomicity      a branch commits only if the decision lists its preparation, and rolls back only if not
//    consistency    the log never contradicts a reported outcome
//    exactness      a decision holds exactly the preparations that the initiator listed, all of them durable
//    completeness   a decision is finished only after all of its branches have committed
void check_invariants(const World& world, std::uint8_t xid_term);

}  // namespace vow::explore
