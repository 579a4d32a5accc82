// The injected bugs (coordinator/common/base/bug_injection.h) that the exploration must detect: those in
// coordinator/state/txn, one in leader startup, and those of the model participants.
#pragma once

#include <span>

namespace vow::explore {

struct Plant {
  const char* name;
  const char* words;
};

// Returns the bugs, sorted by name.
[[nodiscard]] std::span<const Plant> plants();

}  // namespace vow::explore
