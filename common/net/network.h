// IP networks in CIDR notation, for allow lists.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace vow::net {

// An IPv4 network is stored in its IPv6-mapped form, so it also matches the clients of a dual-stack socket.
struct Network {
  std::array<std::uint8_t, 16> address{};
  unsigned prefix_bits = 0;
};

// Parses a comma-separated list such as "10.0.0.0/8, ::1". An empty string yields the loopback networks.
[[nodiscard]] Result<std::vector<Network>, std::string> parse_networks(std::string_view text);
// Returns true if an address with a port, as in Peer::address, is in one of the networks.
[[nodiscard]] bool is_in_networks(std::string_view peer_address, const std::vector<Network>& networks);

}  // namespace vow::net
