// Waits for the database sessions that may still commit a branch of the lost cluster.
//
// A commit outlives its client, for example while it waits for a synchronous standby. Its branch then looks
// prepared, although no rollback can stop it. New work runs concurrently, so the check needs no idle server
// and no clock: it lists the transactions that could be such a commit, and waits until those have ended.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "database-tools/participant_database.h"

namespace vow::cli {

// Returns a description of each session that has not finished its transaction within `timeout`, with the
// statement that ends the session. Throws the database's exception if the sessions cannot be listed.
[[nodiscard]] std::vector<std::string> wait_for_old_sessions(ParticipantDatabase& database,
                                                             std::chrono::milliseconds timeout);

}  // namespace vow::cli
