#include "coordinator/cluster/discovery/peer_query.h"

#include <array>
#include <chrono>

#include <netdb.h>

#include "coordinator/cluster/discovery/wire.h"
#include "coordinator/common/base/strings.h"
#include "coordinator/common/rpc/channel.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::discovery {
namespace {

rpc::ChannelOptions channel_options(const peers::SocketAddress& to) {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  (void)::getnameinfo(reinterpret_cast<const sockaddr*>(&to.storage), to.size, host.data(), host.size(),
                      port.data(), port.size(), NI_NUMERICHOST | NI_NUMERICSERV);
  return {.host = host.data(),
          .port = static_cast<std::uint16_t>(parse_number(port.data()).value_or(0)),
          .limits = {.max_string_bytes = 1024, .max_container_elements = 1000},
          .max_frame_bytes = 64u << 10};
}

std::optional<DiscoveryResponse> read(const rpc::CallOutcome& outcome) {
  if (outcome.response == nullptr) return std::nullopt;
  wire::peer::DiscoveryResponse message;
  wire::peer::Peer_discover_presult result;
  result.success = &message;
  if (!outcome.response->read(result).empty() || !result.__isset.success) return std::nullopt;
  return from_wire(message);
}

}  // namespace

std::optional<DiscoveryResponse> query_peer(const std::string& address, std::uint64_t timeout_ms) {
  const auto parsed = peers::parse_peer_address(address);
  if (!parsed) return std::nullopt;
  const auto found = peers::resolve(*parsed);
  return found ? query_addresses(*found, timeout_ms) : std::nullopt;
}

std::optional<DiscoveryResponse> query_addresses(std::span<const peers::SocketAddress> addresses,
                                                 std::uint64_t timeout_ms) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
  rpc::Reactor reactor("vow-discovery");
  std::optional<DiscoveryResponse> response;
  for (; !response && !addresses.empty(); addresses = addresses.subspan(1)) {
    const auto remaining =
        std::chrono::duration_cast<rpc::CallTimeout>(deadline - std::chrono::steady_clock::now());
    rpc::Channel(reactor, channel_options(addresses.front()))
        .call_and_wait(rpc::CallFrame::encode("discover", wire::peer::Peer_discover_pargs()),
                       remaining / std::ssize(addresses),
                       [&](const rpc::CallOutcome& outcome) { response = read(outcome); });
  }
  return response;
}

}  // namespace vow::discovery
