#include "coordinator/cluster/peers/address.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/limits.h"
#include "common/base/strings.h"

namespace vow::peers {
namespace {

constexpr std::uint16_t default_peer_port = 7401;
constexpr std::size_t max_host_size = 253;

Failure<std::string> invalid_address(std::string_view text, std::string_view reason) {
  return Failure{
      fmt::format("invalid peer address '{}': {}; use host:port, such as node-b:7401", text, reason)};
}

}  // namespace

Result<Endpoint, std::string> parse_peer_address(std::string_view text) {
  auto address = parse_host_port(trim_blanks(text), default_peer_port);
  if (!address) return invalid_address(text, address.error());
  if (address->host.size() > max_host_size) return invalid_address(text, "host name is too long");
  if (address->port == 0) return invalid_address(text, "port must be a number from 1 to 65535");

  for (char& c : address->host) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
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
