// The state that other clusters have left in a database, as in a copy of production's database for staging.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "database-tools/participant_database.h"

namespace vow::cli {

using ClusterIds = std::set<std::uint32_t>;

struct ForeignState {
  ClusterIds clusters;                   // of all of the following, and of recent commits
  std::vector<PreparedBranch> branches;  // prepared transactions, and open rows of actions
  bool has_outbox = false;               // the outbox is another cluster's
  std::int64_t messages = 0;             // in that outbox
};

[[nodiscard]] ForeignState find_foreign_state(ParticipantDatabase& database, const ClusterIds& own);
// Returns a value that changes whenever an agent or a service of these clusters writes to the database.
[[nodiscard]] std::string read_activity(ParticipantDatabase& database, const ClusterIds& clusters);
// Rolls back the branches, and deletes the messages and the registrations. Binds the outbox to `home_cluster_id`.
void discard(ParticipantDatabase& database, const ForeignState& state, std::uint32_t home_cluster_id);

}  // namespace vow::cli
