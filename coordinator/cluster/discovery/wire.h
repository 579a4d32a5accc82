// Converts discovery responses to and from the structs of thrift/peer.thrift.
#pragma once

#include <optional>

#include "coordinator/cluster/discovery/discovery.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::discovery {

[[nodiscard]] wire::peer::DiscoveryAnswer to_wire(const DiscoveryAnswer& answer);
// Returns nullopt if the response is invalid, or empty because the peer is not ready for discovery.
[[nodiscard]] std::optional<DiscoveryAnswer> from_wire(const wire::peer::DiscoveryAnswer& said);

}  // namespace vow::discovery
