// Sends one discovery query or join request. Used before the peer links exist.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/tls/context.h"
#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/address.h"

namespace vow::discovery {

using QueryResult = Result<DiscoveryResponse, std::string>;

// Blocks for at most twice `timeout_ms`. Successive attempts start at different addresses of the host.
[[nodiscard]] QueryResult query_peer(const std::string& address, std::uint64_t timeout_ms,
                                     std::shared_ptr<const tls::Context> tls = {}, std::size_t attempt = 0);

// Sends a request to join to the leader at `address`. Returns the reason why the node was not admitted, or an
// empty string.
[[nodiscard]] std::string request_join(const std::string& address, NodeId self,
                                       const std::string& own_address, std::uint64_t timeout_ms,
                                       std::shared_ptr<const tls::Context> tls = {}, std::size_t attempt = 0);

}  // namespace vow::discovery
