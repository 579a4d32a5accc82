// Interprets the addresses that nodes advertise.
#pragma once

#include <string>

#include "common/base/endpoint.h"

namespace vow::cli {

// Parses an address that was received from the node at `contacted_host`. A wildcard stands for that host. A
// remote node's loopback address is rejected, because it would lead to this machine, and possibly to another
// cluster.
[[nodiscard]] Result<Endpoint, std::string> parse_advertised(const std::string& advertised,
                                                             const std::string& contacted_host);

}  // namespace vow::cli
