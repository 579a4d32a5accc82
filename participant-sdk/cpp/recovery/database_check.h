// Asks a cluster whether this process is connected to the resource's database (docs/internals/participant-protocol.md).
//
// A copy of the database has an older position than the one that the cluster remembers. The original's position grows
// every second, so a process that read its own first, and then paused, would look like a copy too. A check therefore
// fetches the cluster's position, then reads the database, and then sends both.
#pragma once

#include <functional>
#include <stop_token>

#include "participant-sdk/cpp/session/coordinator_session.h"

#include "vow/record.h"

namespace vow::sdk {

// Reads the database. It receives the cluster's first response, and may add to the second request.
using ReadIdentity = std::function<record::store::identity(const wire::CheckDatabaseResponse& first,
                                                           wire::CheckDatabaseRequest& second)>;

// Returns the cause of the cluster's rejection, or an empty string if it accepts the database or does not know the
// check. Returns an error if no leader gives a verdict, and passes on the exceptions of `read`.
[[nodiscard]] rpc::CallResult<std::string> check_database(const Runtime& runtime, CoordinatorSession& session,
                                                          wire::CheckDatabaseRequest request,
                                                          const ReadIdentity& read,
                                                          const std::stop_token& stop);

}  // namespace vow::sdk
