#include "coordinator/cluster/discovery/peer_query.h"

#include <array>
#include <chrono>

#include <netdb.h>

#include "coordinator/cluster/discovery/wire.h"
#include "coordinator/cluster/peers/resolver.h"
#include "coordinator/common/rpc/channel.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::discovery {
namespace {

rpc::ChannelOptions channel_options(const peers::SocketAddress& to, std::uint16_t port) {
  std::array<char, NI_MAXHOST> host{};
  (void)::getnameinfo(reinterpret_cast<const sockaddr*>(&to.storage), to.size, host.data(), host.size(),
                      nullptr, 0, NI_NUMERICHOST);
  return {.host = host.data(),
          .port = port,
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
  if (!found) return std::nullopt;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
  rpc::Reactor reactor("vow-discovery");
  std::optional<DiscoveryResponse> response;
  for (const peers::SocketAddress& target : *found) {
    const auto remaining =
        std::chrono::duration_cast<rpc::CallTimeout>(deadline - std::chrono::steady_clock::now());
    rpc::Channel(reactor, channel_options(target, parsed->port))
        .call_and_wait(rpc::CallFrame::encode("discover", wire::peer::Peer_discover_pargs()), remaining,
                       [&](const rpc::CallOutcome& outcome) { response = read(outcome); });
    if (response) return response;
  }
  return std::nullopt;
}

}  // namespace vow::discovery
