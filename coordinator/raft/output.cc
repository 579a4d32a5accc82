// Construction of Output (output.h).
#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

void Raft::send(NodeId to, decltype(Message::body) body) {
  output_.send.push_back({options_.self, to, hard_state_.term, std::move(body)});
}

// Queues a vote or acknowledgement until the next write, and therefore all earlier writes, are durable.
void Raft::send_when_durable(NodeId to, decltype(Message::body) body) {
  if (VOW_INJECTED_BUG(acknowledged_before_fsync) && std::holds_alternative<AppendReply>(body)) {
    send(to, std::move(body));
    return;
  }
  send_after_.push_back({options_.self, to, hard_state_.term, std::move(body)});
}

void Raft::commit_to(Index index) {
  if (index <= commit_) return;
  VOW_CHECK(index <= log_.last().index, "commit index {} is beyond the last entry {}", index.value(),
            log_.last().index.value());
  commit_ = index;
}

void Raft::persisted(PersistSeq seq) {
  VOW_CHECK(seq < next_seq_, "write {} was never issued", seq.value());
  persisted_ = std::max(persisted_, seq);
  ticks_without_write_ = 0;
  log_.persisted(seq);

  // Count a candidate's own vote only once it is durable, like any other vote. A crash could otherwise erase
  // a vote that has decided an election.
  auto* candidate = std::get_if<Candidate>(&role_);
  if (candidate != nullptr && candidate->self_vote_seq <= seq) {
    candidate->votes[options_.self] = true;
    count_votes();
  }

  // The leader's own log counts toward the quorum only as far as it is durable.
  if (leader_state() != nullptr) maybe_commit();
}

void Raft::compact(Index upto) {
  VOW_CHECK(upto <= delivered_, "cannot compact to entry {}: it has not been delivered", upto.value());
  const auto term = log_.term_at(upto);
  if (!term || upto == log_.base().index) return;  // already compacted

  log_.compact({upto, *term});
  // Among the configurations up to `upto`, only the latest can still be queried.
  while (configurations_.size() > 1 && configurations_[1].first <= upto) configurations_.pop_front();
}

// Returns the next write: the changes to the log and the hard state, and the messages that wait for them.
Persist Raft::take_persist() {
  Persist persist{.seq = next_seq_,
                  .write = log_.take_unwritten(next_seq_),
                  .send_after = std::exchange(send_after_, {})};
  next_seq_ = next_seq_.next();

  if (hard_state_ != written_hard_state_) {
    persist.write.hard_state = hard_state_;
    if (VOW_INJECTED_BUG(vote_not_persisted)) persist.write.hard_state->vote = NodeId();
    written_hard_state_ = hard_state_;
  }
  persist.write.committed = commit_;
  return persist;
}

Output Raft::take_output() {
  // Send the reads and proposals since the last output now, so that they share their messages.
  if (Leader* leader = leader_state()) {
    if (leader->reads.begin_round()) broadcast_heartbeat();
    confirm_reads();  // a sole voter needs no responses
    replicate_to_all();
  }
  Output output = std::exchange(output_, {});

  // Attach the waiting votes and acknowledgements to a write. If they depend on a write in flight, issue an
  // empty write behind it, because sending them now would promise state that a crash can still lose.
  const bool has_changes = hard_state_ != written_hard_state_ || log_.has_unwritten();
  const bool messages_must_wait = !send_after_.empty() && log_.has_pending_writes();
  if (has_changes || messages_must_wait) {
    output.persist = take_persist();
  } else {
    // Send the messages immediately, because the state that they depend on is already durable.
    std::move(send_after_.begin(), send_after_.end(), std::back_inserter(output.send));
    send_after_.clear();
  }

  // Deliver a limited batch of the entries that are both committed and durable on this node.
  const Index ready = std::min(commit_, log_.stable());
  if (delivered_ < ready) {
    output.committed =
        log_.slice(delivered_.next(), ready, limits::max_apply_bytes, limits::max_append_entries);
    delivered_ = output.committed.back().index;
  }

  const Leadership current = leadership();
  if (current != reported_) {
    reported_ = current;
    output.leadership = current;
  }
  return output;
}

}  // namespace vow::raft
