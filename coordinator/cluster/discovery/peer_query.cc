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

rpc::ChannelOptions channel_to(const peers::SocketAddress& to, std::uint16_t port) {
  std::array<char, NI_MAXHOST> host{};
  (void)::getnameinfo(reinterpret_cast<const sockaddr*>(&to.storage), to.size, host.data(), host.size(),
                      nullptr, 0, NI_NUMERICHOST);
  return {.host = host.data(),
          .port = port,
          .limits = {.string_bytes_max = 1024, .container_elements_max = 1000},
          .frame_bytes_max = 64u << 10};
}

std::optional<DiscoveryAnswer> read(const rpc::CallOutcome& outcome) {
  if (outcome.answer == nullptr) return std::nullopt;
  wire::peer::DiscoveryAnswer said;
  wire::peer::Peer_discover_presult result;
  result.success = &said;
  if (!outcome.answer->read(result).empty() || !result.__isset.success) return std::nullopt;
  return from_wire(said);
}

}  // namespace

std::optional<DiscoveryAnswer> ask_peer(const std::string& address, std::uint64_t answer_ms_max) {
  const auto parsed = peers::parse_peer_address(address);
  if (!parsed) return std::nullopt;
  const auto found = peers::resolve(*parsed);
  if (!found) return std::nullopt;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(answer_ms_max);
  rpc::Reactor reactor("vow-discovery");
  std::optional<DiscoveryAnswer> answer;
  for (const peers::SocketAddress& each : *found) {
    const auto left =
        std::chrono::duration_cast<rpc::CallTimeout>(deadline - std::chrono::steady_clock::now());
    rpc::Channel(reactor, channel_to(each, parsed->port))
        .call_and_wait(rpc::CallFrame::encode("discover", wire::peer::Peer_discover_pargs()), left,
                       [&](const rpc::CallOutcome& outcome) { answer = read(outcome); });
    if (answer) return answer;
  }
  return std::nullopt;
}

}  // namespace vow::discovery
