// Converts the result of a proposal into the response to an admin action.
#pragma once

#include "coordinator/node/node.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Returns the error for a rejected proposal. `node` is the member that the proposal concerns, if any.
[[nodiscard]] Error to_error(raft::RejectReason reason, NodeId node);

// Adapts `done` to receive the result of a proposal. `node` is the member that the proposal concerns, if any.
[[nodiscard]] node::CommandCallback to_command_callback(Callback<void> done, NodeId node);
// The same, but reports `if_ignored` if the command was applied without effect.
[[nodiscard]] node::CommandCallback to_command_callback(Callback<void> done, Failure<Error> if_ignored);

}  // namespace vow::services
