// Runs the discovery protocol (discovery.h) over the network, for a node whose disk has no cluster yet.
//
// The node's PeerService must already be listening, so that other nodes and the node itself can query it.
//
// The caller must persist the cluster before announcing it with
// service.set_discovery_response(formed_response(self, cluster)), and must announce it again after each
// membership change.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "common/base/log_line.h"
#include "common/base/result.h"
#include "coordinator/cluster/discovery/discovery.h"
#include "coordinator/cluster/discovery/peer_query.h"
#include "coordinator/cluster/peers/service.h"

namespace vow::discovery {

struct DiscoveryOptions {
  NodeId self;
  std::string address;  // this node's peer address, in canonical form
  peers::PeerList initial;
  peers::PeerList standbys{};    // one that holds a cluster prevents a bootstrap
  bool is_manual = false;        // a bootstrap needs request_init()
  std::uint64_t process_id = 0;  // random, generated at each start
  std::uint32_t supported_version = 1;
  std::uint64_t query_interval_ms = 200;
  std::uint64_t query_timeout_ms = 1'000;
  std::uint64_t progress_interval_ms = 5'000;
  std::shared_ptr<const tls::Context> tls{};  // null for plain connections
  LogSink log;
};

// The cluster to initialize, or nullopt if `stop` was set. The error tells the operator why the node must not
// initialize one.
using DiscoveryResult = Result<std::optional<InitCluster>, std::string>;

// Polls each address on its own thread. Queries to one address are therefore sequential, as Discovery
// requires, and an unreachable host delays no other query. Thread-safe.
class ClusterDiscovery {
 public:
  ClusterDiscovery(DiscoveryOptions options, peers::PeerService& service);
  ~ClusterDiscovery();
  ClusterDiscovery(const ClusterDiscovery&) = delete;
  ClusterDiscovery& operator=(const ClusterDiscovery&) = delete;

  // Blocks until discovery ends, and polls `stop` many times per second.
  [[nodiscard]] DiscoveryResult wait(const std::atomic<bool>& stop);
  // Describes the event that the node is waiting for, or returns nullopt if it has found its cluster.
  [[nodiscard]] std::optional<std::string> blocked_on() const;
  // Approves a manual bootstrap. Returns the reason if the node cannot bootstrap or adopt a cluster now.
  [[nodiscard]] std::optional<std::string> request_init();

 private:
  void poll_peer(const std::string& address);
  void poll_standby(const std::string& address);
  // Requires the lock. After the decision to initialize, the node keeps advertising the view on which it was
  // based.
  [[nodiscard]] bool is_finished() const {
    return closing_ || std::holds_alternative<InitCluster>(discovery_.step());
  }
  // Requires the lock.
  void record_query(const std::string& address, QueryResult response);
  // Requires the lock.
  [[nodiscard]] std::optional<std::string> describe_wait() const;

  const DiscoveryOptions options_;
  peers::PeerService& service_;
  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  Discovery discovery_;
  std::map<std::string, std::string> errors_;  // of the addresses whose last query failed
  std::set<std::string> led_;                  // the addresses whose last response named a leader
  std::string join_error_;                     // from the last request to join
  bool closing_ = false;
  std::vector<std::thread> pollers_;
};

// Returns the discovery response of a node that belongs to a cluster.
[[nodiscard]] wire::peer::DiscoveryResponse formed_response(NodeId self, const FormedCluster& cluster,
                                                            const std::string& leader = {});

}  // namespace vow::discovery
