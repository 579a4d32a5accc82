#include "coordinator/common/base/endpoint.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace vow {
namespace {

std::string_view trimmed(std::string_view text) {
  const std::size_t from = text.find_first_not_of(" \t");
  if (from == std::string_view::npos) return {};
  return text.substr(from, text.find_last_not_of(" \t") - from + 1);
}

bool is_host(std::string_view host, bool in_brackets) {
  if (host.empty()) return false;
  const std::string_view allowed = in_brackets
                                       ? "0123456789abcdefABCDEF:.%"
                                       : "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_";
  return host.find_first_not_of(allowed) == std::string_view::npos;
}

std::optional<NodeAddress> parse_node_address(std::string_view text) {
  using enum NodeAddress::Protocol;
  const auto protocol = text.starts_with("http://")  ? http
                        : text.starts_with("vow://") ? client
                                                     : unspecified;
  if (protocol != unspecified) {
    text.remove_prefix(text.find("//") + 2);
    if (text.ends_with('/')) text.remove_suffix(1);
  }
  if (const auto without_port = parse_endpoint(fmt::format("{}:0", text)))
    return NodeAddress{protocol, without_port->host, std::nullopt};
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

std::optional<Endpoint> parse_endpoint(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  std::string_view host = text.substr(0, colon);
  const bool in_brackets = host.size() > 2 && host.front() == '[' && host.back() == ']';
  if (in_brackets) host = host.substr(1, host.size() - 2);
  const std::string_view digits = text.substr(colon + 1);
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  const bool is_port = !digits.empty() && error == std::errc() && end == digits.data() + digits.size();
  if (!is_host(host, in_brackets) || !is_port) return std::nullopt;
  return Endpoint{std::string(host), port};
}

std::optional<std::vector<Endpoint>> parse_endpoints(std::string_view text) {
  std::vector<Endpoint> endpoints;
  if (trimmed(text).empty()) return endpoints;
  while (true) {
    const std::size_t comma = text.find(',');
    const auto endpoint = parse_endpoint(trimmed(text.substr(0, comma)));
    if (!endpoint) return std::nullopt;
    endpoints.push_back(*endpoint);
    if (comma == std::string_view::npos) return endpoints;
    text.remove_prefix(comma + 1);
  }
}

std::string to_string(const std::vector<Endpoint>& endpoints) {
  std::string text;
  for (const Endpoint& endpoint : endpoints) text += (text.empty() ? "" : ",") + to_string(endpoint);
  return text;
}

Result<std::vector<NodeAddress>, AddressError> parse_node_addresses(std::string_view text) {
  std::vector<NodeAddress> addresses;
  for (std::size_t begin = 0; begin <= text.size();) {
    const std::size_t end = std::min(text.find(',', begin), text.size());
    const std::string_view element = trimmed(text.substr(begin, end - begin));
    const auto address = parse_node_address(element);
    if (!address) {
      return Failure{
          AddressError{fmt::format("'{}' is not a valid endpoint", element),
                       "use a comma-separated list of HOST, HOST:PORT, vow://HOST:PORT or http://HOST:PORT"}};
    }
    addresses.push_back(*address);
    begin = end + 1;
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

}  // namespace vow
