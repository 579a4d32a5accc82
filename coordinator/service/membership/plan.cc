#include "coordinator/service/membership/plan.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/limits.h"

namespace vow::services {
namespace {

using Health = MemberState::Health;
using MemberStates = std::span<const MemberState>;

std::string member_label(const MemberState& member) {
  return fmt::format("node {} at {}", member.node.value(), member.address);
}

raft::Membership membership_without(MemberStates members, NodeId omitted) {
  raft::Membership membership;
  for (const MemberState& member : members) {
    if (member.node == omitted) continue;
    if (member.is_voter) {
      membership.voters.insert(member.node);
    } else {
      membership.learners.insert(member.node);
    }
  }
  return membership;
}

// Returns a member that shares the address of `member` and satisfies `predicate`, or null.
const MemberState* find_rival(MemberStates members, const MemberState& member, auto predicate) {
  const auto found = std::ranges::find_if(members, [&](const MemberState& other) {
    return other.node != member.node && other.address == member.address && predicate(other);
  });
  return found == members.end() ? nullptr : &*found;
}

const MemberState* find_voting_rival(MemberStates members, const MemberState& member) {
  return find_rival(members, member, [](const MemberState& other) { return other.is_voter; });
}

// Requires a healthy majority of the remaining voters, and also of the declared ones. A list of mistyped
// addresses therefore removes no voter.
bool can_spare_voter(const machine::DeclareMembers& declared, MemberStates members, NodeId leaving) {
  std::size_t remaining = 0;
  std::size_t healthy = 0;
  std::size_t healthy_declared = 0;
  for (const MemberState& member : members) {
    if (!member.is_voter || member.node == leaving) continue;
    ++remaining;
    if (member.health != Health::healthy) continue;
    ++healthy;
    if (declared.has_voter(member.address)) ++healthy_declared;
  }

  return 2 * healthy > remaining && 2 * healthy_declared > declared.voters.size();
}

std::optional<MembershipChange> plan_learner(const machine::DeclareMembers& declared, MemberStates members,
                                             const MemberState& learner) {
  raft::Membership target = membership_without(members, learner.node);
  if (!declared.contains(learner.address))
    return MembershipChange{target, fmt::format("removing {}, which is not declared", member_label(learner))};

  // Remove the learner if another member has taken its address.
  const MemberState* const successor = find_rival(members, learner, [&](const MemberState& other) {
    // Two nodes can both respond over connections that were opened at different times.
    const bool wins_tie = learner.responds() && other.node < learner.node;
    return other.responds() && (other.is_voter || learner.health == Health::silent || wins_tie);
  });
  if (successor != nullptr) {
    return MembershipChange{target, fmt::format("removing {}, because node {} responds at that address",
                                                member_label(learner), successor->node.value())};
  }

  // Promote the learner once it has caught up. A voter at the same address must have gone silent first.
  if (learner.health != Health::healthy || !declared.has_voter(learner.address)) return std::nullopt;
  const MemberState* const voter = find_voting_rival(members, learner);
  if (voter != nullptr && voter->health != Health::silent) return std::nullopt;

  target.voters.insert(learner.node);
  if (voter == nullptr || VOW_INJECTED_BUG(replacement_keeps_old_voter))
    return MembershipChange{target, fmt::format("promoting {} to voter", member_label(learner))};

  // Swap both in one change, so that the silent voter does not raise the size of the quorum.
  target.voters.erase(voter->node);
  return MembershipChange{target, fmt::format("replacing the silent {} with node {}", member_label(*voter),
                                              learner.node.value())};
}

std::optional<MembershipChange> plan_voter(const machine::DeclareMembers& declared, MemberStates members,
                                           const MemberState& voter) {
  // A voter is displaced if it is dead, and another voter has moved to its address.
  const auto is_live_voter = [](const MemberState& other) { return other.is_voter && other.responds(); };
  const bool is_displaced =
      voter.health == Health::silent && find_rival(members, voter, is_live_voter) != nullptr;
  if (declared.has_voter(voter.address) && !is_displaced) return std::nullopt;
  if (!can_spare_voter(declared, members, voter.node)) return std::nullopt;

  raft::Membership target = membership_without(members, voter.node);
  if (is_displaced) {
    return MembershipChange{target, fmt::format("removing {}, because another voter responds at that address",
                                                member_label(voter))};
  }
  if (!declared.has_standby(voter.address))
    return MembershipChange{target, fmt::format("removing {}, which is not declared", member_label(voter))};

  target.learners.insert(voter.node);
  return MembershipChange{target, fmt::format("demoting {} to standby", member_label(voter))};
}

// Returns the reason why the member does not have its declared role, or an empty string.
std::string_view describe_member(const machine::DeclareMembers& declared, MemberStates members,
                                 const MemberState& member) {
  if (member.is_voter) {
    if (declared.has_voter(member.address)) return "";
    return "is not a declared voter, and votes until a majority of the declared voters is healthy";
  }

  if (!declared.contains(member.address)) return "is not declared, and is about to be removed";
  const MemberState* const rival = find_rival(members, member, [](const MemberState&) { return true; });
  if (rival != nullptr) {
    return "shares its address with another member until one of them has been silent for "
           "cluster.replace_after";
  }
  return declared.has_voter(member.address) ? "is a learner until it has caught up" : "";
}

}  // namespace

Result<MembershipChange, JoinError> plan_admission(const machine::Roster& roster, MemberStates members,
                                                   const JoinRequest& request) {
  if (roster.is_removed(request.node) && !VOW_INJECTED_BUG(removed_node_readmitted)) {
    return Failure{
        JoinError{"the node was removed from the cluster; it can join with an empty data directory"}};
  }
  if (!roster.declared.contains(request.address)) {
    return Failure{JoinError{
        fmt::format("{} is not a declared member; an admin can list it with `vow cluster members set`",
                    request.address)}};
  }
  if (!request.is_verified) {
    return Failure{JoinError{fmt::format(
        "without TLS, an admin must confirm the node: `vow cluster add {} --peer {} --reason TEXT`",
        request.node.value(), request.address)}};
  }

  // The address must be free: a member that has it must no longer respond.
  const bool is_full = members.size() >= limits::max_members;
  NodeId abandoned;  // a learner at this address, which the node replaces if there is no capacity for both
  for (const MemberState& member : members) {
    if (member.address != request.address) continue;
    if (member.responds()) {
      return Failure{JoinError{.message = member_label(member) + " is a member and still responds",
                               .is_transient = true}};
    }
    if (is_full && !member.is_voter) abandoned = member.node;
  }
  if (is_full && abandoned.is_zero()) {
    return Failure{JoinError{.message = fmt::format("the cluster already has {} members", members.size()),
                             .is_transient = true}};
  }

  raft::Membership target = membership_without(members, abandoned);
  target.learners.insert(request.node);
  return MembershipChange{
      target, fmt::format("admitting node {} at {} as a learner", request.node.value(), request.address)};
}

// Learners come first, so that promotions precede removals. The leader leaves last, which costs only one
// election.
std::vector<MembershipChange> plan_changes(const machine::DeclareMembers& declared, MemberStates members) {
  std::vector<MemberState> ordered(members.begin(), members.end());
  std::ranges::sort(ordered, {}, [](const MemberState& member) {
    return std::tuple(member.is_voter, member.is_leader, member.health, member.node);
  });

  std::vector<MembershipChange> changes;
  for (const MemberState& member : ordered) {
    auto change =
        member.is_voter ? plan_voter(declared, members, member) : plan_learner(declared, members, member);
    if (change) changes.push_back(*std::move(change));
  }
  return changes;
}

std::vector<std::string> describe_differences(const machine::DeclareMembers& declared, MemberStates members) {
  std::vector<std::string> differences;
  for (const auto* addresses : {&declared.voters, &declared.standbys}) {
    for (const std::string& address : *addresses) {
      if (std::ranges::count(members, address, &MemberState::address) == 0)
        differences.push_back("no node has joined at " + address);
    }
  }

  for (const MemberState& member : members) {
    const std::string_view reason = describe_member(declared, members, member);
    if (!reason.empty()) differences.push_back(fmt::format("{} {}", member_label(member), reason));
  }
  return differences;
}

}  // namespace vow::services
