// Interface for sending messages to other nodes, and the message types.
#pragma once

#include <cstdint>
#include <variant>

#include "common/base/payload.h"
#include "coordinator/raft/message.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::node {

// A chunk of a snapshot file, for a follower that needs compacted entries.
struct SnapshotChunk {
  NodeId from;
  NodeId to;
  Term term;
  storage::SnapshotId id;
  std::uint64_t offset = 0;
  Payload bytes;
};

// The response to a chunk: the next expected offset, or that the snapshot is complete, verified and durable.
struct SnapshotAck {
  NodeId from;
  NodeId to;
  Term term;
  storage::SnapshotId id;
  std::uint64_t offset = 0;
  bool installed = false;
};

// A periodic reading of the sender's wall clock, with its memory budget.
struct ClockReading {
  NodeId from;
  NodeId to;
  std::uint64_t wall_ms = 0;
  std::uint64_t memory_budget_bytes = 0;
};

using PeerMessage = std::variant<raft::Message, SnapshotChunk, SnapshotAck, ClockReading>;

[[nodiscard]] inline NodeId sender(const PeerMessage& m) {
  return std::visit([](const auto& message) { return message.from; }, m);
}
[[nodiscard]] inline NodeId receiver(const PeerMessage& m) {
  return std::visit([](const auto& message) { return message.to; }, m);
}

class Transport {
 public:
  virtual ~Transport() = default;
  // Never blocks. The message may be lost, delayed, reordered or duplicated.
  virtual void send(PeerMessage message) = 0;
  // Reports that a message from this peer was rejected, so that the transport can identify the sender.
  virtual void on_rejected(NodeId, raft::MessageError) {}
};

}  // namespace vow::node
