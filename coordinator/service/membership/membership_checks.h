// The readiness checks that concern the cluster's membership.
#pragma once

#include "coordinator/service/context/node_context.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Passes if a leader is known. Otherwise, names the members that this node cannot reach, with the causes.
[[nodiscard]] Check check_leader(const NodeContext& local);
// Passes if this node is a voter or a declared standby.
[[nodiscard]] Check check_member(const NodeContext& local);

}  // namespace vow::services
