// Peer addresses in configuration syntax: "host", "host:port", "10.0.0.1:7401", "[::1]:7401".
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "coordinator/common/base/result.h"

namespace vow::peers {

inline constexpr std::uint16_t default_peer_port = 7401;

struct PeerAddress {
  std::string host;  // lower case, without brackets
  std::uint16_t port = default_peer_port;
  bool operator==(const PeerAddress&) const = default;
};

// Returns the canonical form of the address. Different names for one host remain different.
[[nodiscard]] std::string to_string(const PeerAddress& address);
[[nodiscard]] Result<PeerAddress, std::string> parse_peer_address(std::string_view text);

// The value of `cluster.initial`: distinct addresses in canonical form.
using PeerList = std::set<std::string>;
[[nodiscard]] Result<PeerList, std::string> parse_peer_list(std::span<const std::string> addresses);
// Formats the list as "a:7401, b:7401".
[[nodiscard]] std::string to_string(const PeerList& list);

}  // namespace vow::peers
