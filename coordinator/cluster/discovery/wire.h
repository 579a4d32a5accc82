// Converts the answers of discovery to and from the structs of thrift/peer.thrift.
#pragma once

#include <optional>

#include "coordinator/cluster/discovery/discovery.h"
#include "thrift/gen/peer/peer_types.h"

namespace vow::discovery {

[[nodiscard]] wire::peer::DiscoveryAnswer to_wire(const DiscoveryAnswer& answer);
// None if no vow would answer so, or if the answer is empty because the node is not ready to be found.
[[nodiscard]] std::optional<DiscoveryAnswer> from_wire(const wire::peer::DiscoveryAnswer& said);

}  // namespace vow::discovery
