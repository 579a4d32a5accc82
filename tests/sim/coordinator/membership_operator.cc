#include "tests/sim/coordinator/membership_operator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr std::size_t address_count = 7;
constexpr std::size_t max_nodes_for_changes = 12;

std::string nth_address(std::size_t number) { return fmt::format("n{}", number); }

services::NodeCoordinator& coordinator_on(Host& host) {
  return dynamic_cast<CoordinatorProgram&>(host.program()).coordinator();
}

}  // namespace

MembershipOperator::MembershipOperator(World& world, Random random) : world_(world), random_(random) {
  for (std::size_t number = 1; number <= world_.options.nodes; ++number) {
    addresses_[NodeId(number)] = nth_address(number);
    wanted_.voters.push_back(nth_address(number));
    ever_wanted_.insert(nth_address(number));
  }
}

machine::Members MembershipOperator::initial_members() const {
  machine::Members members;
  for (std::size_t number = 1; number <= world_.options.nodes; ++number)
    members[NodeId(number)].peer = nth_address(number);
  return members;
}

void MembershipOperator::start(const Scenario::Context& context) {
  network_ = &context.network;
  cluster_ = &context.cluster;
  add_node("undeclared");
  unverified_.insert(add_node(nth_address(random_.between(1, address_count))));
  schedule_step();
  schedule_change();
}

void MembershipOperator::schedule_step() {
  world_.clock.after(jitter(random_, 200 * millisecond), [this] {
    check();
    start_nodes();
    if (Host* leader = cluster_->leader()) contact_leader(*leader);
    schedule_step();
  });
}

void MembershipOperator::schedule_change() {
  world_.clock.after(jitter(random_, 5 * second), [this] {
    if (settling_) return;
    for (const NodeId node : removed_) {
      if (random_.chance(0.3) && cluster_->survives_loss_of(node)) cluster_->retire(node);
    }
    if (cluster_->hosts().size() <= max_nodes_for_changes) {
      const std::uint64_t kind = random_.below(5);
      kind < 2 ? scale() : kind < 4 ? replace_partitioned() : wipe();
    }
    schedule_change();
  });
}

NodeId MembershipOperator::add_node(const std::string& address) {
  const NodeId node = cluster_->add_joiner().id();
  world_.trace.line("operator starts node {} at {}", node.value(), address);
  addresses_[node] = address;
  if (!wanted_.has_voter(address)) dispensable_.insert(node);
  return node;
}

// Starts an empty node at each wanted address that has no usable one.
void MembershipOperator::start_nodes() {
  for (const auto* list : {&wanted_.voters, &wanted_.standbys}) {
    for (const std::string& address : *list) {
      const auto is_usable = [&](const Host* host) {
        return address_of(host->id()) == address && !removed_.contains(host->id()) &&
               !unverified_.contains(host->id());
      };
      if (std::ranges::none_of(cluster_->hosts(), is_usable)) add_node(address);
    }
  }
}

void MembershipOperator::contact_leader(Host& leader) {
  is_declared_ = is_declared_ || coordinator_on(leader).machine().roster().declared == wanted_;
  std::vector<services::JoinRequest> requests;
  for (const Host* host : cluster_->running()) {
    if (!network_->is_partitioned(host->id(), leader.id()))
      requests.push_back({host->id(), address_of(host->id()), !unverified_.contains(host->id())});
  }
  leader.call([this, &leader, requests](node::Node&) {
    services::NodeCoordinator& coordinator = coordinator_on(leader);
    if (!coordinator.is_leader()) return;
    if (!is_declared_)
      return coordinator.admin().set_members(wanted_, [](const Result<void, services::Error>&) {});
    for (const services::JoinRequest& request : requests) (void)coordinator.on_join_request(request);
  });
}

// A lost member leaves no tolerance for the quorums of a smaller cluster, so its replacement must finish first.
void MembershipOperator::scale() {
  if (!is_declared_ || !cluster_->lost_members().empty()) return;
  wanted_ = {};
  for (std::size_t number = 1; number <= address_count; ++number) {
    const bool is_last_chance = number == address_count && wanted_.voters.empty();
    if (is_last_chance || random_.chance(0.5))
      wanted_.voters.push_back(nth_address(number));
    else if (random_.chance(0.2))
      wanted_.standbys.push_back(nth_address(number));
    if (wanted_.contains(nth_address(number))) ever_wanted_.insert(nth_address(number));
  }
  is_declared_ = false;
  world_.trace.line("operator declares {} voters and {} standbys", wanted_.voters.size(),
                    wanted_.standbys.size());
  for (const auto& [node, address] : addresses_) {
    if (!wanted_.has_voter(address)) dispensable_.insert(node);
  }
}

NodeId MembershipOperator::random_member() {
  const std::set<NodeId> members = cluster_->checker().configuration().members();
  return *std::next(members.begin(), static_cast<std::ptrdiff_t>(random_.below(members.size())));
}

// The partition may heal before, during or after the replacement.
void MembershipOperator::replace_partitioned() {
  const NodeId old = random_member();
  const std::uint64_t partition = network_->add_partition({.inside = {old}, .outside = {}});
  add_node(address_of(old));
  world_.clock.after(jitter(random_, 6 * second), [this, old, partition] {
    network_->heal(partition);
    const Host* const host = cluster_->host(old);
    if (host != nullptr && host->is_alive() && removed_.contains(old))
      world_.record_event(Rare::replaced_voter_returned);
  });
}

void MembershipOperator::wipe() {
  const NodeId node = random_member();
  if (pending_work() || wanted_.voters.size() < 3 || !cluster_->survives_loss_of(node)) return;
  world_.trace.line("operator wipes node {}", node.value());
  cluster_->retire(node);
}

std::size_t MembershipOperator::count_voters(const raft::Configuration& configuration,
                                             const std::string& address) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(configuration.voters, [&](NodeId node) { return address_of(node) == address; }));
}

std::optional<std::string> MembershipOperator::pending_work() const {
  if (!is_declared_) return "the members are not declared";
  if (!cluster_->lost_members().empty()) return "a wiped member is not replaced";
  const raft::Configuration& configuration = cluster_->checker().configuration();
  std::multiset<std::string> voters, standbys;
  for (const NodeId node : configuration.members())
    (configuration.is_voter(node) ? voters : standbys).insert(address_of(node));
  if (std::ranges::equal(voters, wanted_.voters) && std::ranges::equal(standbys, wanted_.standbys))
    return std::nullopt;
  return fmt::format("the members {} are not the declared ones", raft::describe(configuration));
}

void MembershipOperator::check() {
  for (Host* host : cluster_->running()) {
    const std::vector<NodeId>& removed = coordinator_on(*host).machine().roster().removed;
    removed_.insert(removed.begin(), removed.end());
  }
  const raft::Configuration& configuration = cluster_->checker().configuration();
  for (const NodeId node : configuration.members()) {
    const std::string details =
        fmt::format("node {} at {}, in {}", node.value(), address_of(node), raft::describe(configuration));
    if (removed_.contains(node)) throw Violation("a removed node stays removed", details);
    if (unverified_.contains(node) || !ever_wanted_.contains(address_of(node)))
      throw Violation("only verified nodes at declared addresses become members", details);
    if (count_voters(configuration, address_of(node)) > 1)
      throw Violation("an address has at most one vote", details);
  }
  for (const NodeId node : std::exchange(voters_, configuration.voters)) {
    if (voters_.contains(node)) continue;
    const bool is_replaced = count_voters(configuration, address_of(node)) > 0;
    world_.record_event(is_replaced ? Rare::declared_voter_replaced : Rare::declared_voter_removed);
    if (!is_replaced && !dispensable_.contains(node))
      throw Violation("a declared voter leaves only if it is replaced",
                      fmt::format("node {} has left", node.value()));
  }
}

}  // namespace vow::sim::coordinator
