#include "coordinator/cluster/discovery/discovery.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/checksum.h"

namespace vow::discovery {
namespace {

// Formats a list as "a", "a and b" or "a, b and c".
std::string join_names(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return text;
}

std::set<NodeId> member_ids(const FormedCluster& cluster) {
  std::set<NodeId> ids;
  for (const auto& [node, address] : cluster.members) ids.insert(node);
  return ids;
}

}  // namespace

ClusterIdentity derive_identity(const std::set<NodeId>& initial_members) {
  ByteWriter out;
  out.bytes("vow cluster");
  for (const NodeId node : initial_members) out.u64(node.value());
  const std::uint64_t hash = checksum(out.view());

  // The low 32 bits and the high 24 bits of the hash, neither of which may be 0.
  const auto cluster_id = static_cast<std::uint32_t>(hash);
  const auto incarnation = static_cast<std::uint32_t>(hash >> 40);
  return {cluster_id == 0 ? 1 : cluster_id, incarnation == 0 ? 1 : incarnation};
}

Discovery::Discovery(NodeId self, std::uint64_t process_id, peers::PeerList initial, BootstrapMode mode,
                     std::uint32_t supported_version)
    : self_(self),
      process_(process_id),
      initial_(std::move(initial)),
      mode_(mode),
      supported_version_(supported_version) {
  VOW_CHECK(!self.is_zero(), "discovery requires a node id");
}

void Discovery::on_response(const std::string& address, DiscoveryResponse response) {
  VOW_CHECK(initial_.contains(address), "{} is not in cluster.initial", address);
  responses_[address] = std::move(response);
}

DiscoveryResponse Discovery::response() const {
  return {.node = self_,
          .process_id = process_,
          .initial = mode_ == BootstrapMode::never ? peers::PeerList() : initial_,
          .view = view(),
          .formed = {},
          .supported_version = supported_version_};
}

bool Discovery::approve() {
  const BootstrapMode before = mode_;
  if (mode_ == BootstrapMode::manual) mode_ = BootstrapMode::automatic;
  if (std::holds_alternative<InitCluster>(step())) return true;

  mode_ = before;
  return false;
}

void Discovery::on_standby(const std::string& address, bool may_have_cluster) {
  occupied_standbys_.erase(address);
  if (may_have_cluster) occupied_standbys_.insert(address);
}

DiscoveryStep Discovery::bootstrap() const {
  if (!occupied_standbys_.empty()) {
    return KeepPolling{
        fmt::format("the standby {} to be empty; if it holds a cluster, restore from it "
                    "(docs/operate/runbooks/lose-the-majority.md)",
                    *occupied_standbys_.begin())};
  }
  if (mode_ == BootstrapMode::manual) {
    return KeepPolling{
        "`vow cluster init`, because cluster.bootstrap is manual. Run it only for a new installation; if "
        "these nodes have lost a cluster, use `vow backup restore`, with --empty if there is no backup "
        "(docs/operate/runbooks/restore.md)"};
  }
  return InitCluster{.cluster = new_cluster()};
}

DiscoveryStep Discovery::step() const {
  if (const auto joined = join_formed()) return *joined;
  if (mode_ == BootstrapMode::never) {
    return KeepPolling{
        fmt::format("a cluster at {}, because cluster.initial does not list this node's peer.advertise",
                    peers::to_string(initial_))};
  }
  if (initial_.size() <= 1) return bootstrap();
  if (const auto reason = find_conflict()) return AbortDiscovery{*reason};

  // A bootstrap is safe only once every member has reported exactly this node's view.
  const std::map<std::string, NodeId> own_view = view();
  std::vector<std::string> unresponsive;
  std::vector<std::string> behind;
  bool is_listed = false;
  for (const std::string& address : initial_) {
    const auto found = responses_.find(address);
    if (found == responses_.end()) {
      unresponsive.push_back(address);
    } else if (found->second.node == self_) {
      is_listed = true;
    } else if (found->second.view != own_view) {
      behind.push_back(address);
    }
  }

  if (!unresponsive.empty()) return KeepPolling{join_names(unresponsive) + " to respond"};
  if (!is_listed) {
    return AbortDiscovery{
        fmt::format("no address in cluster.initial ({}) reaches this node; add the peer address that the "
                    "other members use for it",
                    peers::to_string(initial_))};
  }
  if (!behind.empty()) return KeepPolling{join_names(behind) + " to reach all other members"};
  return bootstrap();
}

// Returns nullopt if no peer has a cluster.
std::optional<DiscoveryStep> Discovery::join_formed() const {
  const std::string* first_address = nullptr;
  const FormedCluster* first_cluster = nullptr;
  const FormedCluster* own_cluster = nullptr;
  for (const auto& [address, response] : responses_) {
    if (!response.formed) continue;
    const FormedCluster& cluster = *response.formed;
    if (first_cluster == nullptr) {
      first_address = &address;
      first_cluster = &cluster;
    }

    if (cluster.identity != first_cluster->identity) {
      return AbortDiscovery{fmt::format(
          "{} belongs to cluster {} (incarnation {}) and {} to cluster {} (incarnation {}); remove the "
          "members of the wrong cluster from cluster.initial, or move their data directories away and keep "
          "them",
          *first_address, first_cluster->identity.cluster_id, first_cluster->identity.incarnation, address,
          cluster.identity.cluster_id, cluster.identity.incarnation)};
    }

    // Adopt the cluster only once it has replicated this node's address. Until then, a new leader may drop
    // the admission.
    const auto member = cluster.members.find(self_);
    if (member != cluster.members.end() && !member->second.empty()) own_cluster = &cluster;
  }

  if (own_cluster != nullptr) {
    const bool has_initial_members = derive_identity(member_ids(*own_cluster)) == own_cluster->identity;
    return InitCluster{*own_cluster, has_initial_members};
  }
  if (first_cluster != nullptr) return RequestJoin{first_cluster->identity.cluster_id};
  return std::nullopt;
}

std::optional<std::string> Discovery::find_conflict() const {
  std::map<NodeId, const std::string*> addresses;
  for (const auto& [address, response] : responses_) {
    if (response.initial.empty()) {
      return fmt::format(
          "{} cannot bootstrap a cluster, because its peer.advertise is not in its cluster.initial; "
          "set cluster.initial = {} and a matching peer.advertise on that node, or remove it from the list "
          "on this node",
          address, peers::to_string(initial_));
    }

    // The lists differ while a cluster is being scaled, and one of its members may be yet to respond.
    if (response.initial != initial_ && responses_.size() == initial_.size()) {
      return fmt::format(
          "initial member lists differ: cluster.initial is {} on this node and {} on {}; use the same list "
          "on all nodes (`vow explain VOW-1001`)",
          peers::to_string(initial_), peers::to_string(response.initial), address);
    }

    // One node id at two addresses is either one process that is listed twice, or a copied disk.
    const auto [other, is_new] = addresses.try_emplace(response.node, &address);
    if (!is_new && responses_.at(*other->second).process_id == response.process_id) {
      return fmt::format("{} and {} are the same node ({}); list each initial member once in cluster.initial",
                         *other->second, address, response.node.value());
    }
    if (!is_new || (response.node == self_ && response.process_id != process_)) {
      return fmt::format(
          "{} and {} have the same node id ({}) because a data directory was copied; give the copy an "
          "empty data directory",
          is_new ? "this node" : *other->second, address, response.node.value());
    }
  }
  return std::nullopt;
}

std::map<std::string, NodeId> Discovery::view() const {
  std::map<std::string, NodeId> result;
  for (const auto& [address, response] : responses_) result.emplace(address, response.node);
  return result;
}

FormedCluster Discovery::new_cluster() const {
  FormedCluster cluster;
  if (initial_.size() <= 1) {
    cluster.members.emplace(self_, initial_.empty() ? std::string() : *initial_.begin());
  } else {
    for (const auto& [address, response] : responses_) cluster.members.emplace(response.node, address);
  }
  cluster.identity = derive_identity(member_ids(cluster));

  cluster.version = supported_version_;
  for (const auto& [address, response] : responses_)
    cluster.version = std::min(cluster.version, response.supported_version);
  return cluster;
}

}  // namespace vow::discovery
