// Resolves host names, and interprets the addresses that nodes advertise.
#pragma once

#include <string>
#include <vector>

#include "coordinator/common/base/endpoint.h"

namespace vow::cli {

// Returns the numeric addresses of a host, or none if it is unknown. A new channel tries only the first address of a
// name, but a node may listen on another one: `localhost` often has two.
[[nodiscard]] std::vector<std::string> addresses_of(const std::string& host);

// Parses an address that was received from the node at `contacted_host`. A wildcard stands for that host. A remote
// node's loopback address is rejected, because it would lead to this machine, and possibly to another cluster.
[[nodiscard]] Result<Endpoint, std::string> parse_advertised(const std::string& advertised,
                                                             const std::string& contacted_host);

}  // namespace vow::cli
