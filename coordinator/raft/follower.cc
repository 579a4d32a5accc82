// Log replication on the follower (Raft paper, section 5.3).
#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/raft/raft.h"

namespace vow::raft {

// Accepts the sender as the leader of the current term.
void Raft::follow(const Message& m) {
  VOW_CHECK(leader_state() == nullptr, "nodes {} and {} both lead term {}", options_.self.value(),
            m.from.value(), hard_state_.term.value());
  become_follower(hard_state_.term, m.from);
}

void Raft::handle(const Message& m, const Append& append) {
  follow(m);

  // Drop the append without responding. The leader probes again later, when the disk may have recovered.
  if (!writable_ || log_.is_backlogged()) return;

  if (append.prev.index < commit_) {
    // Acknowledge the commit index instead of comparing a stale or duplicate message, whose previous entry
    // may be compacted. This is safe because the leader's log contains every entry that is committed here.
    send_when_durable(m.from, AppendReply{.accepted = true, .index = commit_, .hint = {}});
    return;
  }

  const bool skips_comparison =
      VOW_INJECTED_BUG(previous_entry_not_compared) && append.prev.index <= log_.last().index;
  if (!log_.contains(append.prev) && !skips_comparison) {
    // Reject the append, with a hint at where the logs may match. A rejection promises nothing, so it need
    // not wait for the disk.
    const LogPosition hint = log_.find_possible_match(append.prev);
    send(m.from, AppendReply{.accepted = false, .index = append.prev.index, .hint = hint});
    return;
  }

  append_entries(append);

  // Commit only up to the last entry of this append. Entries after it may be left over from another leader,
  // and would be applied in place of the committed ones.
  const Index match = append.prev.index + append.entries.size();
  commit_to(std::min(append.commit, match));
  send_when_durable(m.from, AppendReply{.accepted = true, .index = match, .hint = {}});
}

void Raft::append_entries(const Append& append) {
  if (VOW_INJECTED_BUG(append_always_truncates) && !append.entries.empty() &&
      append.entries.front().index <= log_.last().index && append.entries.front().index > commit_) {
    truncate_configurations_from(append.entries.front().index);
    log_.truncate_from(append.entries.front().index);
  }

  for (const Entry& entry : append.entries) {
    if (const auto local_term = log_.term_at(entry.index)) {
      // Skip an entry that is already present. Truncating here would drop the entries after it, which a newer
      // message may have delivered and this node may have acknowledged.
      if (*local_term == entry.term || VOW_INJECTED_BUG(conflict_check_skipped)) continue;

      VOW_CHECK(entry.index > commit_, "entry {} of node {} conflicts with a committed entry of term {}",
                describe(entry.position()), options_.self.value(), local_term->value());
      truncate_configurations_from(entry.index);
      log_.truncate_from(entry.index);
    }

    log_.append(entry);
    if (entry.kind == EntryKind::configuration) {
      const auto configuration = decode_configuration(entry.payload.view());
      VOW_CHECK(configuration.has_value(), "entry {} has an invalid configuration",
                describe(entry.position()));
      add_configuration(entry.index, *configuration);
    }
  }
}

void Raft::handle(const Message& m, const Heartbeat& heartbeat) {
  follow(m);
  commit_to(std::min(heartbeat.commit, log_.last().index));
  send(m.from, HeartbeatReply{.round = heartbeat.round, .version = options_.version});
}

void Raft::snapshot_received(NodeId from, Term term, LogPosition position,
                             const Configuration& configuration) {
  if (leader_state() != nullptr) return;  // a leader already has every committed entry

  // Accept the snapshot in any term, because it contains only committed state and is durable on this node. If
  // the log contains its last entry, keep the log, whose later entries may have been acknowledged.
  if (position.index > commit_) {
    if (log_.contains(position)) {
      commit_to(position.index);
    } else {
      log_.restart_at(position);
      commit_ = position.index;
      delivered_ = position.index;
      configurations_.clear();
      configurations_.emplace_back(
          position.index, VOW_INJECTED_BUG(snapshot_loses_configuration) ? Configuration{} : configuration);
      output_.install = position;
    }
  }

  if (term == hard_state_.term) {
    send_when_durable(from, AppendReply{.accepted = true, .index = commit_, .hint = {}});
  }
}

}  // namespace vow::raft
