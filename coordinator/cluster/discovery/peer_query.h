// Sends one discovery query. Used before the peer links exist.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/address.h"

namespace vow::discovery {

// Blocks for at most `timeout_ms`. Returns nullopt if there is no valid response or the
// peer is not ready for discovery. Successive attempts start at different addresses of the host.
[[nodiscard]] std::optional<DiscoveryResponse> query_peer(const std::string& address,
                                                          std::uint64_t timeout_ms, std::size_t attempt = 0);
}  // namespace vow::discovery
