// Runs the discovery protocol (discovery.h) over the network, for a node whose disk has no cluster yet.
//
// The node's PeerService must already be listening, so that other nodes and the node itself can query it. The
// functions block the calling thread and poll `stop` many times per second.
//
// The caller must persist the cluster before announcing it with
// service.set_discovery_response(formed_response(self, cluster)), and must announce it again after each
// membership change.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/peers/service.h"
#include "coordinator/common/base/result.h"

namespace vow::discovery {

struct DiscoveryOptions {
  NodeId self;
  peers::PeerList initial;
  std::uint64_t process_id = 0;  // random, generated at each start
  std::uint64_t query_interval_ms = 200;
  std::uint64_t query_timeout_ms = 1'000;
  std::uint64_t progress_interval_ms = 5'000;
  std::shared_ptr<const tls::Context> tls{};  // null for plain connections
  std::function<void(const std::string&)> log;
};

// The cluster to initialize, or nullopt if `stop` was set. The error tells the operator why the node must not
// initialize one.
using DiscoveryResult = Result<std::optional<InitCluster>, std::string>;
[[nodiscard]] DiscoveryResult discover_cluster(const DiscoveryOptions& options, peers::PeerService& service,
                                               const std::atomic<bool>& stop);

// Waits until a member of an existing cluster sends this node a frame, then fetches the membership from that
// member. Ignores `initial`.
[[nodiscard]] DiscoveryResult wait_to_join(const DiscoveryOptions& options, peers::PeerService& service,
                                           const std::atomic<bool>& stop);

// Returns the discovery response of a node that belongs to a cluster.
[[nodiscard]] wire::peer::DiscoveryResponse formed_response(NodeId self, const FormedCluster& cluster);

}  // namespace vow::discovery
