#include "coordinator/raft/raft.h"

#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"

namespace vow::raft {

Raft::Raft(const Options& options, RecoveredState restored, Random random)
    : options_(options),
      random_(random),
      hard_state_(restored.hard_state),
      term_limit_(std::max(restored.hard_state.term, max_unthrottled_term)),
      log_(restored.log_base, std::move(restored.entries)),
      commit_(restored.snapshot.index),
      delivered_(restored.snapshot.index),
      written_hard_state_(restored.hard_state) {
  VOW_CHECK(!options_.self.is_zero(), "the node ID must not be 0");
  VOW_CHECK(log_.contains(restored.snapshot), "the log {}..{} does not contain the snapshot position {}",
            describe(log_.base()), describe(log_.last()), describe(restored.snapshot));

  // A configuration is in effect as soon as it is in the log, so recover those after the snapshot as well.
  configurations_.emplace_back(restored.snapshot.index, std::move(restored.configuration));
  for (Index i = commit_.next(); i <= log_.last().index; i = i.next()) {
    const Entry& entry = log_.at(i);
    if (entry.kind != EntryKind::configuration) continue;
    auto configuration = decode_configuration(entry.payload.view());
    VOW_CHECK(configuration.has_value(), "entry {} has an invalid configuration", describe(entry.position()));
    configurations_.emplace_back(i, *std::move(configuration));
  }

  reported_ = leadership();
  reset_election_timer();
  // A sole voter has no leader to wait for, so it campaigns on its first tick.
  if (configuration().is_quorum([&](NodeId node) { return node == options_.self; })) {
    ticks_ = election_timeout_;
  }
}

void Raft::tick() {
  raise_term_limit();

  // Measure how long the disk has stalled. A full log counts as waiting too: it accepts no entries until a
  // snapshot is written, so no write to the log would reveal a hung disk.
  const bool awaits_disk = log_.has_pending_writes() || log_.is_backlogged();
  ticks_without_write_ = awaits_disk ? ticks_without_write_ + 1 : 0;

  if (Leader* leader = leader_state()) {
    tick_leader(*leader);
    return;
  }

  ++ticks_;
  if (ticks_ >= election_timeout_) campaign();
}

std::optional<MessageError> Raft::step(const Message& m) {
  VOW_CHECK(m.to == options_.self, "a message for node {} reached node {}", m.to.value(),
            options_.self.value());
  if (m.from == options_.self) return MessageError::duplicate_leader;  // another node uses this node's ID

  // Drop an invalid message. If a member contradicts this leader's term or log, step down as well, because
  // this node may be the faulty one, such as a clone or a node on an old copy of its disk.
  if (const auto error = validate_message(m)) {
    const bool contradicts = *error == MessageError::duplicate_leader || *error == MessageError::out_of_range;
    if (contradicts && leader_state() != nullptr && may_be_member(m.from)) {
      become_follower(hard_state_.term, NodeId());
    }
    return error;
  }

  // Do not enter a term above the limit, because forged messages could otherwise use up all terms.
  if (VOW_INJECTED_BUG(term_limited_per_message)) term_limit_ = max_term_limit();
  if (m.term > term_limit_ && advances_term(m)) {
    advance_to_term_limit();
    return MessageError::term_too_high;
  }

  const bool should_handle = check_term(m);
  if (should_handle) std::visit([&](const auto& body) { handle(m, body); }, m.body);
  return std::nullopt;
}

// Returns true if the message requires this node to enter the sender's term.
bool Raft::advances_term(const Message& m) const {
  if (m.term <= hard_state_.term || std::holds_alternative<PreVoteRequest>(m.body)) return false;
  if (const auto* reply = std::get_if<PreVoteReply>(&m.body)) return !reply->granted;
  const auto* request = std::get_if<VoteRequest>(&m.body);
  return request == nullptr || request->is_transfer || !has_active_leader();
}

// Advances to the message's term if it is higher. Returns true if the message should be handled.
bool Raft::check_term(const Message& m) {
  const bool from_leader = std::holds_alternative<Append>(m.body) ||
                           std::holds_alternative<Heartbeat>(m.body) ||
                           std::holds_alternative<TimeoutNow>(m.body);

  // A pre-vote refers to a future term and must not advance the current one.
  if (std::holds_alternative<PreVoteRequest>(m.body)) {
    if (VOW_INJECTED_BUG(term_taken_from_pre_vote)) {
      const Term next_term = std::get<PreVoteRequest>(m.body).next_term;
      if (next_term > hard_state_.term) become_follower(next_term, NodeId());
    }
    return true;
  }
  const auto* pre_vote_reply = std::get_if<PreVoteReply>(&m.body);
  if (pre_vote_reply != nullptr && pre_vote_reply->granted) return true;

  if (const auto* request = std::get_if<VoteRequest>(&m.body)) {
    // Leader stickiness: a node that was partitioned, or removed without knowing it, must not depose a
    // healthy leader (dissertation, section 4.2.3).
    if (!request->is_transfer && has_active_leader()) return false;
  }

  if (advances_term(m)) {
    become_follower(m.term, from_leader ? m.from : NodeId());
    return true;
  }
  if (m.term == hard_state_.term) return true;

  // The response makes a leader of an earlier term step down. This is needed even if this node reached its
  // term through a failed election: otherwise it would ignore that leader forever, while the leader and its
  // followers ignore this node.
  if (from_leader) send(m.from, AppendReply{.accepted = false, .index = log_.last().index, .hint = {}});
  if (std::holds_alternative<VoteRequest>(m.body)) send(m.from, VoteReply{.granted = false});
  return VOW_INJECTED_BUG(stale_votes_counted) && std::holds_alternative<VoteReply>(m.body);
}

bool Raft::has_active_leader() const {
  if (leader_state() != nullptr) return true;  // a leader steps down when it loses contact with a quorum
  const auto* follower = std::get_if<Follower>(&role_);
  return follower != nullptr && !follower->leader.is_zero() && ticks_ < options_.election_ticks;
}

void Raft::set_writable(bool writable) {
  if (writable_ == writable) return;
  writable_ = writable;
  if (!writable && leader_state() != nullptr) become_follower(hard_state_.term, NodeId());
}

Leadership Raft::leadership() const {
  Leadership result{Role::follower, hard_state_.term, NodeId()};
  if (const auto* follower = std::get_if<Follower>(&role_)) result.leader = follower->leader;
  if (std::holds_alternative<PreCandidate>(role_)) result.role = Role::pre_candidate;
  if (std::holds_alternative<Candidate>(role_)) result.role = Role::candidate;
  if (leader_state() != nullptr) {
    result.role = Role::leader;
    result.leader = options_.self;
  }
  return result;
}

Status Raft::status() const {
  Status status;
  status.leadership = leadership();
  status.commit = commit_;
  status.base = log_.base();
  status.last = log_.last();
  status.stable = log_.stable();
  status.delivered = delivered_;
  status.configuration = configuration();
  status.configuration_index = configurations_.back().first;

  if (const Leader* leader = leader_state()) {
    status.ready = commit_ >= leader->term_start;
    for (const auto& [node, progress] : leader->followers) {
      status.followers.push_back({node, progress.state(), progress.match(), progress.next(),
                                  progress.is_active(), progress.lost_data, progress.version});
    }
  }
  return status;
}

void Raft::check_invariants() const {
  // Check the order of the indexes and terms.
  log_.check_invariants();
  VOW_CHECK(log_.base().index <= delivered_ && delivered_ <= commit_ && commit_ <= log_.last().index,
            "base {} delivered {} commit {} last {}", log_.base().index.value(), delivered_.value(),
            commit_.value(), log_.last().index.value());
  VOW_CHECK(delivered_ <= log_.stable(), "delivered {} but durable only up to {}", delivered_.value(),
            log_.stable().value());
  VOW_CHECK(hard_state_.term >= log_.last().term, "current term {} is below the last entry's term {}",
            hard_state_.term.value(), log_.last().term.value());
  VOW_CHECK(hard_state_.term <= term_limit_, "term {} is above the limit {}", hard_state_.term.value(),
            term_limit_.value());

  // Check that the configurations start with a committed one, and follow the order of the log.
  VOW_CHECK(!configurations_.empty() && configurations_.front().first <= commit_,
            "no committed configuration");
  for (std::size_t i = 1; i < configurations_.size(); ++i) {
    const Index config_index = configurations_[i].first;
    VOW_CHECK(configurations_[i - 1].first < config_index && config_index <= log_.last().index,
              "configuration at {} out of order", config_index.value());
  }

  // Check the leader's view of its followers.
  const Leader* leader = leader_state();
  if (leader == nullptr) return;
  VOW_CHECK(log_.last().term == hard_state_.term, "the leader of term {} has a log that ends in term {}",
            hard_state_.term.value(), log_.last().term.value());
  for (const auto& [node, progress] : leader->followers) {
    progress.check_invariants();
    VOW_CHECK(progress.match() <= log_.last().index, "node {} acknowledged {} of {}", node.value(),
              progress.match().value(), log_.last().index.value());
    VOW_CHECK(configuration().is_member(node), "node {} has a Progress but is not a member", node.value());
  }
}

}  // namespace vow::raft
