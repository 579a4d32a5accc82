// Leader election: pre-vote, vote requests and vote counting (Raft paper, sections 5.2 and 5.4.1;
// dissertation, section 9.6).
#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

void Raft::reset_election_timer() {
  ticks_ = 0;
  election_timeout_ = static_cast<std::uint32_t>(
      random_.between(options_.election_ticks, 2 * std::uint64_t{options_.election_ticks} - 1));
}

// Converts to follower. The vote is kept unless the term advances.
void Raft::become_follower(Term term, NodeId leader) {
  VOW_CHECK(term >= hard_state_.term, "term {} after {}", term.value(), hard_state_.term.value());
  if (term > hard_state_.term) hard_state_ = {term, NodeId()};
  if (Leader* former_leader = leader_state()) {
    for (const ReadId id : former_leader->reads.drop_all()) output_.reads_failed.push_back(id);
  }
  role_ = Follower{leader};
  reset_election_timer();
}

// Returns true if this node may start an election. It must be a voter in the latest locally committed
// configuration or in a later one. A single node may hold the entry that ends a joint configuration, and it
// must be able to win even if that entry removes it (dissertation, section 4.2.2): the other nodes, still in
// the joint configuration, may need its vote, which it cannot grant because their logs are shorter.
bool Raft::can_campaign() const {
  if (!writable_ || is_disk_stalled() || hard_state_.term >= term_limit_) return false;
  for (std::size_t i = configurations_.size(); i-- > 0;) {
    const auto& [index, config] = configurations_[i];
    if (config.is_voter(options_.self)) return true;
    if (index <= commit_) break;
  }
  return false;
}

void Raft::campaign() {
  if (!can_campaign()) {
    // Forget the unresponsive leader anyway, so that this node can vote for another candidate.
    become_follower(hard_state_.term, NodeId());
    return;
  }
  become_pre_candidate();
}

void Raft::become_pre_candidate() {
  role_ = PreCandidate{.votes = {{options_.self, true}}};
  reset_election_timer();
  for (const NodeId node : configuration().members()) {
    if (node == options_.self || !configuration().is_voter(node)) continue;
    send(node, PreVoteRequest{.next_term = hard_state_.term.next(), .last = log_.last()});
  }
  count_votes();
}

void Raft::become_candidate(bool is_transfer) {
  hard_state_ = {hard_state_.term.next(), options_.self};
  role_ = Candidate{.votes = {}, .self_vote_seq = next_seq()};
  reset_election_timer();
  for (const NodeId node : configuration().members()) {
    if (node == options_.self || !configuration().is_voter(node)) continue;
    // The new term must be durable first. A candidate that lost it in a crash could campaign again in the
    // same term with a shorter log and count votes that were granted to its longer log.
    send_when_durable(node, VoteRequest{.last = log_.last(), .is_transfer = is_transfer});
  }
}

void Raft::count_votes() {
  const auto tally = [&](const std::map<NodeId, bool>& votes, bool granted) {
    return configuration().is_quorum([&](NodeId node) {
      const auto vote = votes.find(node);
      return vote != votes.end() && vote->second == granted;
    });
  };
  if (const auto* pre_candidate = std::get_if<PreCandidate>(&role_)) {
    if (tally(pre_candidate->votes, true)) become_candidate(/*is_transfer=*/false);
  } else if (const auto* candidate = std::get_if<Candidate>(&role_)) {
    if (tally(candidate->votes, true)) {
      become_leader();
    } else if (tally(candidate->votes, false)) {
      become_follower(hard_state_.term, NodeId());
    }
  }
}

void Raft::handle(const Message& m, const PreVoteRequest& request) {
  if (has_active_leader()) return;
  const bool up_to_date = log_.is_up_to_date(request.last) || VOW_INJECTED_BUG(vote_for_shorter_log);
  const bool grant = request.next_term > hard_state_.term && up_to_date;
  send(m.from, PreVoteReply{.next_term = request.next_term, .granted = grant});
}

void Raft::handle(const Message& m, const PreVoteReply& reply) {
  auto* pre_candidate = std::get_if<PreCandidate>(&role_);
  if (pre_candidate == nullptr || reply.next_term != hard_state_.term.next()) return;
  pre_candidate->votes[m.from] = reply.granted;
  count_votes();
}

void Raft::handle(const Message& m, const VoteRequest& request) {
  const bool can_vote =
      hard_state_.vote.is_zero() || hard_state_.vote == m.from || VOW_INJECTED_BUG(votes_twice_in_a_term);
  const bool has_no_leader = leadership().leader.is_zero() || VOW_INJECTED_BUG(votes_twice_in_a_term);
  const bool up_to_date = log_.is_up_to_date(request.last) || VOW_INJECTED_BUG(vote_for_shorter_log);
  if (!can_vote || !has_no_leader || !up_to_date) {
    send(m.from, VoteReply{.granted = false});
    return;
  }
  hard_state_.vote = m.from;
  reset_election_timer();
  send_when_durable(m.from, VoteReply{.granted = true});
}

void Raft::handle(const Message& m, const VoteReply& reply) {
  auto* candidate = std::get_if<Candidate>(&role_);
  if (candidate == nullptr) return;
  candidate->votes[m.from] = reply.granted;
  count_votes();
}

void Raft::handle(const Message&, const TimeoutNow&) {
  // All logs fill up together under overload. A leader change would then only abort the open transactions.
  if (log_.is_backlogged()) return;
  if (std::holds_alternative<Follower>(role_) && can_campaign()) become_candidate(/*is_transfer=*/true);
}

}  // namespace vow::raft
