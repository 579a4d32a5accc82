// Sends snapshots to followers one chunk at a time. An unacknowledged chunk is read and sent again.
//
//   start ──▶ reading ──on_read──▶ sending ──on_ack──▶ reading … ──installed──▶ done
//                ▲                   │ │
//                └───── timeout ─────┘ └── too many timeouts ──▶ failed
//
// The follower reports the next offset, so an interrupted transfer of the same snapshot resumes, even after
// either side restarts.
//
// A snapshot in transfer and the log after it are retained even if newer snapshots are taken. Otherwise a
// transfer that takes longer than the snapshot interval would restart forever. Followers share snapshots to
// bound the number retained (`max_snapshots_in_transfer`).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "coordinator/node/disk.h"
#include "coordinator/node/transport.h"

namespace vow::node {

class SnapshotSender {
 public:
  SnapshotSender(NodeId self, std::uint32_t retry_ticks) : self_(self), retry_ticks_(retry_ticks) {}

  struct TransferResult {
    NodeId follower;
    std::optional<storage::LogPosition> installed;  // nullopt if the transfer failed
  };
  // The work that the caller must perform after a call.
  struct Actions {
    std::vector<ReadSnapshot> on_read;
    std::vector<SnapshotChunk> send;
    std::vector<TransferResult> finished;
  };

  [[nodiscard]] Actions start(NodeId follower, Term term);
  [[nodiscard]] Actions on_read(const SnapshotRead& event);
  [[nodiscard]] Actions on_ack(const SnapshotAck& ack);
  [[nodiscard]] Actions tick();
  // Returns the snapshots in transfer. nullopt means the latest snapshot, before its first chunk is read.
  [[nodiscard]] std::vector<std::optional<storage::SnapshotId>> in_transfer() const;
  // Abandons all transfers, on loss of leadership.
  void drop_all() { transfers_.clear(); }

 private:
  struct Transfer {
    Term term;
    std::optional<storage::SnapshotId> id;  // nullopt until the first chunk is read
    std::uint64_t offset = 0;
    bool reading = true;
    std::uint32_t ticks = 0;
    std::uint32_t attempts = 0;
  };

  [[nodiscard]] static ReadSnapshot start_read(NodeId follower, Transfer& transfer);
  [[nodiscard]] std::optional<storage::SnapshotId> choose_snapshot() const;

  NodeId self_;
  std::uint32_t retry_ticks_;
  std::map<NodeId, Transfer> transfers_;
};

}  // namespace vow::node
