#include "coordinator/server/peer_network.h"

#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "coordinator/cluster/discovery/bootstrap.h"

namespace vow::server {

PeerNetwork::PeerNetwork(Options options)
    : options_(std::move(options)),
      service_(std::make_shared<peers::PeerService>(options_.self, log_at(options_.log, LogLevel::warning),
                                                    options_.process_id)),
      server_(options_.server, service_) {}

void PeerNetwork::connect(const NodeIdentity& identity, const machine::MemberAddresses& own_addresses,
                          const services::Replica& replica, const raft::RecoveredState& recovered,
                          std::uint64_t seed) {
  replica_ = &replica;
  identity_ = identity;
  own_address_ = own_addresses.peer;

  const peers::PeerLinkOptions link_options{.tls = options_.server.tls};
  links_ = std::make_unique<peers::PeerLinks>(peers::PeerLinks::Options{
      .self = options_.self,
      .cluster_id = peers::frame_cluster_id(identity.cluster_id, identity.incarnation),
      .addresses = own_addresses,
      .process_id = options_.process_id,
      .seed = seed,
      .link = link_options,
      .log = log_at(options_.log, LogLevel::info),
      .alarm = log_at(options_.log, LogLevel::error)});

  // The addresses in the log may be newer than the applied ones, and may be needed to reach a majority.
  logged_members_ = replica.latest_members(recovered);
  if (!recovered.entries.empty()) logged_until_ = recovered.entries.back().index;
  apply_membership(recovered.configuration, logged_members_);
}

// Handles a restart at a new peer address. Normally the other members detect whether the original process is
// still running and this one has a copied disk. A sole voter must check the old address itself.
std::optional<std::string> PeerNetwork::await_old_address_vacated(const std::atomic<bool>& stop) const {
  const auto known = members_.find(options_.self);
  const bool has_moved =
      known != members_.end() && !known->second.peer.empty() && known->second.peer != own_address_;
  if (!has_moved) return std::nullopt;

  options_.log(
      LogLevel::warning,
      fmt::format(
          "this node's peer address changed from {} to {}. It rejoins once the old address has been "
          "unresponsive for several seconds and a majority of the voters, not counting this node, agrees. If "
          "too many voters are down, start them first, or restart this node at its old address",
          known->second.peer, own_address_));

  const bool is_alone = configuration_.voters == std::set<NodeId>{options_.self} && !configuration_.joint();
  while (is_alone && !links_->is_old_address_vacated()) {
    if (stop) return "stopped while checking that this node is not also running at its old address";
    if (std::string reason = duplicate_error(); !reason.empty()) return reason;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return std::nullopt;
}

std::string PeerNetwork::duplicate_error() const {
  const auto other = links_->replaced_by();
  if (!other) return {};
  return fmt::format(
      "VOW-1013: node {} is running twice, here at {} and at {}, because its data directory was copied. The "
      "other process remains the member. To add this node as a new member, restart it with an empty "
      "directory instead of {} (`vow explain VOW-1013`)",
      options_.self.value(), own_address_, *other, options_.data_directory);
}

void PeerNetwork::start_delivery(services::CoordinatorLoop& loop, services::NodeCoordinator& coordinator) {
  using Service = peers::PeerService;
  const auto deliver = [&loop](std::vector<node::PeerMessage> messages) {
    return loop.deliver(std::move(messages));
  };

  const auto join = [&loop, &coordinator](const Service::JoinRequest& request,
                                          const std::function<void(Service::JoinResult)>& done) {
    const bool is_posted = loop.post([&coordinator, request, done](services::Coordinator&) {
      const auto admitted = coordinator.on_join_request({request.node, request.address, request.is_verified});
      if (admitted) {
        done(Service::JoinResult());
      } else {
        done({admitted.error().message, !admitted.error().is_transient});
      }
    });
    if (!is_posted) done({"the leader is overloaded"});
  };

  service_->start_delivery(*links_, deliver, join);
}

void PeerNetwork::stop() {
  service_->stop_delivery();
  server_.stop();
}

void PeerNetwork::refresh(services::NodeCoordinator& coordinator) {
  const raft::Raft& raft = coordinator.node().raft();
  const machine::Machine& state = coordinator.machine();

  // Use the members from the log at startup until that log is applied, and those of the state afterwards.
  const bool was_replaying = is_replaying();
  // Take the minimum, because the log may have been truncated since startup.
  if (state.applied().index >= std::min(logged_until_, raft.log().last().index)) logged_until_ = Index();
  const machine::Members& members = is_replaying() ? logged_members_ : state.members();
  if (raft.configuration() != configuration_ || members != members_ || was_replaying != is_replaying())
    apply_membership(raft.configuration(), members);

  const NodeId leader = raft.leadership().leader;
  if (leader != leader_) {
    leader_ = leader;
    announce_cluster();
  }

  // Exchange the remaining state twice a second, and immediately when this node's role changes.
  const auto now = std::chrono::steady_clock::now();
  const bool has_same_role = coordinator.is_leader() == was_leader_;
  was_leader_ = coordinator.is_leader();
  if (has_same_role && now < next_report_at_) return;
  next_report_at_ = now + std::chrono::milliseconds(500);

  links_->set_removed(state.roster().removed);
  coordinator.set_peer_health(health());

  // Only the leader replicates the addresses that members advertise.
  if (!coordinator.is_leader()) return;
  for (const auto& [node, addresses] : links_->advertised_addresses()) {
    if (configuration_.is_member(node)) coordinator.on_peer_addresses(node, addresses);
  }
}

services::PeerHealth PeerNetwork::health() const {
  services::PeerHealth result{.is_removed = links_->is_removed()};
  for (const auto& [node, stats] : links_->stats()) {
    const bool is_failing = !stats.connected && !stats.last_error.empty();
    if (!is_failing || node == options_.self || !configuration_.is_member(node)) continue;

    result.errors[node] = stats.last_error;
    if (stats.is_displaced) result.displaced.insert(node);
  }
  return result;
}

void PeerNetwork::apply_membership(const raft::Configuration& configuration,
                                   const machine::Members& members) {
  configuration_ = configuration;
  members_ = members;
  options_.on_members(members);

  std::set<NodeId> voters = configuration.voters;
  voters.insert(configuration.voters_outgoing.begin(), configuration.voters_outgoing.end());
  links_->set_peers(peer_addresses(members), voters);
  announce_cluster();
}

std::map<NodeId, std::string> PeerNetwork::peer_addresses(const machine::Members& members) const {
  std::map<NodeId, std::string> addresses;
  for (const NodeId node : configuration_.members()) {
    const auto known = members.find(node);
    addresses[node] = known == members.end() ? std::string() : known->second.peer;
  }
  return addresses;
}

// Announces only applied addresses, because an empty node takes its own as proof of its admission.
void PeerNetwork::announce_cluster() {
  const discovery::FormedCluster cluster{{identity_.cluster_id, identity_.incarnation},
                                         peer_addresses(replica_->machine().members()),
                                         configuration_.version};
  const auto leader = cluster.members.find(leader_);
  service_->set_discovery_response(discovery::formed_response(
      options_.self, cluster, leader == cluster.members.end() ? "" : leader->second));
}

}  // namespace vow::server
