// The node's handling of disk events and snapshots.
#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/node/node.h"
#include "coordinator/node/version_check.h"

namespace vow::node {
namespace {

// Maximum number of snapshot chunks queued for the disk. The sender retransmits dropped chunks.
constexpr std::size_t max_pending_chunks = 4;

}  // namespace

void Node::disk_event(DiskEvent event) {
  if (stopped_) return;
  std::visit([&](auto& item) { handle(std::move(item)); }, event);
}

void Node::handle(const LogWritten& event) {
  // Release the votes and acknowledgements whose state is now durable.
  while (!held_replies_.empty() && held_replies_.front().seq <= event.seq) {
    for (raft::Message& message : held_replies_.front().messages) deps_.transport.send(std::move(message));
    held_replies_.pop_front();
  }

  raft_.persisted(event.seq);
  if (log_full_ticks_) {
    log_full_ticks_.reset();
    log_error_.clear();
    raft_.set_writable(true);
  }
}

void Node::handle(const LogFull& event) {
  log_full_ticks_ = 0;
  log_error_ = event.message;
  raft_.set_writable(false);
}

void Node::handle(const DiskFailed& event) { stop(event.error); }

// Starts a snapshot if enough has been applied since the last one. Applying continues while it is written.
void Node::maybe_snapshot() {
  const bool due = entries_since_snapshot_ >= options_.snapshot_entries ||
                   bytes_since_snapshot_ >= options_.snapshot_bytes;
  const bool is_forced = VOW_INJECTED_BUG(snapshot_within_entry) && is_within_entry();
  if (!due && !is_forced) return;
  if (saving_ || pending_loads_ > 0 || snapshot_retry_ticks_ > 0) return;
  // Wait for the end of the current entry. A snapshot names the last entry that it covers, so a part of the
  // next one would be applied twice after a restart.
  if (is_within_entry() && !is_forced) return;
  // Wait if Raft has accepted a received snapshot, whose load starts with the next output. The current state
  // is obsolete, and Raft no longer has its configuration.
  if (applied_.index < raft_.log().base().index) return;

  saving_ = true;
  entries_since_snapshot_ = 0;
  bytes_since_snapshot_ = 0;

  auto retained = snapshot_sender_.in_transfer();
  if (exported_) retained.push_back(exported_);
  if (!exports_.empty()) retained.emplace_back();  // a read of the latest snapshot may be in flight
  deps_.disk.submit(SaveSnapshot{applied_, raft::encode(raft_.configuration_at(applied_.index)),
                                 deps_.machine.freeze(), std::move(retained)});
}

// The snapshot lane runs its jobs in order, so the read finds the snapshot that is started here or already in
// flight.
void Node::export_snapshot(std::optional<storage::SnapshotId> id, std::uint64_t offset, ExportCallback done) {
  if (stopped_) return done({{}, {}, {}, 0, Failure{*stopped_}});
  if (!id && is_within_entry()) return deferred_exports_.push_back({offset, std::move(done)});

  if (!id && !saving_ && applied_.index > snapshot_.index) {
    entries_since_snapshot_ = options_.snapshot_entries;
    maybe_snapshot();
  }
  exports_.push_back(std::move(done));
  deps_.disk.submit(ReadSnapshot{.follower = NodeId(), .id = id, .offset = offset});
}

void Node::resume_exports() {
  for (DeferredExport& deferred : std::exchange(deferred_exports_, {}))
    export_snapshot(std::nullopt, deferred.offset, std::move(deferred.done));
}

void Node::handle(const SnapshotSaved& event) {
  saving_ = false;
  if (!event.result) {
    const bool is_transient = event.result.error().fault == storage::Fault::no_space;
    if (!is_transient || VOW_INJECTED_BUG(stops_when_disk_full)) return stop(event.result.error());
    // Keep the old snapshot and the log after it, and retry later.
    snapshot_error_ = event.result.error().message;
    snapshot_retry_ticks_ = options_.disk_retry_ticks;
    entries_since_snapshot_ = options_.snapshot_entries;
    return;
  }

  snapshot_error_.clear();
  const storage::LogPosition position = event.result->id.position;
  if (position.index <= snapshot_.index) return;
  snapshot_ = position;
  raft_.compact(compaction_point(event.result->id));
}

// Returns the index up to which to compact. Some entries that the snapshot covers are always retained for
// slow followers. A follower that is catching up keeps all the entries it needs, unless they are larger than
// a new snapshot would be, or than their share of the memory. If more than a snapshot's size is appended
// during one transfer, the follower cannot keep up with the cluster anyway.
Index Node::compaction_point(const storage::SnapshotId& saved) const {
  const raft::Log& log = raft_.log();
  const Index snapshot_index = saved.position.index;
  const Index default_point =
      log.compaction_point(snapshot_index, options_.log_trailing_entries, options_.snapshot_bytes);
  const Index needed = needed_by_followers();
  if (needed >= default_point) return default_point;

  const std::size_t max_bytes =
      std::max(options_.snapshot_bytes, std::min<std::size_t>(saved.size, options_.max_log_bytes / 2));
  const Index retained_point = log.compaction_point(snapshot_index, snapshot_index - needed, max_bytes);
  return retained_point <= needed ? retained_point : default_point;
}

// Returns the lowest index after which a responsive follower may still need entries.
Index Node::needed_by_followers() const {
  Index needed = applied_.index;
  for (const auto& id : snapshot_sender_.in_transfer()) {
    if (id) needed = std::min(needed, id->position.index);
  }

  for (const raft::FollowerStatus& follower : raft_.status().followers) {
    if (!follower.active || follower.state == raft::Progress::State::snapshot) continue;
    const bool is_probing = follower.state == raft::Progress::State::probe;
    needed = std::min(needed, is_probing ? follower.next.prev() : follower.match);
  }
  return needed;
}

void Node::handle(SnapshotLoaded event) {
  VOW_CHECK(pending_loads_ > 0, "a snapshot was loaded without a pending request");
  snapshot_error_ = event.result ? std::string() : event.result.error().message;

  // Keep the last load pending, and retry it until it succeeds. The log no longer continues the old state, so
  // nothing may be applied before then.
  if (!event.result && pending_loads_ == 1) {
    load_retry_ticks_ = options_.disk_retry_ticks;
    return;
  }
  --pending_loads_;
  if (!event.result) return;  // another load of the same or a newer snapshot is pending
  const storage::LogPosition position = event.result->id.position;

  if (position.index > applied_.index) {
    deps_.machine.adopt(std::move(event.loader));
    applied_ = position;
    deps_.machine.applied_to(position);
    entries_since_snapshot_ = 0;
    bytes_since_snapshot_ = 0;
  }
  serve_reads();
}

void Node::handle(const SnapshotRead& event) {
  if (!event.bytes) {
    const storage::Fault fault = event.bytes.error().fault;
    if (fault != storage::Fault::not_found && fault != storage::Fault::no_space)
      return stop(event.bytes.error());
  }
  if (!event.follower.is_zero()) return transfer_snapshots(snapshot_sender_.on_read(event));

  // The read belongs to a backup. Its snapshot is retained for the next read.
  if (event.bytes) {
    exported_ = event.id;
    export_ticks_ = export_timeout_ticks;
  }
  const ExportCallback done = std::move(exports_.front());
  exports_.pop_front();
  done(event);
}

void Node::handle(const SnapshotStored& event) {
  --pending_chunks_;
  const SnapshotChunk& chunk = event.chunk;
  if (!event.result) {
    // If the disk is full, send no response. The leader's transfer times out and restarts later.
    if (event.result.error().fault != storage::Fault::no_space) stop(event.result.error());
    return;
  }

  SnapshotAck ack{options_.raft.self, chunk.from, chunk.term, chunk.id, event.result->offset, false};
  if (const auto& installed = event.result->installed) {
    // Check the version again. If a newer binary began the transfer, this one has not seen the first chunk.
    const auto supported = check_version(
        "the leader's snapshot", version_of_configuration(installed->configuration), options_.raft.version);
    if (!supported) return stop(supported.error());
    const auto configuration = raft::decode_configuration(installed->configuration);
    if (!configuration) {
      return stop({storage::Fault::corrupt,
                   fmt::format("the snapshot at index {} from node {} has an invalid configuration",
                               installed->id.position.index.value(), chunk.from.value())});
    }

    if (installed->id.position.index > snapshot_.index) snapshot_ = installed->id.position;
    raft_.snapshot_received(chunk.from, chunk.term, installed->id.position, *configuration);
    ack.installed = true;
  }
  deps_.transport.send(ack);
}

void Node::receive(const SnapshotChunk& chunk) {
  const raft::Leadership current = raft_.leadership();
  if (chunk.term != current.term || chunk.from != current.leader || chunk.id.position.term > current.term)
    return;

  if (chunk.offset == 0) {
    const auto supported = check_version("the leader's snapshot", version_of_snapshot(chunk.bytes.view()),
                                         options_.raft.version);
    if (!supported) return stop(supported.error());
  }

  if (pending_chunks_ >= max_pending_chunks) return;
  ++pending_chunks_;
  deps_.disk.submit(ReceiveSnapshot{chunk});
}

void Node::receive(const SnapshotAck& ack) { transfer_snapshots(snapshot_sender_.on_ack(ack)); }

void Node::transfer_snapshots(SnapshotSender::Actions actions) {
  for (const ReadSnapshot& read : actions.on_read) deps_.disk.submit(read);
  for (SnapshotChunk& chunk : actions.send) deps_.transport.send(std::move(chunk));
  for (const auto& [follower, installed] : actions.finished) {
    if (installed) {
      raft_.snapshot_sent(follower, installed->index);
    } else {
      raft_.snapshot_failed(follower);
    }
  }
}

}  // namespace vow::node
