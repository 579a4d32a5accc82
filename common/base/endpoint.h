// A host and a port: `127.0.0.1:7400`, `node-a:7401`, `[::1]:7480`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace vow {

struct Endpoint {
  std::string host;  // without brackets
  std::uint16_t port = 0;

  [[nodiscard]] bool is_set() const { return !host.empty(); }
  // Returns true for a wildcard address, which can be listened on but not connected to.
  [[nodiscard]] bool is_wildcard() const { return host == "0.0.0.0" || host == "::"; }
  bool operator==(const Endpoint&) const = default;
};

// Returns an empty string if the endpoint is not set.
[[nodiscard]] std::string to_string(const Endpoint& endpoint);
// Parses `host:port`, or `host` alone if there is a default port. The error says which part is invalid.
[[nodiscard]] Result<Endpoint, std::string> parse_host_port(std::string_view text,
                                                            std::optional<std::uint16_t> default_port);
[[nodiscard]] std::optional<Endpoint> parse_endpoint(std::string_view text);
// Parses a comma-separated list, ignoring surrounding whitespace. An empty string is an empty list.
[[nodiscard]] std::optional<std::vector<Endpoint>> parse_endpoints(std::string_view text);
[[nodiscard]] std::string to_string(const std::vector<Endpoint>& endpoints);

inline constexpr std::uint16_t default_client_port = 7400;
inline constexpr std::uint16_t default_http_port = 7480;

// One element of VOW_ENDPOINTS or --endpoints: `host`, `host:port`, `http://host[:port]` or
// `vow://host[:port]`.
struct NodeAddress {
  enum class Protocol : std::uint8_t { unspecified, client, http };

  // Taken from the scheme or, without one, implied by a default port.
  Protocol protocol = Protocol::unspecified;
  std::string host;
  std::optional<std::uint16_t> port;

  [[nodiscard]] Endpoint client() const { return {host, port.value_or(default_client_port)}; }
  [[nodiscard]] Endpoint http() const { return {host, port.value_or(default_http_port)}; }
  bool operator==(const NodeAddress&) const = default;
};

struct AddressError {
  std::string message;
  std::string remedy;
};

// Parses a comma-separated list of at least one address.
[[nodiscard]] Result<std::vector<NodeAddress>, AddressError> parse_node_addresses(std::string_view text);
// Returns the client ports in such a list as `host:port`. Skips HTTP addresses, and fails if none remain.
[[nodiscard]] Result<std::vector<std::string>, AddressError> parse_client_addresses(std::string_view text);

struct ClusterEndpoints {
  std::string name;  // empty if the text names no clusters
  std::string addresses;
  bool operator==(const ClusterEndpoints&) const = default;
};
// Splits `a=a0,a1;b=b0,b1` into clusters with distinct names. A plain list is one cluster. The lists are not
// parsed.
[[nodiscard]] Result<std::vector<ClusterEndpoints>, AddressError> split_clusters(std::string_view text);

}  // namespace vow
