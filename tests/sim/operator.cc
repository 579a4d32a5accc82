#include "tests/sim/operator.h"

#include <algorithm>
#include <vector>

namespace vow::sim {
namespace {

constexpr std::size_t max_voters = 7;
constexpr std::size_t max_hosts = 9;

NodeId pick_random(const std::set<NodeId>& nodes, Random& random) {
  return *std::next(nodes.begin(), static_cast<std::ptrdiff_t>(random.below(nodes.size())));
}

void demote(raft::Membership& members, NodeId node) {
  members.voters.erase(node);
  members.learners.insert(node);
}

void promote(raft::Membership& members, NodeId node) {
  members.learners.erase(node);
  members.voters.insert(node);
}

}  // namespace

void Operator::start() {
  if (world_.options.has_fault(Chaos::membership)) schedule_change();
  if (world_.options.has_fault(Chaos::transfer)) schedule_transfer();
  if (!world_.options.declares_members) schedule_repair();
}

void Operator::schedule_change() {
  world_.clock.after(jitter(random_, 3 * second), [this] {
    if (settling_) return;
    change_members();
    schedule_change();
  });
}

void Operator::schedule_transfer() {
  world_.clock.after(jitter(random_, 6 * second), [this] {
    if (settling_) return;
    transfer_leadership();
    schedule_transfer();
  });
}

void Operator::schedule_repair() {
  world_.clock.after(settling_ ? 500 * millisecond : jitter(random_, 3 * second), [this] {
    replace_lost();
    if (!settling_) retire_removed_nodes();
    schedule_repair();
  });
}

Host* Operator::contact() {
  if (!random_.chance(0.1)) return cluster_.leader();
  const std::vector<Host*> running = cluster_.running();
  return running.empty() ? nullptr : running[random_.below(running.size())];
}

std::optional<NodeId> Operator::new_node() {
  if (cluster_.hosts().size() >= max_hosts) return std::nullopt;
  return cluster_.add_joiner().id();
}

raft::Membership Operator::draw_membership(const raft::Configuration& current) {
  raft::Membership wanted{current.voters, current.learners};
  const std::uint64_t steps = random_.chance(0.3) ? 3 : 1;
  for (std::uint64_t i = 0; i < steps; ++i) {
    const std::uint64_t kind = random_.below(10);
    if (kind <= 2 && wanted.learners.size() < 3) {
      if (const auto node = new_node()) wanted.learners.insert(*node);
    } else if (kind <= 6 && !wanted.learners.empty()) {
      promote(wanted, pick_random(wanted.learners, random_));
    } else if (kind == 7 && wanted.voters.size() > 1) {
      wanted.voters.erase(pick_random(wanted.voters, random_));
    } else if (kind == 8 && wanted.voters.size() > 1) {
      demote(wanted, pick_random(wanted.voters, random_));
    } else if (kind == 9 && !wanted.learners.empty()) {
      wanted.learners.erase(pick_random(wanted.learners, random_));
    }
  }
  return wanted;
}

// Replaces many voters with learners in a single change.
raft::Membership Operator::draw_exchange(const raft::Configuration& current) {
  raft::Membership wanted{current.voters, {}};
  for (std::size_t i = 0; i < current.learners.size() && !wanted.voters.empty(); ++i)
    wanted.voters.erase(pick_random(wanted.voters, random_));
  wanted.voters.insert(current.learners.begin(), current.learners.end());
  return wanted;
}

void Operator::change_members() {
  Host* host = contact();
  if (host == nullptr) return;
  const raft::Configuration& current = host->node()->raft().configuration();
  const bool exchanges = current.learners.size() > 1 && random_.chance(0.5);
  const raft::Membership wanted = exchanges ? draw_exchange(current) : draw_membership(current);
  if (wanted.voters.size() > max_voters) return;
  if (!cluster_.survives(raft::Configuration{wanted.voters, {}, wanted.learners})) return;
  if (exchanges) {
    std::set<NodeId> leaving = current.voters;
    for (const NodeId node : wanted.voters) leaving.erase(node);
    on_removal_(leaving);
  }
  request_membership(*host, wanted);
}

void Operator::request_membership(Host& host, const raft::Membership& wanted) {
  const raft::Configuration target{wanted.voters, {}, wanted.learners};
  world_.trace.line("operator requests from node {}: {}", host.id().value(), raft::describe(target));
  host.call([this, wanted](node::Node& node) {
    const raft::Configuration before = node.raft().configuration();
    node.change_membership(wanted, [this, wanted, before](const node::CommandResult& result) {
      if (result.outcome == node::Outcome::rejected) world_.record_event(Rare::membership_change_rejected);
      if (result.outcome != node::Outcome::applied) return;
      for (const NodeId voter : wanted.voters) {
        if (before.learners.contains(voter)) world_.record_event(Rare::learner_promoted);
      }
    });
  });
}

// Removes lost nodes immediately, adds replacements as learners, and promotes them once they have caught up.
void Operator::replace_lost() {
  const std::set<NodeId> lost = cluster_.lost_members();
  for (const NodeId node : lost_) {
    if (lost.contains(node)) continue;
    world_.record_event(Rare::lost_node_removed);
    cluster_.retire(node);
  }
  lost_ = lost;
  Host* leader = cluster_.leader();
  if (leader == nullptr) return;
  const raft::Configuration& current = leader->node()->raft().configuration();
  raft::Membership wanted{current.voters, current.learners};
  for (const NodeId node : lost) {
    wanted.voters.erase(node);
    wanted.learners.erase(node);
  }
  if (wanted.voters.empty()) return;
  if (!settling_ && !lost.empty() && wanted.learners.empty()) {
    if (const auto node = new_node()) wanted.learners.insert(*node);
  } else if (!settling_ && !wanted.learners.empty() && wanted.voters.size() < world_.options.nodes) {
    promote(wanted, *wanted.learners.begin());
  }
  if (wanted == raft::Membership{current.voters, current.learners}) return;
  if (cluster_.survives(raft::Configuration{wanted.voters, {}, wanted.learners}))
    request_membership(*leader, wanted);
}

// Removed nodes keep running for a while, to check that they do not disrupt the cluster.
void Operator::retire_removed_nodes() {
  for (const Host* host : cluster_.hosts()) {
    const bool old = world_.clock.now() > host->created_at() + 10 * second;
    if (!old || cluster_.checker().configuration().is_member(host->id()) || !random_.chance(0.3)) continue;
    const Host* leader = cluster_.leader();
    if (leader != nullptr && leader->node()->raft().configuration().is_member(host->id())) continue;
    if (!cluster_.survives_loss_of(host->id())) continue;
    world_.trace.line("operator retires node {}", host->id().value());
    cluster_.retire(host->id());
  }
}

void Operator::transfer_leadership() {
  Host* leader = cluster_.leader();
  if (leader == nullptr) return;
  const std::set<NodeId> voters = leader->node()->raft().configuration().voters;
  if (voters.empty()) return;
  const NodeId to = pick_random(voters, random_);
  const Term term = leader->node()->raft().term();
  leader->call([this, to, term](node::Node& node) {
    world_.trace.line("operator requests leadership transfer to node {}", to.value());
    if (!node.transfer_leadership(to)) return;
    world_.clock.after(2 * second, [this, to, term] {
      const Host* chosen = cluster_.host(to);
      const bool done = chosen != nullptr && chosen->is_leader() && chosen->node()->raft().term() > term;
      world_.record_event(done ? Rare::transfer_done : Rare::transfer_abandoned);
    });
  });
}

}  // namespace vow::sim
