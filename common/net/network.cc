#include "common/net/network.h"

#include <algorithm>
#include <optional>

#include <arpa/inet.h>

#include "common/base/strings.h"

namespace vow::net {
namespace {

std::optional<Network> parse_network(std::string_view text) {
  const std::size_t slash = text.find('/');
  const std::string host(text.substr(0, slash));
  const bool is_v4 = host.find(':') == std::string::npos;
  const std::uint64_t max_bits = is_v4 ? 32 : 128;
  const auto bits =
      slash == std::string_view::npos ? std::optional(max_bits) : parse_number(text.substr(slash + 1));
  if (!bits || *bits > max_bits) return std::nullopt;

  // An IPv4 network is stored in its IPv4-mapped IPv6 form.
  Network network;
  const std::string mapped = is_v4 ? "::ffff:" + host : host;
  if (::inet_pton(AF_INET6, mapped.c_str(), network.address.data()) != 1) return std::nullopt;
  network.prefix_bits = static_cast<unsigned>(128 - max_bits + *bits);
  return network;
}

bool has_prefix(const Network& host, const Network& network) {
  for (unsigned bit = 0; bit < network.prefix_bits; ++bit) {
    const int difference = host.address[bit / 8] ^ network.address[bit / 8];
    const int mask = 0x80 >> (bit % 8);
    if ((difference & mask) != 0) return false;
  }
  return true;
}

}  // namespace

Result<std::vector<Network>, std::string> parse_networks(std::string_view text) {
  std::vector<Network> networks;
  for (const std::string_view part : split_at(text.empty() ? "127.0.0.0/8,::1" : text, ',')) {
    const auto network = parse_network(trim_blanks(part));
    if (!network) return Failure{vow::quoted(part) + " is not an IP address with an optional prefix length"};
    networks.push_back(*network);
  }
  return networks;
}

bool is_in_networks(std::string_view peer_address, const std::vector<Network>& networks) {
  // Strip the port, and the brackets and zone of an IPv6 address.
  std::string_view text = peer_address.substr(0, peer_address.rfind(':'));
  if (text.starts_with('[')) text = text.substr(1, text.find_first_of("%]") - 1);

  const auto host = parse_network(text);
  return host &&
         std::ranges::any_of(networks, [&](const Network& network) { return has_prefix(*host, network); });
}

}  // namespace vow::net
