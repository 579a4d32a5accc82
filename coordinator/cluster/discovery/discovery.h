// Cluster bootstrap: the initial members discover each other and agree on the membership. PURE.
//
// All initial members are configured with the same addresses. Each polls every address, including its own,
// for the node id there and for that node's view. A node's view maps each address to the id that last
// responded there.
//
//              all respond, none has a cluster, all have the same list and the same view
//    polling ───────────────────────────────────────────────────────────────────▶ bootstrap a new cluster
//      │  a peer has a cluster that includes this node
//      ├────────────────────────────────────────────────────────────────────────▶ adopt that cluster
//      │  a peer has a cluster without this node
//      ├────────────────────────────────────────────────────────────────────────▶ request to join and retry
//      │  lists differ; one id at two addresses; two clusters
//      └────────────────────────────────────────────────────────────────────────▶ abort
//
// With a manual bootstrap, the first transition also needs an admin's approval on one node; the other nodes
// adopt the cluster from that one. A node that is not in its own list never takes the first transition.
//
// A node persists its cluster before announcing it. If it crashes earlier, it resumes polling with the same
// id. A node that loses its disk gets a new id.
//
// Safety: two disks never hold different clusters for one list at the same time. Views only advance
// (on_response()), and a node bootstraps a member set only after every member has reported exactly that set,
// so all of them existed at one instant. Of two bootstrapped sets, one is therefore strictly older, and at
// some address a disk of the older set was lost before the newer set existed. Suppose that a node that
// bootstrapped the older set still has its disk. It then belongs to the newer set too, but, having a cluster,
// it never reported the newer set: a contradiction. For a node that adopts a cluster, the same follows from
// the node that it adopted from. The argument assumes that an address reaches one node at a time.
//
// A new cluster has the highest cluster version that all initial members support, and a node that adopts a
// cluster takes its version. As with Raft::raise_version(), a member that is rolled back after its response
// stops at the first record that it cannot read.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "common/base/ids.h"
#include "coordinator/cluster/peers/address.h"

namespace vow::discovery {

struct ClusterIdentity {
  std::uint32_t cluster_id = 0;   // 32 bits, never 0
  std::uint32_t incarnation = 0;  // 24 bits, never 0
  bool operator==(const ClusterIdentity&) const = default;
};

// Derives a cluster's identity deterministically from its initial members.
[[nodiscard]] ClusterIdentity derive_identity(const std::set<NodeId>& initial_members);

// A cluster and its current members, with their peer addresses.
struct FormedCluster {
  ClusterIdentity identity;
  std::map<NodeId, std::string> members;
  std::uint32_t version = 1;  // the cluster version
  bool operator==(const FormedCluster&) const = default;
};

// A node's response to a discovery query. `initial` and `view` may be empty if `formed` is set.
struct DiscoveryResponse {
  NodeId node;
  std::uint64_t process_id = 0;  // random per start; distinguishes one node reached twice from a copied disk
  peers::PeerList initial;       // empty if the node never bootstraps
  std::map<std::string, NodeId> view;
  std::optional<FormedCluster> formed;
  std::string leader{};                 // the peer address of the leader of `formed`, if known
  std::uint32_t supported_version = 1;  // unless `formed` is set
  bool operator==(const DiscoveryResponse&) const = default;
};

struct KeepPolling {
  std::string blocked_on;  // e.g. "b:7401 and c:7401 to respond"
};
struct InitCluster {
  FormedCluster cluster;
  // Whether `cluster` still has its initial membership. If not, the node starts with an empty configuration,
  // like a newly added member, and learns the configuration from the leader.
  bool has_initial_members = true;
};
struct RequestJoin {
  std::uint32_t cluster_id = 0;
};
struct AbortDiscovery {
  std::string reason;
};
using DiscoveryStep = std::variant<KeepPolling, InitCluster, RequestJoin, AbortDiscovery>;

enum class BootstrapMode : std::uint8_t { automatic, manual, never };

class Discovery {
 public:
  // `self` is the persistent node id. If the node may bootstrap, a list of at most one address needs no
  // responses.
  Discovery(NodeId self, std::uint64_t process_id, peers::PeerList initial,
            BootstrapMode mode = BootstrapMode::automatic, std::uint32_t supported_version = 1);

  // Approves a manual bootstrap. Returns true if the step is now InitCluster. Otherwise the approval is
  // discarded, so that it cannot take effect after a later loss of data.
  [[nodiscard]] bool approve();
  // Records the response from `address`, which must be in the list. The caller must not query an address
  // again until it has recorded or abandoned the previous query.
  void on_response(const std::string& address, DiscoveryResponse response);
  // Records whether a standby may hold a cluster, in which case this node does not bootstrap another one.
  void on_standby(const std::string& address, bool may_have_cluster);
  [[nodiscard]] DiscoveryStep step() const;
  // Returns this node's response to discovery queries until it has persisted a cluster.
  [[nodiscard]] DiscoveryResponse response() const;

 private:
  [[nodiscard]] std::optional<DiscoveryStep> join_formed() const;
  [[nodiscard]] std::optional<std::string> find_conflict() const;
  [[nodiscard]] DiscoveryStep bootstrap() const;
  [[nodiscard]] std::map<std::string, NodeId> view() const;
  [[nodiscard]] FormedCluster new_cluster() const;

  NodeId self_;
  std::uint64_t process_;
  peers::PeerList initial_;
  BootstrapMode mode_;
  std::uint32_t supported_version_;
  std::map<std::string, DiscoveryResponse> responses_;
  std::set<std::string> occupied_standbys_;
};

}  // namespace vow::discovery
