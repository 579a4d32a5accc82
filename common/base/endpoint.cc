#include "common/base/endpoint.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"

namespace vow {
namespace {

constexpr std::string_view ipv6_characters = "0123456789abcdefABCDEF:.%";
constexpr std::string_view host_name_characters =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_";

NodeAddress::Protocol protocol_of_scheme(std::string_view text) {
  if (text.starts_with("http://") || text.starts_with("https://")) return NodeAddress::Protocol::http;
  if (text.starts_with("vow://")) return NodeAddress::Protocol::client;
  return NodeAddress::Protocol::unspecified;
}

std::optional<NodeAddress> parse_node_address(std::string_view text) {
  using enum NodeAddress::Protocol;
  const NodeAddress::Protocol protocol = protocol_of_scheme(text);
  if (protocol != unspecified) {
    text.remove_prefix(text.find("//") + 2);
    if (text.ends_with('/')) text.remove_suffix(1);
  }

  // The text has no port if it is valid with one appended.
  if (const auto without_port = parse_endpoint(fmt::format("{}:0", text))) {
    return NodeAddress{protocol, without_port->host, std::nullopt};
  }

  // Without a scheme, a default port implies its protocol.
  const auto endpoint = parse_endpoint(text);
  if (!endpoint) return std::nullopt;
  NodeAddress address{protocol, endpoint->host, endpoint->port};
  if (protocol == unspecified && endpoint->port == default_client_port) address.protocol = client;
  if (protocol == unspecified && endpoint->port == default_http_port) address.protocol = http;
  return address;
}

}  // namespace

std::string to_string(const Endpoint& endpoint) {
  if (!endpoint.is_set()) return {};
  const bool is_v6 = endpoint.host.find(':') != std::string::npos;
  return is_v6 ? fmt::format("[{}]:{}", endpoint.host, endpoint.port)
               : fmt::format("{}:{}", endpoint.host, endpoint.port);
}

Result<Endpoint, std::string> parse_host_port(std::string_view text,
                                              std::optional<std::uint16_t> default_port) {
  const bool in_brackets = text.starts_with('[');
  if (in_brackets) text.remove_prefix(1);
  const std::string_view host = text.substr(0, text.find(in_brackets ? ']' : ':'));
  if (in_brackets && host.size() == text.size()) return Failure{std::string("missing ']'")};
  if (host.empty()) return Failure{std::string("missing host")};

  const std::size_t invalid = host.find_first_not_of(in_brackets ? ipv6_characters : host_name_characters);
  if (invalid != std::string_view::npos) {
    return Failure{fmt::format("'{}' is not allowed in a host name", host[invalid])};
  }

  text.remove_prefix(host.size() + (in_brackets ? 1 : 0));
  if (text.empty() && default_port) return Endpoint{std::string(host), *default_port};
  if (!in_brackets && std::count(text.begin(), text.end(), ':') > 1) {
    return Failure{std::string("an IPv6 address must be in brackets")};
  }

  const auto port = parse_number(text.starts_with(':') ? text.substr(1) : std::string_view());
  if (!port || *port > UINT16_MAX) return Failure{std::string("port must be a number from 1 to 65535")};
  return Endpoint{std::string(host), static_cast<std::uint16_t>(*port)};
}

std::optional<Endpoint> parse_endpoint(std::string_view text) {
  const auto endpoint = parse_host_port(text, std::nullopt);
  return endpoint ? std::optional(*endpoint) : std::nullopt;
}

std::optional<std::vector<Endpoint>> parse_endpoints(std::string_view text) {
  std::vector<Endpoint> endpoints;
  if (trim_blanks(text).empty()) return endpoints;
  for (const std::string_view element : split_at(text, ',')) {
    const auto endpoint = parse_endpoint(trim_blanks(element));
    if (!endpoint) return std::nullopt;
    endpoints.push_back(*endpoint);
  }
  return endpoints;
}

std::string to_string(const std::vector<Endpoint>& endpoints) {
  std::string text;
  for (const Endpoint& endpoint : endpoints) text += (text.empty() ? "" : ",") + to_string(endpoint);
  return text;
}

Result<std::vector<NodeAddress>, AddressError> parse_node_addresses(std::string_view text) {
  std::vector<NodeAddress> addresses;
  for (const std::string_view part : split_at(text, ',')) {
    const std::string_view element = trim_blanks(part);
    const auto address = parse_node_address(element);
    if (!address) {
      return Failure{
          AddressError{fmt::format("'{}' is not a valid endpoint", element),
                       "use a comma-separated list of HOST, HOST:PORT, vow://HOST:PORT or http://HOST:PORT"}};
    }
    addresses.push_back(*address);
  }
  return addresses;
}

Result<std::vector<std::string>, AddressError> parse_client_addresses(std::string_view text) {
  const auto addresses = parse_node_addresses(text);
  if (!addresses) return Failure{addresses.error()};

  std::vector<std::string> usable;
  std::vector<std::string> suggested;
  for (const NodeAddress& address : *addresses) {
    if (address.protocol != NodeAddress::Protocol::http) usable.push_back(to_string(address.client()));
    suggested.push_back("vow://" + to_string(Endpoint{address.host, default_client_port}));
  }
  if (!usable.empty()) return usable;

  return Failure{AddressError{
      fmt::format("'{}' names only the HTTP API, but the SDK connects to the client port", text),
      fmt::format("set VOW_ENDPOINTS={}, or use the CLIENT addresses that `vow cluster members` lists",
                  fmt::join(suggested, ","))}};
}

Result<std::vector<ClusterEndpoints>, AddressError> split_clusters(std::string_view text) {
  if (text.find_first_of("=;") == text.npos) return std::vector{ClusterEndpoints{{}, std::string(text)}};

  std::vector<ClusterEndpoints> clusters;
  for (const std::string_view group : split_at(text, ';')) {
    const std::size_t equals = group.find('=');
    const std::string name(trim_blanks(group.substr(0, equals)));
    const auto is_name_char = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
    if (equals == group.npos || name.empty() || !std::ranges::all_of(name, is_name_char)) {
      return Failure{
          AddressError{fmt::format("'{}' does not begin with the name of a cluster", trim_blanks(group)),
                       "list several clusters as NAME=HOST,HOST;NAME=HOST,HOST"}};
    }
    if (std::ranges::count(clusters, name, &ClusterEndpoints::name) > 0) {
      return Failure{AddressError{fmt::format("the cluster '{}' is listed twice", name),
                                  "give each cluster its own name"}};
    }

    clusters.push_back({name, std::string(trim_blanks(group.substr(equals + 1)))});
  }
  return clusters;
}

}  // namespace vow
