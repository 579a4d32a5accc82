// Sends one discovery query. Used before the peer links exist.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/resolver.h"

namespace vow::discovery {

// Blocks for name resolution plus at most `timeout_ms`. Returns nullopt if there is no valid response or the
// peer is not ready for discovery.
[[nodiscard]] std::optional<DiscoveryResponse> query_peer(const std::string& address,
                                                          std::uint64_t timeout_ms);
// Tries the addresses of one peer in order. Each gets an equal share of the remaining time, so that an
// address that drops packets does not starve the others.
[[nodiscard]] std::optional<DiscoveryResponse> query_addresses(
    std::span<const peers::SocketAddress> addresses, std::uint64_t timeout_ms);

}  // namespace vow::discovery
