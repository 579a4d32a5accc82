// Peer addresses in configuration syntax: "host", "host:port", "10.0.0.1:7401", "[::1]:7401".
#pragma once

#include <set>
#include <span>
#include <string>
#include <string_view>

#include "common/base/endpoint.h"

namespace vow::peers {

// Lowercases the host, so that to_string() of the result is canonical. Different names for one host remain
// different.
[[nodiscard]] Result<Endpoint, std::string> parse_peer_address(std::string_view text);

// The value of `cluster.initial`: distinct addresses in canonical form.
using PeerList = std::set<std::string>;
[[nodiscard]] Result<PeerList, std::string> parse_peer_list(std::span<const std::string> addresses);
// Formats the list as "a:7401, b:7401".
[[nodiscard]] std::string to_string(const PeerList& list);

}  // namespace vow::peers
