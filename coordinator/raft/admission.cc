// Validation of incoming messages. Without TLS anyone can reach the peer port, a disk can be cloned, and a
// node can be faulty. A message that no correct member could have sent must therefore not change the log or
// the term, and no value in a message may violate an invariant.
//
// A node may not know all members. A node that has just joined knows none, and one that was offline may have
// missed the addition of a member that is now the leader or needs its vote. A non-member may therefore act as
// leader or request votes, but only while this node has no active leader. Responses from non-members are
// never needed.
//
// Terms are finite and never decrease, so forged messages must not use them up. A node never exceeds its term
// limit, which rises by one per tick. docs/protocol.md has the argument.
#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {
namespace {

// The term limit stops rising after this many election timeouts, until the term follows.
constexpr std::uint64_t term_burst_timeouts = 20;

bool is_from_leader(const Message& m) {
  return std::holds_alternative<Append>(m.body) || std::holds_alternative<Heartbeat>(m.body) ||
         std::holds_alternative<TimeoutNow>(m.body);
}

// Returns the highest term to which the message could advance this node.
Term max_term_of(const Message& m) {
  if (const auto* request = std::get_if<PreVoteRequest>(&m.body)) return std::max(m.term, request->next_term);
  if (const auto* reply = std::get_if<PreVoteReply>(&m.body)) return std::max(m.term, reply->next_term);
  return m.term;
}

// Returns true if the terms never decrease or exceed the leader's, and every configuration entry has voters.
bool has_valid_entries(const Append& append, Term leader_term) {
  Term previous_term = append.prev.term;
  for (const Entry& entry : append.entries) {
    if (entry.term < previous_term || entry.term > leader_term) return false;
    previous_term = entry.term;

    if (entry.kind != EntryKind::configuration) continue;
    const auto configuration = decode_configuration(entry.payload.view());
    if (!configuration || configuration->voters.empty()) return false;
  }
  return true;
}

}  // namespace

const char* to_string(MessageError error) {
  switch (error) {
    case MessageError::not_a_member:
      return "the sender is not a member of this cluster";
    case MessageError::term_too_high:
      return "the term is too high to be the result of elections, so this node approaches it gradually: "
             "check that only members can reach the peer port";
    case MessageError::duplicate_leader:
      return "the sender claims to lead a term that has another leader: two nodes may have the same ID";
    case MessageError::out_of_range:
      return "the message refers to entries or reads that do not exist on this node: one of the two nodes "
             "has lost part of its log or is running on an old copy of its disk";
    case MessageError::invalid_entries:
      return "the entries do not form a valid log";
  }
  return "?";
}

std::optional<MessageError> Raft::validate_message(const Message& m) const {
  if (max_term_of(m).value() > limits::max_term) return MessageError::term_too_high;

  const bool knows_members = !configuration().voters.empty();
  const bool is_non_member = knows_members && !may_be_member(m.from);
  if (is_non_member && !is_allowed_from_non_member(m)) return MessageError::not_a_member;

  // A message of an earlier term has no effect, so its contents do not matter.
  if (m.term < hard_state_.term) return std::nullopt;

  const bool claims_current_term = is_from_leader(m) && m.term == hard_state_.term;
  if (claims_current_term && has_other_leader(m.from)) return MessageError::duplicate_leader;

  const auto* append = std::get_if<Append>(&m.body);
  if (append != nullptr && !has_valid_entries(*append, m.term)) return MessageError::invalid_entries;
  if (is_out_of_range(m)) return MessageError::out_of_range;
  return std::nullopt;
}

// Returns true if the node belongs to a configuration that is, or may still become, effective.
bool Raft::may_be_member(NodeId node) const {
  return std::any_of(configurations_.begin(), configurations_.end(),
                     [&](const auto& entry) { return entry.second.is_member(node); });
}

bool Raft::is_allowed_from_non_member(const Message& m) const {
  if (std::holds_alternative<PreVoteRequest>(m.body)) return true;  // has no effect on this node

  // A new member can win this node's vote only if its log is at least as up to date.
  if (const auto* request = std::get_if<VoteRequest>(&m.body)) {
    return !has_active_leader() && log_.is_up_to_date(request->last);
  }

  return is_from_leader(m) && (!has_active_leader() || leadership().leader == m.from);
}

bool Raft::has_other_leader(NodeId sender) const {
  if (leader_state() != nullptr) return true;
  const NodeId leader = leadership().leader;
  return !leader.is_zero() && leader != sender && may_be_member(leader);
}

bool Raft::is_out_of_range(const Message& m) const {
  // A leader never sends a commit index beyond the last index that this node acknowledged to it.
  if (const auto* heartbeat = std::get_if<Heartbeat>(&m.body)) {
    return heartbeat->commit > log_.last().index && !VOW_INJECTED_BUG(heartbeat_commits_unmatched);
  }

  // A follower cannot acknowledge an entry or a read round that this leader has not sent.
  const Leader* leader = leader_state();
  if (leader == nullptr || m.term != hard_state_.term) return false;
  if (const auto* reply = std::get_if<AppendReply>(&m.body)) {
    return reply->accepted && reply->index > log_.last().index;
  }
  const auto* reply = std::get_if<HeartbeatReply>(&m.body);
  return reply != nullptr && reply->round > leader->reads.round();
}

Term Raft::max_term_limit() const {
  const std::uint64_t base = std::max(hard_state_.term, max_unthrottled_term).value();
  return Term(std::min(base + term_burst_timeouts * options_.election_ticks, limits::max_term));
}

void Raft::raise_term_limit() {
  if (term_limit_ < max_term_limit()) term_limit_ = term_limit_.next();
}

// Approaches a term that is above the limit, because its sender may be a correct member. Every advance
// deposes the leader, so the node waits until the limit has stopped rising, and the cluster works in the
// meantime.
void Raft::advance_to_term_limit() {
  if (term_limit_ == max_term_limit() && !VOW_INJECTED_BUG(high_term_never_approached)) {
    become_follower(term_limit_, NodeId());
  }
}

}  // namespace vow::raft
