// Formats registered transactions for display, from the replicated state alone.
#pragma once

#include <algorithm>
#include <cstdint>

#include "coordinator/service/types/requests.h"
#include "coordinator/state/registered/transaction.h"

namespace vow::services {

// Returns true if the leader, and not an operator, has finished the branch, which its database did not know.
[[nodiscard]] inline bool is_unconfirmed(const registered::Force& force) {
  return force.operator_name.empty();
}

[[nodiscard]] inline bool has_only_at_branches(const registered::Transaction& entry) {
  return std::ranges::all_of(entry.branches, [](const registered::Branch& branch) {
    return branch.protocol == registered::Protocol::at;
  });
}

[[nodiscard]] std::string_view state_name(registered::State state);

// Formats an unfinished transaction or, with `end_ms`, one that has finished at that time.
[[nodiscard]] TransactionInfo to_info(const registered::Transaction& entry, std::uint64_t end_ms = 0);
// Formats a finished transaction whose name and resources are gone.
[[nodiscard]] TransactionInfo to_info(const registered::Finished& entry);

}  // namespace vow::services
