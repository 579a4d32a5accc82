#include "coordinator/service/membership/membership_service.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/limits.h"

namespace vow::services {

void MembershipService::tick() {
  const machine::DeclareMembers& declared = leader_.machine.roster().declared;
  if (declared.voters.empty()) return;

  // Keep the start of each silence, and forget the members that respond again or have left.
  const std::uint64_t now_ms = leader_.monotonic_ms();
  const std::vector<MemberState> members = observe();
  std::map<NodeId, std::uint64_t> silent_since_ms;
  for (const MemberState& member : members) {
    if (member.responds()) continue;
    const auto since = silent_since_ms_.try_emplace(member.node, now_ms).first;
    silent_since_ms[member.node] = since->second;
  }
  silent_since_ms_ = std::move(silent_since_ms);

  const bool has_converged = describe_differences(declared, members).empty();
  if (has_converged) {
    diverged_at_ms_.reset();
  } else if (!diverged_at_ms_) {
    diverged_at_ms_ = now_ms;
  }

  // Make one change at a time. A removal is replicated before the next change starts.
  if (!is_idle()) return;
  if (const auto departed = find_departed()) {
    submit(machine::RemoveMember{*departed}, [](const node::CommandResult&) {});
    return;
  }
  for (const MembershipChange& change : plan_changes(declared, members)) {
    if (start(change)) return;
  }
}

Result<void, std::string> MembershipService::declare(machine::DeclareMembers declared,
                                                     node::CommandCallback done) {
  if (declared.voters.empty()) return Failure{std::string("voters: at least one address is required")};

  // Sort the lists, so that the same addresses in another order are an equal declaration.
  std::set<std::string> distinct;
  for (std::vector<std::string>* addresses : {&declared.voters, &declared.standbys}) {
    std::ranges::sort(*addresses);
    for (const std::string& address : *addresses) {
      const bool is_new = distinct.insert(address).second;
      if (!is_new) return Failure{address + " is listed more than once"};
    }
  }

  // A replacement joins before its predecessor leaves.
  if (distinct.size() >= limits::max_members)
    return Failure{fmt::format("at most {} addresses can be declared", limits::max_members - 1)};

  if (declared != leader_.machine.roster().declared) {
    leader_.local.log_membership(fmt::format("membership: declaring the voters [{}] and the standbys [{}]",
                                             fmt::join(declared.voters, ", "),
                                             fmt::join(declared.standbys, ", ")));
  }
  submit(declared, std::move(done));
  return {};
}

// The address follows the configuration in the log, so every replicated address belongs to a current or
// former member. If the address is lost with the leadership, the next leader drops the undeclared learner,
// which then asks again.
Result<void, JoinError> MembershipService::admit(const JoinRequest& request, node::CommandCallback done) {
  if (leader_.node.raft().configuration().is_member(request.node))
    return Failure{JoinError{.message = "the node is already a member", .is_transient = true}};
  const auto change = plan_admission(leader_.machine.roster(), observe(), request);
  if (!change) return Failure{change.error()};

  const bool can_start = is_idle() && !find_departed();
  const bool has_started = can_start && start(*change);
  if (!has_started)
    return Failure{JoinError{.message = "another membership change is in progress", .is_transient = true}};

  submit(machine::UpdateMember{request.node, {.peer = request.address, .client = {}, .http = {}}},
         std::move(done));
  return {};
}

std::vector<std::string> MembershipService::differences() const {
  const machine::DeclareMembers& declared = leader_.machine.roster().declared;
  return declared.voters.empty() ? std::vector<std::string>() : describe_differences(declared, observe());
}

std::vector<MemberState> MembershipService::observe() const {
  const raft::Status status = leader_.node.raft().status();
  const auto health_of = [&](const raft::FollowerStatus& follower) {
    using enum MemberState::Health;
    if (follower.active) {
      const bool is_current =
          follower.match == status.last.index || follower.state == raft::Progress::State::replicate;
      return is_current && !follower.lost_data ? healthy : behind;
    }

    const auto since = silent_since_ms_.find(follower.node);
    const bool is_silent =
        since != silent_since_ms_.end() && leader_.monotonic_ms() >= since->second + replace_after_ms_;
    return is_silent ? silent : unreachable;
  };

  std::vector<MemberState> members;
  for (const NodeId node : status.configuration.members()) {
    const auto addresses = leader_.machine.members().find(node);
    // Only the leader itself is not among the followers.
    const auto follower = std::ranges::find(status.followers, node, &raft::FollowerStatus::node);
    members.push_back(
        {.node = node,
         .address = addresses == leader_.machine.members().end() ? "" : addresses->second.peer,
         .is_voter = status.configuration.is_voter(node),
         .health = follower == status.followers.end() ? MemberState::Health::healthy : health_of(*follower),
         .is_leader = node == leader_.node.self()});
  }
  return members;
}

bool MembershipService::is_idle() const {
  const raft::Status status = leader_.node.raft().status();
  return pending_commands_ == 0 && !status.configuration.joint() &&
         status.configuration_index <= leader_.node.applied().index;
}

std::optional<NodeId> MembershipService::find_departed() const {
  for (const auto& [node, addresses] : leader_.machine.members()) {
    if (!leader_.node.raft().configuration().is_member(node)) return node;
  }
  return std::nullopt;
}

bool MembershipService::start(const MembershipChange& change) {
  const raft::Configuration before = leader_.node.raft().configuration();
  leader_.node.change_membership(change.target, [](const node::CommandResult&) {});

  // Raft uses a configuration as soon as it is appended, so an unchanged one means a rejection.
  if (leader_.node.raft().configuration() == before) return false;
  leader_.local.log_membership("membership: " + change.description);
  return true;
}

void MembershipService::submit(const machine::Command& command, node::CommandCallback done) {
  ++pending_commands_;
  leader_.node.submit(
      Payload(machine::encode(command)),
      [this, alive = leader_.lifetime(), done = std::move(done)](const node::CommandResult& result) {
        if (!alive.expired()) --pending_commands_;
        done(result);
      });
}

}  // namespace vow::services
