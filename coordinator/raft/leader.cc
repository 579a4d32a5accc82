// The leader's side of replication, commitment and reads (Raft paper, sections 5.3 and 5.4; dissertation,
// section 6.4).
#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/limits.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

void Raft::become_leader() {
  role_ = Leader{};
  Leader& leader = *leader_state();
  for (const NodeId node : configuration().members()) {
    if (node != options_.self) leader.followers.emplace(node, Progress(log_.last().index));
  }

  // Append an empty entry. Entries of earlier terms commit only together with one of this term, and would
  // otherwise wait for the next proposal.
  leader.term_start = log_.last().index.next();
  append_local(EntryKind::empty, Payload());
}

void Raft::tick_leader(Leader& leader) {
  // Abandon a transfer that has not completed within an election timeout, so that proposals can resume.
  if (leader.transfer) {
    ++leader.transfer->ticks;
    if (leader.transfer->ticks >= options_.election_ticks) leader.transfer.reset();
  }

  // Step down if no quorum has responded for an election timeout, so that clients look for another leader.
  ++leader.ticks_since_quorum_check;
  if (leader.ticks_since_quorum_check >= options_.election_ticks) {
    leader.ticks_since_quorum_check = 0;
    if (!check_quorum(leader)) {
      become_follower(hard_state_.term, NodeId());
      return;
    }
  }

  ++leader.ticks_since_heartbeat;
  if (leader.ticks_since_heartbeat >= options_.heartbeat_ticks) {
    leader.ticks_since_heartbeat = 0;
    for (auto& [node, progress] : leader.followers) progress.on_heartbeat_sent();
    broadcast_heartbeat();
  }

  for (auto& [node, progress] : leader.followers) progress.tick();
  if (is_disk_stalled() && !leader.transfer && !VOW_INJECTED_BUG(leader_ignores_hung_disk)) {
    transfer_to_healthy_disk();
  }
}

// Returns true, and starts the next period, if a quorum has responded since the previous check (dissertation,
// section 6.2).
bool Raft::check_quorum(Leader& leader) {
  const bool quorum_active = configuration().is_quorum([&](NodeId node) {
    if (node == options_.self) return true;
    const auto follower = leader.followers.find(node);
    return follower != leader.followers.end() && follower->second.recently_active;
  });
  if (!quorum_active) return false;

  for (auto& [node, progress] : leader.followers) {
    progress.previously_active = std::exchange(progress.recently_active, false);
  }
  return true;
}

// Transfers leadership away from a stalled disk. A quorum can commit without the leader's disk, but the
// leader applies only locally durable entries, so clients get no responses. Does nothing if no quorum of
// healthy disks exists, because no other leader could make progress either.
void Raft::transfer_to_healthy_disk() {
  // Disks that stall for a common cause do not all stall at the same moment, so a follower's disk is
  // considered unhealthy after only half the timeout.
  const auto is_healthy = [&](NodeId node) {
    const auto follower = leader_state()->followers.find(node);
    return follower != leader_state()->followers.end() && follower->second.is_active() &&
           follower->second.ticks_unacked() <= options_.write_timeout_ticks / 2;
  };
  if (!configuration().is_quorum(is_healthy)) return;

  // Choose randomly among the followers with the highest match index. A deterministic choice could repeatedly
  // pick a node that cannot win.
  std::vector<NodeId> best;
  Index max_match;
  for (const auto& [node, progress] : leader_state()->followers) {
    if (!configuration().voters.contains(node) || !is_healthy(node) || progress.match() < max_match) continue;
    if (progress.match() > max_match) best.clear();
    max_match = progress.match();
    best.push_back(node);
  }
  if (best.empty()) return;

  const NodeId target = best[random_.below(best.size())];
  (void)transfer_leadership(target);
}

// Sends heartbeats, either periodic ones or those of a read round. A read round does not replace the periodic
// heartbeat, because only the latter detects lost appends.
void Raft::broadcast_heartbeat() {
  const Leader& leader = *leader_state();
  for (const auto& [node, progress] : leader.followers) {
    // Cap the commit index at the follower's match index. A heartbeat compares no logs, so the follower could
    // otherwise commit entries that are left over from another leader.
    const Index follower_commit =
        VOW_INJECTED_BUG(heartbeat_commits_unmatched) ? commit_ : std::min(commit_, progress.match());
    send(node, Heartbeat{.commit = follower_commit, .round = leader.reads.round()});
  }
}

Result<LogPosition, RejectReason> Raft::propose(std::vector<Payload> commands) {
  Leader* leader = leader_state();
  if (leader == nullptr) return Failure{RejectReason::not_leader};
  if (leader->transfer) return Failure{RejectReason::transferring};
  if (leader->uncommitted_bytes > limits::max_uncommitted_bytes || log_.is_backlogged()) {
    return Failure{RejectReason::overloaded};
  }

  const LogPosition first{log_.last().index.next(), hard_state_.term};
  for (Payload& command : commands) append_local(EntryKind::command, std::move(command));
  return first;
}

void Raft::append_local(EntryKind kind, Payload payload) {
  leader_state()->uncommitted_bytes += payload.size();
  log_.append({log_.last().index.next(), hard_state_.term, kind, std::move(payload)});
}

// Runs once per output, so that all entries proposed since the last output are sent together.
void Raft::replicate_to_all() {
  Leader& leader = *leader_state();
  for (auto& [node, progress] : leader.followers) replicate_to(node, progress, /*even_if_empty=*/false);
}

// Sends as many appends as the follower's window allows. With `even_if_empty`, sends one even if it carries
// no entries, so that the follower compares its log.
void Raft::replicate_to(NodeId to, Progress& progress, bool even_if_empty) {
  while (progress.can_send() || even_if_empty) {
    if (progress.state() == Progress::State::snapshot) return;
    if (progress.next() > log_.last().index && !even_if_empty) return;

    // An append names the entry before its first. If that entry is compacted, only a snapshot can help.
    const auto prev_term = log_.term_at(progress.next().prev());
    if (!prev_term) {
      // Snapshots are expensive, so do not send one to an unresponsive follower.
      if (!progress.recently_active) return;
      progress.begin_snapshot();
      output_.snapshot_needed.push_back(to);
      return;
    }

    // Send the next entries, or none if the window is full. An empty probe also counts as sent, which ends
    // this loop until the follower responds.
    Append append{.prev = {progress.next().prev(), *prev_term}, .entries = {}, .commit = commit_};
    if (progress.can_send()) {
      append.entries = log_.slice(progress.next(), log_.last().index, options_.max_append_bytes,
                                  options_.max_append_entries);
      std::size_t bytes = 0;
      for (const Entry& entry : append.entries) bytes += entry.payload.size();
      if (!append.entries.empty()) {
        progress.on_send(append.entries.back().index, bytes);
      } else if (progress.state() == Progress::State::probe) {
        progress.on_send(append.prev.index, 0);
      }
    }

    send(to, std::move(append));
    even_if_empty = false;
  }
}

void Raft::handle(const Message& m, const AppendReply& reply) {
  Leader* leader = leader_state();
  if (leader == nullptr) return;
  const auto found = leader->followers.find(m.from);
  if (found == leader->followers.end()) return;  // no longer a member

  Progress& progress = found->second;
  progress.recently_active = true;

  if (!reply.accepted) {
    const Index match_hint = log_.find_possible_match(reply.hint).index;
    const bool moved_back = progress.on_reject(reply.index, match_hint);
    if (moved_back) replicate_to(m.from, progress, /*even_if_empty=*/true);
    return;
  }

  const bool advanced = progress.on_ack(reply.index);
  if (advanced) maybe_commit();

  leader = leader_state();  // the commit may have made this node step down
  if (leader == nullptr) return;
  if (leader->transfer && leader->transfer->to == m.from) maybe_send_timeout_now(m.from);
}

void Raft::handle(const Message& m, const HeartbeatReply& reply) {
  Leader* leader = leader_state();
  if (leader == nullptr) return;
  const auto found = leader->followers.find(m.from);
  if (found == leader->followers.end()) return;

  Progress& progress = found->second;
  progress.recently_active = true;
  progress.version = reply.version;
  progress.round = std::max(progress.round, reply.round);

  // The follower is behind: either entries are still in flight or an append was lost. Send an append that
  // follows the last one sent; the follower rejects it if there is a gap. Responses to read rounds are too
  // frequent to do this for each of them.
  const bool is_periodic = progress.on_heartbeat_reply();
  if (is_periodic && progress.match() < log_.last().index) {
    replicate_to(m.from, progress, /*even_if_empty=*/true);
  }

  confirm_reads();
}

void Raft::maybe_commit() {
  Leader& leader = *leader_state();
  const Index quorum_index(configuration().quorum_value([&](NodeId node) -> std::uint64_t {
    if (node == options_.self) {
      return VOW_INJECTED_BUG(leader_counts_unsynced) ? log_.last().index.value() : log_.stable().value();
    }
    const auto follower = leader.followers.find(node);
    return follower == leader.followers.end() ? 0 : follower->second.match().value();
  }));
  if (quorum_index <= commit_) return;

  // Commit by counting replicas only if the entry is of the current term. An entry of an earlier term can be
  // overwritten even though a quorum has stored it (Raft paper, figure 8), so it commits only together with a
  // later one.
  if (log_.term_at(quorum_index) != hard_state_.term && !VOW_INJECTED_BUG(commit_by_counting)) return;

  const Index old_commit = commit_;
  commit_to(quorum_index);
  on_commit_advanced(old_commit);
}

void Raft::on_commit_advanced(Index old_commit) {
  Leader& leader = *leader_state();
  for (Index i = old_commit.next(); i <= commit_; i = i.next()) {
    leader.uncommitted_bytes -= std::min(leader.uncommitted_bytes, log_.at(i).payload.size());
  }

  // Make the pending reads wait for the first entry of this term. They recorded a commit index that may be
  // too low, and could otherwise miss a write that an earlier leader has acknowledged.
  if (old_commit < leader.term_start && commit_ >= leader.term_start) {
    leader.reads.raise_indices(leader.term_start);
    confirm_reads();
  }

  continue_membership_change();
}

Result<void, RejectReason> Raft::read(ReadId id) {
  Leader* leader = leader_state();
  if (leader == nullptr) return Failure{RejectReason::not_leader};
  if (leader->reads.size() >= limits::max_pending_reads) return Failure{RejectReason::overloaded};

  leader->reads.add(id, commit_);
  if (VOW_INJECTED_BUG(read_without_confirming)) {
    (void)leader->reads.begin_round();
    for (ReadReady ready : leader->reads.take_confirmed(leader->reads.round())) {
      output_.reads.push_back(ready);
    }
  }
  return {};
}

void Raft::confirm_reads() {
  Leader& leader = *leader_state();
  // Confirm no read until an entry of this term has committed. Only then is the commit index known to cover
  // all earlier terms.
  if (commit_ < leader.term_start && !VOW_INJECTED_BUG(read_before_own_term)) return;

  // Find the latest round that a quorum has answered. No other leader had been elected when that round began,
  // so the reads that arrived before it are up to date.
  const std::uint64_t round = configuration().quorum_value([&](NodeId node) -> std::uint64_t {
    if (node == options_.self) return leader.reads.round();
    const auto follower = leader.followers.find(node);
    return follower == leader.followers.end() ? 0 : follower->second.round;
  });

  const std::uint64_t confirmed_round =
      VOW_INJECTED_BUG(read_confirmed_by_older_round) && round > 0 ? leader.reads.round() : round;
  for (const ReadReady ready : leader.reads.take_confirmed(confirmed_round)) output_.reads.push_back(ready);
}

void Raft::snapshot_sent(NodeId to, Index index) {
  Leader* leader = leader_state();
  if (leader == nullptr) return;
  const auto follower = leader->followers.find(to);
  if (follower == leader->followers.end()) return;

  follower->second.snapshot_sent(index);
  replicate_to(to, follower->second, /*even_if_empty=*/true);
}

void Raft::snapshot_failed(NodeId to) {
  Leader* leader = leader_state();
  if (leader == nullptr) return;
  const auto follower = leader->followers.find(to);
  if (follower != leader->followers.end()) follower->second.snapshot_failed();
}

}  // namespace vow::raft
