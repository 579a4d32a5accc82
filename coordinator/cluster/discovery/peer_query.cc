#include "coordinator/cluster/discovery/peer_query.h"

#include "common/rpc/channel.h"
#include "coordinator/cluster/discovery/wire.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::discovery {
namespace {

constexpr std::string_view invalid_response = "the node is not ready yet, or its response is invalid";

// `Results` is the envelope that points to the `Response`.
template <class Response, class Results>
Result<Response, std::string> call_peer(const std::string& address, std::string_view method,
                                        const auto& arguments, std::uint64_t timeout_ms,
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

  Response response;
  std::optional<std::string> error;
  const auto on_outcome = [&](const rpc::CallOutcome& outcome) {
    if (outcome.response == nullptr) {
      error = outcome.failure->message;
      return;
    }
    Results results;
    results.success = &response;
    const std::string decode_error = outcome.response->read(results);
    if (!decode_error.empty() || !results.__isset.success) error = invalid_response;
  };

  // Give the call twice the connect timeout, so that the connection attempt fails first. Its error names the
  // cause, such as a slow name lookup.
  channel.call_and_wait(rpc::CallFrame::encode(method, arguments), rpc::CallTimeout(2 * timeout_ms),
                        on_outcome);
  if (error) return Failure{*error};
  return response;
}

}  // namespace

QueryResult query_peer(const std::string& address, std::uint64_t timeout_ms,
                       std::shared_ptr<const tls::Context> tls, std::size_t attempt) {
  const auto message = call_peer<wire::peer::DiscoveryResponse, wire::peer::Peer_discover_presult>(
      address, "discover", wire::peer::Peer_discover_pargs(), timeout_ms, std::move(tls), attempt);
  if (!message) return Failure{message.error()};
  if (auto response = from_wire(*message)) return *std::move(response);
  return Failure{std::string(invalid_response)};
}

std::string request_join(const std::string& address, NodeId self, const std::string& own_address,
                         std::uint64_t timeout_ms, std::shared_ptr<const tls::Context> tls,
                         std::size_t attempt) {
  wire::peer::Peer_join_args arguments;
  arguments.request.node = static_cast<std::int64_t>(self.value());
  arguments.request.address = own_address;

  const auto response = call_peer<wire::peer::JoinResponse, wire::peer::Peer_join_presult>(
      address, "join", arguments, timeout_ms, std::move(tls), attempt);
  return response ? response->blocked_on : response.error();
}

}  // namespace vow::discovery
