// The port to the other nodes, and what travels through it.
#pragma once

#include <cstdint>
#include <variant>

#include "coordinator/common/base/payload.h"
#include "coordinator/raft/message.h"
#include "storage/snapshot/snapshot_store.h"

namespace vow::node {

// A piece of a snapshot's file, for a follower that needs entries that are compacted away.
struct SnapshotChunk {
  NodeId from;
  NodeId to;
  Term term;
  storage::SnapshotId id;
  std::uint64_t offset = 0;
  Payload bytes;
};

// Says where to go on, or that the whole snapshot is there, checked and durable.
struct SnapshotAck {
  NodeId from;
  NodeId to;
  Term term;
  storage::SnapshotId id;
  std::uint64_t offset = 0;
  bool installed = false;
};

// What the sender's wall clock shows.
struct ClockReading {
  NodeId from;
  NodeId to;
  std::uint64_t wall_ms = 0;
};

using PeerMessage = std::variant<raft::Message, SnapshotChunk, SnapshotAck, ClockReading>;

[[nodiscard]] inline NodeId sender(const PeerMessage& m) {
  return std::visit([](const auto& each) { return each.from; }, m);
}
[[nodiscard]] inline NodeId receiver(const PeerMessage& m) {
  return std::visit([](const auto& each) { return each.to; }, m);
}

class Transport {
 public:
  virtual ~Transport() = default;
  // Never blocks. May lose, delay, reorder and duplicate.
  virtual void send(PeerMessage message) = 0;
  // This node refused a message from that node. A transport that knows the peers can say who it is.
  virtual void refused(NodeId, raft::Objection) {}
};

}  // namespace vow::node
