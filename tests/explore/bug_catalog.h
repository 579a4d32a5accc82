// The injected bugs (coordinator/common/base/bug_injection.h) that the exploration must detect: those in
// coordinator/state/txn, one in leader startup, and those of the model participants.
#pragma once

#include <span>

namespace vow::explore {

struct InjectedBug {
  const char* name;
  const char* description;
};

// Returns the bugs, sorted by name.
[[nodiscard]] std::span<const InjectedBug> injected_bugs();

}  // namespace vow::explore
