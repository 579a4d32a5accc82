// Sends one discovery query. Used before the peer links exist.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/address.h"
#include "coordinator/common/tls/context.h"

namespace vow::discovery {

using QueryResult = Result<DiscoveryResponse, std::string>;

// Blocks for at most `timeout_ms`. Successive attempts start at different addresses of the host.
[[nodiscard]] QueryResult query_peer(const std::string& address, std::uint64_t timeout_ms,
                                     std::shared_ptr<const tls::Context> tls = {}, std::size_t attempt = 0);

}  // namespace vow::discovery
