// The injected bugs (common/base/bug_injection.h) that the exploration must detect: those in
// coordinator/state/txn and coordinator/state/registered, one in leader startup, and those of the model participants.
#pragma once

#include <span>

namespace vow::explore {

struct InjectedBug {
  const char* name;
  const char* description;
  bool is_registered = false;  // detected by the model of registered transactions
};

// Returns the bugs of both models.
[[nodiscard]] std::span<const InjectedBug> injected_bugs();

}  // namespace vow::explore
