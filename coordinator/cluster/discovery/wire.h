// Converts discovery responses to and from the structs of thrift/peer.thrift.
#pragma once

#include <optional>

#include "coordinator/cluster/discovery/discovery.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::discovery {

[[nodiscard]] wire::peer::DiscoveryResponse to_wire(const DiscoveryResponse& response);
// Returns nullopt if the response is invalid, or empty because the peer is not ready for discovery.
[[nodiscard]] std::optional<DiscoveryResponse> from_wire(const wire::peer::DiscoveryResponse& message);

}  // namespace vow::discovery
