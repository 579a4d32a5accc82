// A bounded send queue for one peer. Not thread-safe.
//
// Three lanes keep large messages from delaying heartbeats and votes. Every frame takes from each lane:
//
//    small     votes, heartbeats, responses   first, up to the frame size
//    appends   log entries, in order          as many as still fit, but at least one
//    chunks    snapshot chunks                one, if the in-flight limit allows
//
// Raft retransmits dropped messages, so a full queue drops the older messages in favor of the new one. While
// offline, the queue keeps only the newest small messages: entries and chunks are resent after reconnecting
// anyway.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "coordinator/node/transport.h"

namespace vow::peers {

struct PeerQueueLimits {
  std::size_t max_messages = 16'384;
  std::size_t max_bytes = 16u << 20;
  std::size_t max_offline_messages = 64;
};

class PeerQueue {
 public:
  explicit PeerQueue(const PeerQueueLimits& limits) : limits_(limits) {}

  // The queue is initially offline.
  void set_online(bool online);
  void push(node::PeerMessage message);

  // The messages for one frame: about `max_bytes`, or none if the queue is empty.
  struct Batch {
    std::vector<node::PeerMessage> messages;
    std::size_t bytes = 0;
    std::size_t chunks = 0;
  };
  [[nodiscard]] Batch take(std::size_t max_bytes, bool with_chunk);

  [[nodiscard]] std::size_t messages() const { return small_.size() + appends_.size() + chunks_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // Returns the total number of dropped messages.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

 private:
  struct QueuedMessage {
    node::PeerMessage message;
    std::size_t bytes;
  };
  using Lane = std::deque<QueuedMessage>;

  [[nodiscard]] Lane& lane_for(const node::PeerMessage& message);
  void move_first(Lane& lane, Batch& batch);
  void drop_first(Lane& lane);
  void drop_all(Lane& lane);

  const PeerQueueLimits limits_;
  bool online_ = false;
  Lane small_;
  Lane appends_;
  Lane chunks_;
  std::size_t bytes_ = 0;
  std::uint64_t dropped_ = 0;
};

}  // namespace vow::peers
