#include "coordinator/cluster/discovery/wire.h"

#include "common/base/limits.h"

namespace vow::discovery {
namespace {

std::int64_t to_wire(NodeId node) { return static_cast<std::int64_t>(node.value()); }
NodeId node_id_from_wire(std::int64_t wire) { return NodeId(static_cast<std::uint64_t>(wire)); }

bool is_address(const std::string& text) {
  const auto address = peers::parse_peer_address(text);
  return address.ok() && to_string(*address) == text;
}

std::optional<FormedCluster> from_wire(const wire::peer::Cluster& message) {
  FormedCluster cluster{.identity = {.cluster_id = static_cast<std::uint32_t>(message.cluster_id),
                                     .incarnation = static_cast<std::uint32_t>(message.incarnation)},
                        .members = {},
                        .version = static_cast<std::uint32_t>(message.version)};
  if (message.version < 1) return std::nullopt;
  if (cluster.identity.cluster_id == 0 || cluster.identity.incarnation == 0) return std::nullopt;

  for (const auto& [node, address] : message.members) {
    if (node == 0) return std::nullopt;
    cluster.members.emplace(node_id_from_wire(node), address);
  }
  return cluster;
}

}  // namespace

wire::peer::DiscoveryResponse to_wire(const DiscoveryResponse& response) {
  wire::peer::DiscoveryResponse message;
  message.node = to_wire(response.node);
  message.process_id = static_cast<std::int64_t>(response.process_id);
  message.initial = response.initial;
  message.leader = response.leader;
  message.supported_version = static_cast<std::int32_t>(response.supported_version);
  for (const auto& [address, node] : response.view) message.view.emplace(address, to_wire(node));

  if (response.formed) {
    wire::peer::Cluster cluster;
    cluster.cluster_id = static_cast<std::int32_t>(response.formed->identity.cluster_id);
    cluster.incarnation = static_cast<std::int32_t>(response.formed->identity.incarnation);
    cluster.version = static_cast<std::int32_t>(response.formed->version);
    for (const auto& [node, address] : response.formed->members) {
      cluster.members.emplace(to_wire(node), address);
    }
    message.__set_formed(cluster);
  }
  return message;
}

std::optional<DiscoveryResponse> from_wire(const wire::peer::DiscoveryResponse& message) {
  if (message.node == 0 || message.supported_version < 1) return std::nullopt;

  DiscoveryResponse response{.node = node_id_from_wire(message.node),
                             .process_id = static_cast<std::uint64_t>(message.process_id),
                             .initial = {},
                             .view = {},
                             .formed = {},
                             .supported_version = static_cast<std::uint32_t>(message.supported_version)};
  if (is_address(message.leader)) response.leader = message.leader;

  for (const std::string& address : message.initial) {
    if (!is_address(address)) return std::nullopt;
    response.initial.insert(address);
  }
  for (const auto& [address, node] : message.view) {
    if (!is_address(address) || node == 0) return std::nullopt;
    response.view.emplace(address, node_id_from_wire(node));
  }
  if (response.initial.size() > limits::max_members || response.view.size() > limits::max_members) {
    return std::nullopt;
  }

  if (message.__isset.formed) {
    response.formed = from_wire(message.formed);
    if (!response.formed) return std::nullopt;
  }
  return response;
}

}  // namespace vow::discovery
