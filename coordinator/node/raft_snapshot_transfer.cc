#include "coordinator/node/raft_snapshot_transfer.h"

namespace vow::node {
namespace {
constexpr std::uint32_t max_chunk_attempts = 10;
// Maximum number of distinct snapshots in transfer.
constexpr std::size_t max_snapshots_in_transfer = 2;
}  // namespace

ReadSnapshot SnapshotSender::start_read(NodeId follower, Transfer& transfer) {
  transfer.reading = true;
  transfer.ticks = 0;
  return {.follower = follower, .id = transfer.id, .offset = transfer.offset};
}

// Returns nullopt, meaning the latest snapshot, or the newest one in transfer if the limit is reached.
std::optional<storage::SnapshotId> SnapshotSender::choose_snapshot() const {
  std::map<Index, storage::SnapshotId> snapshots;
  for (const auto& [follower, transfer] : transfers_) {
    if (transfer.id) snapshots.emplace(transfer.id->position.index, *transfer.id);
  }

  if (snapshots.size() < max_snapshots_in_transfer) return std::nullopt;
  return snapshots.rbegin()->second;
}

std::vector<std::optional<storage::SnapshotId>> SnapshotSender::in_transfer() const {
  std::vector<std::optional<storage::SnapshotId>> snapshots;
  for (const auto& [follower, transfer] : transfers_) snapshots.push_back(transfer.id);
  return snapshots;
}

SnapshotSender::Actions SnapshotSender::start(NodeId follower, Term term) {
  Actions actions;
  const auto [it, is_new] = transfers_.try_emplace(follower, Transfer{.term = term, .id = choose_snapshot()});
  if (is_new) actions.on_read.push_back(start_read(follower, it->second));
  return actions;
}

SnapshotSender::Actions SnapshotSender::on_read(const SnapshotRead& event) {
  Actions actions;
  const auto found = transfers_.find(event.follower);
  if (found == transfers_.end()) return actions;
  Transfer& transfer = found->second;
  if (!transfer.reading || event.requested != transfer.id || event.offset != transfer.offset) return actions;

  if (!event.bytes.ok()) {
    const bool replaced = event.bytes.error().fault == storage::Fault::not_found && transfer.id.has_value();
    if (replaced) {
      // A newer snapshot replaced this one. Restart the transfer with it.
      transfer.id.reset();
      transfer.offset = 0;
      actions.on_read.push_back(start_read(event.follower, transfer));
    } else {
      transfers_.erase(found);
      actions.finished.push_back({event.follower, std::nullopt});
    }
    return actions;
  }

  transfer.reading = false;
  transfer.id = event.id;
  actions.send.push_back({self_, event.follower, transfer.term, event.id, event.offset, *event.bytes});
  return actions;
}

SnapshotSender::Actions SnapshotSender::on_ack(const SnapshotAck& ack) {
  Actions actions;
  const auto found = transfers_.find(ack.from);
  if (found == transfers_.end()) return actions;
  Transfer& transfer = found->second;
  if (ack.term != transfer.term || ack.id != transfer.id) return actions;

  if (ack.installed) {
    transfers_.erase(found);
    actions.finished.push_back({ack.from, ack.id.position});
    return actions;
  }

  // An unchanged offset means a stale acknowledgement or a chunk that was not stored. Wait for the timeout.
  if (transfer.reading || ack.offset == transfer.offset) return actions;
  transfer.offset = ack.offset;
  transfer.attempts = 0;
  actions.on_read.push_back(start_read(ack.from, transfer));
  return actions;
}

SnapshotSender::Actions SnapshotSender::tick() {
  Actions actions;
  for (auto it = transfers_.begin(); it != transfers_.end();) {
    auto& [follower, transfer] = *it;
    if (!transfer.reading) ++transfer.ticks;
    if (transfer.reading || transfer.ticks < retry_ticks_) {
      ++it;
      continue;
    }

    // Send an unacknowledged chunk again, or give up the transfer after too many attempts.
    ++transfer.attempts;
    if (transfer.attempts < max_chunk_attempts) {
      actions.on_read.push_back(start_read(follower, transfer));
      ++it;
    } else {
      actions.finished.push_back({follower, std::nullopt});
      it = transfers_.erase(it);
    }
  }
  return actions;
}

}  // namespace vow::node
