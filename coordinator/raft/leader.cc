// The leader's side of replication, commitment and reads (Raft paper, sections 5.3 and 5.4; dissertation,
// section 6.4).
#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

void Raft::become_leader() {
  role_ = Leader{};
  Leader& leader = *leading();
  for (const NodeId node : configuration().members()) {
    if (node != options_.self) leader.followers.emplace(node, Progress(log_.last().index));
  }
  leader.first = log_.last().index.next();
  // Committing this entry also commits all remaining entries of earlier terms.
  append_own(EntryKind::empty, Payload());
}

void Raft::tick_leader(Leader& leader) {
  if (leader.transfer && ++leader.transfer->ticks >= options_.election_ticks) leader.transfer.reset();

  if (++leader.ticks_since_quorum_check >= options_.election_ticks) {
    leader.ticks_since_quorum_check = 0;
    const bool heard = configuration().is_quorum([&](NodeId node) {
      if (node == options_.self) return true;
      const auto follower = leader.followers.find(node);
      return follower != leader.followers.end() && follower->second.heard;
    });
    if (!heard) {
      become_follower(hard_state_.term, NodeId());
      return;
    }
    for (auto& [node, progress] : leader.followers) {
      progress.heard_before = std::exchange(progress.heard, false);
    }
  }
  if (++leader.ticks_since_heartbeat >= options_.heartbeat_ticks) {
    leader.ticks_since_heartbeat = 0;
    for (auto& [node, progress] : leader.followers) progress.begin_beat();
    heartbeat_to_all();
  }
  for (auto& [node, progress] : leader.followers) progress.tick();
  if (disk_hangs() && !leader.transfer && !VOW_INJECTED_BUG(hung_disk_leads)) leave_to_working_disk();
}

// Transfers leadership away from a stalled disk. A quorum can commit without the leader's disk, but the
// leader applies only locally durable entries, so clients get no responses. Does nothing if no quorum of
// healthy disks exists, because no other leader could make progress either.
void Raft::leave_to_working_disk() {
  // Disks that stall for a common cause do not all stall at the same moment, so a follower's disk is
  // considered unhealthy after only half the timeout.
  const auto works = [&](NodeId node) {
    const auto follower = leading()->followers.find(node);
    return follower != leading()->followers.end() && follower->second.is_active() &&
           follower->second.ticks_unanswered() <= options_.write_ticks / 2;
  };
  if (!configuration().is_quorum(works)) return;
  // Choose randomly among the followers with the highest match index. A deterministic choice could repeatedly
  // pick a node that cannot win.
  std::vector<NodeId> best;
  Index most;
  for (const auto& [node, progress] : leading()->followers) {
    if (!configuration().voters.contains(node) || !works(node) || progress.match() < most) continue;
    if (progress.match() > most) best.clear();
    most = progress.match();
    best.push_back(node);
  }
  if (!best.empty()) (void)transfer_leadership(best[random_.below(best.size())]);
}

// Sends heartbeats, either periodic ones or those of a read round. A read round does not replace the periodic
// heartbeat, because only the latter detects lost appends.
void Raft::heartbeat_to_all() {
  const Leader& leader = *leading();
  for (const auto& [node, progress] : leader.followers) {
    const Index known =
        VOW_INJECTED_BUG(heartbeat_commits_unseen) ? commit_ : std::min(commit_, progress.match());
    send(node, Heartbeat{.commit = known, .round = leader.reads.round()});
  }
}

Result<LogPosition, Refusal> Raft::propose(std::vector<Payload> commands) {
  Leader* leader = leading();
  if (leader == nullptr) return Failure{Refusal::not_leader};
  if (leader->transfer) return Failure{Refusal::transferring};
  if (leader->uncommitted_bytes > limits::uncommitted_bytes_max || log_.disk_lags())
    return Failure{Refusal::overloaded};
  const LogPosition first{log_.last().index.next(), hard_state_.term};
  for (Payload& command : commands) append_own(EntryKind::command, std::move(command));
  return first;
}

void Raft::append_own(EntryKind kind, Payload payload) {
  leading()->uncommitted_bytes += payload.size();
  log_.append({log_.last().index.next(), hard_state_.term, kind, std::move(payload)});
}

// Runs once per output, so that all entries proposed since the last output are sent together.
void Raft::replicate_to_all() {
  Leader& leader = *leading();
  for (auto& [node, progress] : leader.followers) replicate_to(node, progress, false);
}

void Raft::replicate_to(NodeId to, Progress& progress, bool even_if_empty) {
  while (progress.may_send() || even_if_empty) {
    if (progress.state() == Progress::State::snapshot) return;
    if (progress.next() > log_.last().index && !even_if_empty) return;
    const auto prev_term = log_.term_at(progress.next().prev());
    if (!prev_term) {
      // Snapshots are expensive, so do not send one to an unresponsive follower.
      if (!progress.heard) return;
      progress.begin_snapshot();
      output_.snapshot_wanted.push_back(to);
      return;
    }
    Append append{.prev = {progress.next().prev(), *prev_term}, .entries = {}, .commit = commit_};
    if (progress.may_send()) {
      append.entries = log_.slice(progress.next(), log_.last().index, options_.append_bytes_max,
                                  options_.append_entries_max);
      std::size_t bytes = 0;
      for (const Entry& entry : append.entries) bytes += entry.payload.size();
      if (!append.entries.empty())
        progress.sent(append.entries.back().index, bytes);
      else if (progress.state() == Progress::State::probe)
        progress.sent(append.prev.index, 0);
    }
    send(to, std::move(append));
    even_if_empty = false;
  }
}

void Raft::handle(const Message& m, const AppendReply& reply) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto found = leader->followers.find(m.from);
  if (found == leader->followers.end()) return;  // no longer a member
  Progress& progress = found->second;
  progress.heard = true;
  if (!reply.accepted) {
    if (progress.rejected(reply.index, log_.possible_agreement(reply.hint).index))
      replicate_to(m.from, progress, true);
    return;
  }
  if (progress.acknowledged(reply.index)) maybe_commit();
  leader = leading();  // the commit may have made this node step down
  if (leader == nullptr) return;
  if (leader->transfer && leader->transfer->to == m.from) hand_over(m.from);
}

void Raft::handle(const Message& m, const HeartbeatReply& reply) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto found = leader->followers.find(m.from);
  if (found == leader->followers.end()) return;
  Progress& progress = found->second;
  progress.heard = true;
  progress.version = reply.version;
  progress.round = std::max(progress.round, reply.round);
  // The follower is behind: either entries are still in flight or an append was lost. Send an append that
  // follows the last one sent; the follower rejects it if there is a gap. Responses to read rounds are too
  // frequent to do this for each of them.
  if (progress.answered_beat() && progress.match() < log_.last().index) replicate_to(m.from, progress, true);
  confirm_reads();
  raise_version();
}

void Raft::maybe_commit() {
  Leader& leader = *leading();
  const Index reached(configuration().reached_by_quorum([&](NodeId node) -> std::uint64_t {
    if (node == options_.self) {
      return VOW_INJECTED_BUG(leader_counts_unsynced) ? log_.last().index.value() : log_.stable().value();
    }
    const auto follower = leader.followers.find(node);
    return follower == leader.followers.end() ? 0 : follower->second.match().value();
  }));
  if (reached <= commit_) return;
  // An entry of an earlier term can be overwritten even though a quorum has stored it (Raft paper, figure 8).
  // It commits only together with a later entry of the current term.
  if (log_.term_at(reached) != hard_state_.term && !VOW_INJECTED_BUG(commit_by_counting)) return;
  const Index before = commit_;
  commit_to(reached);
  on_commit_advanced(before);
}

void Raft::on_commit_advanced(Index before) {
  Leader& leader = *leading();
  for (Index i = before.next(); i <= commit_; i = i.next()) {
    leader.uncommitted_bytes -= std::min(leader.uncommitted_bytes, log_.at(i).payload.size());
  }
  if (before < leader.first && commit_ >= leader.first) {
    leader.reads.raise_indices(leader.first);
    confirm_reads();
  }
  continue_membership_change();
}

Result<void, Refusal> Raft::read(ReadId id) {
  Leader* leader = leading();
  if (leader == nullptr) return Failure{Refusal::not_leader};
  if (leader->reads.size() >= limits::pending_reads_max) return Failure{Refusal::overloaded};
  leader->reads.add(id, commit_);
  if (VOW_INJECTED_BUG(read_without_confirming)) {
    (void)leader->reads.begin_round();
    for (ReadReady ready : leader->reads.confirmed(leader->reads.round())) output_.reads.push_back(ready);
  }
  return {};
}

void Raft::confirm_reads() {
  Leader& leader = *leading();
  // The commit index is known to cover all earlier terms only after an entry of this term has committed.
  if (commit_ < leader.first && !VOW_INJECTED_BUG(read_before_own_term)) return;
  const std::uint64_t round = configuration().reached_by_quorum([&](NodeId node) -> std::uint64_t {
    if (node == options_.self) return leader.reads.round();
    const auto follower = leader.followers.find(node);
    return follower == leader.followers.end() ? 0 : follower->second.round;
  });
  const std::uint64_t counted =
      VOW_INJECTED_BUG(read_confirmed_by_older_round) && round > 0 ? leader.reads.round() : round;
  for (const ReadReady ready : leader.reads.confirmed(counted)) output_.reads.push_back(ready);
}

void Raft::snapshot_sent(NodeId to, Index at) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto follower = leader->followers.find(to);
  if (follower == leader->followers.end()) return;
  follower->second.snapshot_sent(at);
  replicate_to(to, follower->second, true);
}

void Raft::snapshot_failed(NodeId to) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto follower = leader->followers.find(to);
  if (follower != leader->followers.end()) follower->second.snapshot_failed();
}

}  // namespace vow::raft
