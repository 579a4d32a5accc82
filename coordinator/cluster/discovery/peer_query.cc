#include "coordinator/cluster/discovery/peer_query.h"

#include "coordinator/cluster/discovery/wire.h"
#include "coordinator/common/rpc/channel.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::discovery {
namespace {

QueryResult read(const rpc::CallOutcome& outcome) {
  if (outcome.response == nullptr) return Failure{outcome.failure->message};
  wire::peer::DiscoveryResponse message;
  wire::peer::Peer_discover_presult result;
  result.success = &message;
  if (outcome.response->read(result).empty() && result.__isset.success)
    if (auto response = from_wire(message)) return *std::move(response);
  return Failure{std::string("the node is not ready yet, or its response is invalid")};
}

}  // namespace

QueryResult query_peer(const std::string& address, std::uint64_t timeout_ms,
                       std::shared_ptr<const tls::Context> tls, std::size_t attempt) {
  const auto parsed = peers::parse_peer_address(address);
  if (!parsed) return Failure{parsed.error()};
  net::EventLoop loop("vow-discovery");
  rpc::Channel channel(loop, {.host = parsed->host,
                              .port = parsed->port,
                              .limits = {.max_string_bytes = 1024, .max_container_elements = 1000},
                              .max_frame_bytes = 64u << 10,
                              .connect_timeout_ms = timeout_ms,
                              .first_address = attempt,
                              .tls = std::move(tls),
                              .requires_node = true});
  QueryResult response = Failure{std::string()};
  channel.call_and_wait(rpc::CallFrame::encode("discover", wire::peer::Peer_discover_pargs()),
                        rpc::CallTimeout(timeout_ms),
                        [&](const rpc::CallOutcome& outcome) { response = read(outcome); });
  return response;
}

}  // namespace vow::discovery
