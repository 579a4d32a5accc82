// The node's handling of disk events and snapshots.
#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/common/base/limits.h"
#include "coordinator/node/node.h"

namespace vow::node {
namespace {

// Maximum number of snapshot chunks queued for the disk. The sender retransmits dropped chunks.
constexpr std::size_t chunks_being_stored_max = 4;

}  // namespace

void Node::disk_event(DiskEvent event) {
  if (stopped_) return;
  std::visit([&](auto& each) { on(std::move(each)); }, event);
}

void Node::on(const LogWritten& event) {
  while (!held_replies_.empty() && held_replies_.front().seq <= event.seq) {
    for (raft::Message& message : held_replies_.front().messages) ports_.transport.send(std::move(message));
    held_replies_.pop_front();
  }
  raft_.persisted(event.seq);
  if (refused_for_ticks_) {
    refused_for_ticks_.reset();
    log_refusal_.clear();
    raft_.set_writable(true);
  }
}

void Node::on(const LogRefused& event) {
  refused_for_ticks_ = 0;
  log_refusal_ = event.what;
  raft_.set_writable(false);
}

void Node::on(const DiskFailed& event) { stop(event.error); }

// Starts a snapshot if enough has been applied since the last one. Applying continues while it is written.
void Node::consider_snapshot() {
  const bool due = entries_since_snapshot_ >= options_.snapshot_entries ||
                   bytes_since_snapshot_ >= options_.snapshot_bytes;
  if (!due || saving_ || loads_ > 0 || no_snapshot_for_ticks_ > 0) return;
  saving_ = true;
  entries_since_snapshot_ = 0;
  bytes_since_snapshot_ = 0;
  ports_.disk.submit(SaveSnapshot{applied_, raft::encode(raft_.configuration_at(applied_.index)),
                                  ports_.machine.freeze(), snapshot_sender_.sent()});
}

void Node::on(const SnapshotSaved& event) {
  saving_ = false;
  if (!event.result) {
    const bool may_pass = event.result.error().fault == storage::Fault::no_space;
    if (!may_pass || VOW_INJECTED_BUG(stops_without_room)) return stop(event.result.error());
    // Keep the old snapshot and the log after it, and retry later.
    snapshot_refusal_ = event.result.error().what;
    no_snapshot_for_ticks_ = options_.disk_retry_ticks;
    entries_since_snapshot_ = options_.snapshot_entries;
    return;
  }
  snapshot_refusal_.clear();
  const storage::LogPosition at = event.result->id.at;
  if (at.index <= snapshot_.index) return;
  snapshot_ = at;
  raft_.compact(compaction_point(event.result->id));
}

// Returns the index up to which to compact. Some entries that the snapshot covers are always retained for
// slow followers. A follower that is catching up keeps all the entries it needs, unless they are larger than
// a new snapshot would be. If more than a snapshot's size is appended during one transfer, the follower
// cannot keep up with the cluster anyway.
Index Node::compaction_point(const storage::SnapshotId& saved) const {
  const raft::Log& log = raft_.log();
  const Index at = saved.at.index;
  const Index usual = log.compaction_point(at, options_.log_keep_entries, options_.snapshot_bytes);
  const Index needed = needed_by_followers();
  if (needed >= usual) return usual;
  const std::size_t bytes_max = std::max<std::size_t>(options_.snapshot_bytes, saved.size);
  const Index held = log.compaction_point(at, at - needed, bytes_max);
  return held <= needed ? held : usual;
}

// Returns the lowest index after which a responsive follower may still need entries.
Index Node::needed_by_followers() const {
  Index needed = applied_.index;
  for (const auto& id : snapshot_sender_.sent()) {
    if (id) needed = std::min(needed, id->at.index);
  }
  for (const raft::FollowerStatus& each : raft_.status().followers) {
    if (!each.active || each.state == raft::Progress::State::snapshot) continue;
    const bool is_probed = each.state == raft::Progress::State::probe;
    needed = std::min(needed, is_probed ? each.next.prev() : each.match);
  }
  return needed;
}

void Node::on(SnapshotLoaded event) {
  VOW_CHECK(loads_ > 0, "a snapshot was loaded without a pending request");
  snapshot_refusal_ = event.result ? std::string() : event.result.error().what;
  if (!event.result && loads_ == 1) {
    load_in_ticks_ = options_.disk_retry_ticks;
    return;
  }
  --loads_;
  if (!event.result) return;  // another load of the same or a newer snapshot is pending
  const storage::LogPosition at = event.result->id.at;
  if (at.index > applied_.index) {
    ports_.machine.adopt(std::move(event.loader));
    applied_ = at;
    ports_.machine.applied_to(at);
    entries_since_snapshot_ = 0;
    bytes_since_snapshot_ = 0;
  }
  apply_committed();
  answer_reads();
}

void Node::on(const SnapshotRead& event) {
  if (!event.bytes) {
    const storage::Fault fault = event.bytes.error().fault;
    if (fault != storage::Fault::absent && fault != storage::Fault::no_space)
      return stop(event.bytes.error());
  }
  transfer_snapshots(snapshot_sender_.read(event));
}

void Node::on(const SnapshotStored& event) {
  --chunks_being_stored_;
  const SnapshotChunk& chunk = event.chunk;
  if (!event.result) {
    // If the disk is full, send no response. The leader's transfer times out and restarts later.
    if (event.result.error().fault != storage::Fault::no_space) stop(event.result.error());
    return;
  }
  SnapshotAck ack{options_.raft.self, chunk.from, chunk.term, chunk.id, event.result->offset, false};
  if (const auto& installed = event.result->installed) {
    const auto configuration = raft::decode_configuration(installed->configuration);
    if (!configuration) {
      return stop(
          {storage::Fault::damaged, fmt::format("the snapshot at index {} from node {} has an invalid configuration",
                                                installed->id.at.index.value(), chunk.from.value())});
    }
    if (installed->id.at.index > snapshot_.index) snapshot_ = installed->id.at;
    raft_.snapshot_received(chunk.from, chunk.term, installed->id.at, *configuration);
    ack.installed = true;
  }
  ports_.transport.send(ack);
}

void Node::receive(const SnapshotChunk& chunk) {
  const raft::Leadership now = raft_.leadership();
  if (chunk.term != now.term || chunk.from != now.leader || chunk.id.at.term > now.term) return;
  if (chunks_being_stored_ >= chunks_being_stored_max) return;
  ++chunks_being_stored_;
  ports_.disk.submit(ReceiveSnapshot{chunk});
}

void Node::receive(const SnapshotAck& ack) { transfer_snapshots(snapshot_sender_.acknowledged(ack)); }

void Node::transfer_snapshots(SnapshotSender::Todo todo) {
  for (const ReadSnapshot& read : todo.read) ports_.disk.submit(read);
  for (SnapshotChunk& chunk : todo.send) ports_.transport.send(std::move(chunk));
  for (const auto& [follower, installed] : todo.ended) {
    if (installed) {
      raft_.snapshot_sent(follower, installed->index);
    } else {
      raft_.snapshot_failed(follower);
    }
  }
}

}  // namespace vow::node
