#include "coordinator/cluster/peers/address.h"

#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "coordinator/common/base/limits.h"

namespace vow::peers {
namespace {

Failure<std::string> invalid_address(std::string_view text, std::string_view reason) {
  return Failure{
      fmt::format("invalid peer address '{}': {}; use host:port, such as node-b:7401", text, reason)};
}

bool is_host_char(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_' || c == ':';
}

}  // namespace

std::string to_string(const PeerAddress& address) {
  const bool is_v6 = address.host.find(':') != std::string::npos;
  return is_v6 ? fmt::format("[{}]:{}", address.host, address.port)
               : fmt::format("{}:{}", address.host, address.port);
}

Result<PeerAddress, std::string> parse_peer_address(std::string_view text) {
  constexpr std::size_t max_host_size = 253;
  constexpr std::string_view blank = " \t";
  std::string_view rest = text;
  rest.remove_prefix(std::min(rest.find_first_not_of(blank), rest.size()));
  rest = rest.substr(0, rest.find_last_not_of(blank) + 1);

  PeerAddress address;
  const bool bracketed = rest.starts_with('[');
  const std::size_t host_end = bracketed ? rest.find(']') : rest.find(':');
  if (bracketed && host_end == std::string_view::npos) return invalid_address(text, "missing ']'");
  for (const char c : rest.substr(bracketed ? 1 : 0, host_end - (bracketed ? 1 : 0)))
    address.host.push_back(c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
  if (address.host.empty()) return invalid_address(text, "missing host");
  if (address.host.size() > max_host_size) return invalid_address(text, "host name is too long");
  for (const char c : address.host) {
    if (!is_host_char(c)) return invalid_address(text, fmt::format("'{}' is not allowed in a host name", c));
  }

  rest = host_end == std::string_view::npos ? "" : rest.substr(host_end + (bracketed ? 1 : 0));
  if (rest.empty()) return address;
  const char* const end = rest.data() + rest.size();
  if (const auto [parsed_end, error] = std::from_chars(rest.data() + 1, end, address.port);
      rest.front() != ':' || error != std::errc() || parsed_end != end || address.port == 0) {
    return invalid_address(text, bracketed || rest.find(':', 1) == std::string_view::npos
                                     ? "port must be a number from 1 to 65535"
                                     : "an IPv6 address must be in brackets");
  }
  return address;
}

Result<PeerList, std::string> parse_peer_list(std::span<const std::string> addresses) {
  PeerList list;
  for (const std::string& text : addresses) {
    const auto address = parse_peer_address(text);
    if (!address) return Failure{address.error()};
    list.insert(to_string(*address));
  }
  if (list.size() > limits::max_members) {
    return Failure{fmt::format("too many initial members ({}): a cluster has at most {}", list.size(),
                               limits::max_members)};
  }
  return list;
}

std::string to_string(const PeerList& list) { return fmt::format("{}", fmt::join(list, ", ")); }

}  // namespace vow::peers
