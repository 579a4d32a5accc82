// Membership changes (Raft dissertation, chapter 4) and leadership transfer (section 3.10).
//
//   {old} ──change_membership──▶ {old AND new} ──committed──▶ {new} ──committed──▶ done
//
// A leader that is no longer a voter transfers leadership at the end. A change that affects only learners
// alters no quorum and skips the joint configuration.
#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

void Raft::add_configuration(Index config_index, const Configuration& configuration) {
  VOW_CHECK(configurations_.back().first < config_index,
            "configuration at {} does not follow the previous one at {}", config_index.value(),
            configurations_.back().first.value());
  configurations_.emplace_back(config_index, configuration);

  // A leader replicates to the new members immediately, before the entry commits.
  Leader* leader = leader_state();
  if (leader == nullptr) return;
  std::erase_if(leader->followers,
                [&](const auto& follower) { return !configuration.is_member(follower.first); });
  for (const NodeId node : configuration.members()) {
    if (node != options_.self) leader->followers.try_emplace(node, log_.last().index);
  }
}

// Discards the configurations at `index` and later, whose entries are about to be truncated.
void Raft::truncate_configurations_from(Index index) {
  while (configurations_.back().first >= index) {
    VOW_CHECK(configurations_.size() > 1, "cannot truncate the committed configuration at {}",
              configurations_.back().first.value());
    configurations_.pop_back();
  }
}

const Configuration& Raft::configuration_at(Index index) const {
  VOW_CHECK(configurations_.front().first <= index && index <= delivered_,
            "no configuration is known for index {}", index.value());
  const Configuration* found = nullptr;
  for (const auto& [config_index, configuration] : configurations_) {
    if (config_index <= index) found = &configuration;
  }
  return *found;
}

std::optional<RejectReason> Raft::check_can_reconfigure() const {
  const Leader* leader = leader_state();
  if (leader == nullptr) return RejectReason::not_leader;
  if (leader->transfer) return RejectReason::transferring;

  // Wait until an entry of this term has committed. Otherwise an uncommitted change of an earlier leader
  // could still take effect, and the two changes could create configurations with disjoint quorums.
  if (commit_ < leader->term_start && !VOW_INJECTED_BUG(change_before_own_entry)) {
    return RejectReason::not_ready;
  }

  if (configurations_.back().first > commit_ || configuration().joint()) {
    return RejectReason::change_in_progress;
  }
  return std::nullopt;
}

std::optional<RejectReason> Raft::validate_membership(const Membership& target) const {
  if (const auto reason = check_can_reconfigure()) return reason;

  const bool overlap = std::any_of(target.voters.begin(), target.voters.end(),
                                   [&](NodeId node) { return target.learners.contains(node); });
  const bool has_zero_id = target.voters.contains(NodeId()) || target.learners.contains(NodeId());
  const bool too_large = target.voters.size() + target.learners.size() > limits::max_members;
  if (target.voters.empty() || overlap || has_zero_id || too_large) return RejectReason::invalid;

  const Configuration& current = configuration();
  if (target.voters == current.voters && target.learners == current.learners) return RejectReason::unchanged;

  // Promote only a learner that has caught up. A new voter that is behind would delay commits until it
  // catches up (dissertation, section 4.2.1).
  const Leader* leader = leader_state();
  for (const NodeId node : target.voters) {
    if (current.voters.contains(node)) continue;
    const auto found = leader->followers.find(node);
    if (found == leader->followers.end()) return RejectReason::learner_behind;

    const Progress& learner = found->second;
    const std::uint64_t lag = log_.last().index - learner.match();
    if (!learner.is_active() || lag > options_.max_promotion_lag) return RejectReason::learner_behind;
    if (learner.version < current.version) return RejectReason::version_too_old;
  }
  return std::nullopt;
}

Result<LogPosition, RejectReason> Raft::change_membership(const Membership& target) {
  if (const auto reason = validate_membership(target)) return Failure{*reason};

  Configuration next = configuration();
  if (target.voters != next.voters) next.voters_outgoing = next.voters;
  next.voters = target.voters;
  next.learners = target.learners;
  if (VOW_INJECTED_BUG(joint_step_skipped)) next.voters_outgoing.clear();

  propose_configuration(next);
  return log_.last();
}

void Raft::propose_configuration(const Configuration& configuration) {
  append_local(EntryKind::configuration, Payload(encode(configuration)));
  add_configuration(log_.last().index, configuration);
}

// Called on the leader whenever the commit index advances.
void Raft::continue_membership_change() {
  if (configurations_.back().first > commit_) return;

  if (configuration().joint()) {
    Configuration next = configuration();
    next.voters_outgoing.clear();
    propose_configuration(next);
  } else if (!configuration().is_voter(options_.self)) {
    step_down_to_best_voter();
  }
}

// The version is part of the configuration, so that validate_membership() can require future voters to
// support it. A member that does not respond may have been rolled back since it announced its version. A
// member that is rolled back before the leader notices stops when it receives the entry.
Result<LogPosition, RejectReason> Raft::raise_version() {
  if (const auto reason = check_can_reconfigure()) return Failure{*reason};

  std::uint32_t highest = options_.version;
  bool all_agree = true;
  for (const auto& [node, progress] : leader_state()->followers) {
    highest = std::max(highest, progress.version);
    all_agree = all_agree && progress.is_active() && progress.version == options_.version;
  }

  // Check for `unchanged` first, so that a repeated request has the same result while a member is down.
  if (highest <= configuration().version) return Failure{RejectReason::unchanged};
  if (!all_agree) return Failure{RejectReason::version_too_old};

  Configuration next = configuration();
  next.version = options_.version;
  propose_configuration(next);
  return log_.last();
}

Result<void, RejectReason> Raft::transfer_leadership(NodeId to) {
  Leader* leader = leader_state();
  if (leader == nullptr) return Failure{RejectReason::not_leader};
  if (leader->transfer) return Failure{RejectReason::transferring};
  if (to == options_.self) return Failure{RejectReason::unchanged};
  if (!configuration().voters.contains(to) || !leader->followers.contains(to)) {
    return Failure{RejectReason::unknown_node};
  }

  leader->transfer = Transfer{.to = to};
  maybe_send_timeout_now(to);
  return {};
}

// Sends TimeoutNow to the transfer target once it has all entries.
void Raft::maybe_send_timeout_now(NodeId to) {
  Leader& leader = *leader_state();
  if (leader.transfer->timeout_now_sent || leader.followers.at(to).match() < log_.last().index) return;
  leader.transfer->timeout_now_sent = true;
  send(to, TimeoutNow{});
}

// Steps down in favour of the voter with the highest match index, after this leader's removal has committed.
void Raft::step_down_to_best_voter() {
  NodeId best;
  Index max_match;
  for (const auto& [node, progress] : leader_state()->followers) {
    if (!configuration().voters.contains(node)) continue;
    if (best.is_zero() || progress.match() > max_match) {
      best = node;
      max_match = progress.match();
    }
  }

  // Send a last heartbeat before stepping down, so that the members learn that the change has committed.
  broadcast_heartbeat();
  if (!best.is_zero()) send(best, TimeoutNow{});
  become_follower(hard_state_.term, NodeId());
}

}  // namespace vow::raft
