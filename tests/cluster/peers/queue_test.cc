// Tests of the send queue's priorities and limits.
#include "coordinator/cluster/peers/queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/cluster/peers/codec.h"

namespace vow::peers {
namespace {

using node::PeerMessage;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

const NodeId from(1);
const NodeId to(2);

PeerMessage heartbeat_message(std::uint64_t index) {
  return raft::Message{from, to, Term(1), raft::Heartbeat{Index(), index}};
}
PeerMessage append(std::uint64_t index, std::size_t bytes = 10) {
  raft::Append body{.prev = {Index(index), Term(1)}, .entries = {}, .commit = {}};
  body.entries.push_back(
      {Index(index + 1), Term(1), storage::EntryKind::command, Payload(std::string(bytes, 'x'))});
  return raft::Message{from, to, Term(1), std::move(body)};
}
PeerMessage chunk(std::uint64_t index, std::size_t bytes = 10) {
  return node::SnapshotChunk{from, to, Term(1), {}, index, Payload(std::string(bytes, 'x'))};
}

// Returns a label such as "heartbeat 1", "append 2" or "chunk 3".
std::string name(const PeerMessage& message) {
  if (const auto* snapshot_chunk = std::get_if<node::SnapshotChunk>(&message))
    return "chunk " + std::to_string(snapshot_chunk->offset);
  const auto& body = std::get<raft::Message>(message).body;
  if (const auto* entries = std::get_if<raft::Append>(&body))
    return "append " + to_string(entries->prev.index);
  return "heartbeat " + std::to_string(std::get<raft::Heartbeat>(body).round);
}
std::vector<std::string> take(PeerQueue& queue, std::size_t max_bytes = 1u << 20, bool with_chunk = true) {
  std::vector<std::string> names;
  for (const PeerMessage& message : queue.take(max_bytes, with_chunk).messages)
    names.push_back(name(message));
  return names;
}
PeerQueue online(const PeerQueueLimits& limits = {}) {
  PeerQueue queue(limits);
  queue.set_online(true);
  return queue;
}

TEST(PeerQueue, OrdersSmallMessagesThenAppendsThenChunks) {
  PeerQueue queue = online();
  queue.push(chunk(1));
  queue.push(append(1));
  queue.push(heartbeat_message(1));
  queue.push(append(2));
  queue.push(heartbeat_message(2));
  EXPECT_THAT(take(queue), ElementsAre("heartbeat 1", "heartbeat 2", "append 1", "append 2", "chunk 1"));
  EXPECT_THAT(take(queue), IsEmpty());
  EXPECT_EQ(queue.bytes(), 0U);
}

TEST(PeerQueue, BatchTakesFromEveryLane) {
  PeerQueue queue = online();
  for (std::uint64_t i = 1; i <= 3; ++i) {
    queue.push(heartbeat_message(i));
    queue.push(append(i, 1000));
    queue.push(chunk(i, 1000));
  }
  EXPECT_THAT(take(queue, 1), ElementsAre("heartbeat 1", "append 1", "chunk 1"));
  EXPECT_THAT(take(queue, 2200),
              ElementsAre("heartbeat 2", "heartbeat 3", "append 2", "append 3", "chunk 2"));
  EXPECT_THAT(take(queue), ElementsAre("chunk 3"));
}

TEST(PeerQueue, HoldsBackChunksAtInFlightLimit) {
  PeerQueue queue = online();
  queue.push(chunk(1));
  queue.push(heartbeat_message(1));
  EXPECT_THAT(take(queue, 1000, false), ElementsAre("heartbeat 1"));
  EXPECT_THAT(take(queue, 1000, true), ElementsAre("chunk 1"));
}

TEST(PeerQueue, ReportsBatchSize) {
  PeerQueue queue = online();
  queue.push(append(1, 500));
  queue.push(chunk(1, 700));
  const std::size_t bytes = queue.bytes();
  EXPECT_EQ(bytes, encoded_size(append(1, 500)) + encoded_size(chunk(1, 700)));
  const PeerQueue::Batch batch = queue.take(1u << 20, true);
  EXPECT_EQ(batch.bytes, bytes);
  EXPECT_EQ(batch.chunks, 1U);
}

TEST(PeerQueue, DropsQueuedMessagesWhenFull) {
  PeerQueue queue = online({.max_messages = 4, .max_bytes = 1u << 20, .max_offline_messages = 2});
  queue.push(heartbeat_message(1));
  queue.push(append(1));
  queue.push(append(2));
  queue.push(chunk(1));
  queue.push(append(3));
  EXPECT_EQ(queue.dropped(), 3U);
  EXPECT_THAT(take(queue), ElementsAre("heartbeat 1", "append 3"));
}

TEST(PeerQueue, IsBoundedInBytes) {
  PeerQueue queue = online({.max_messages = 100, .max_bytes = 10'000, .max_offline_messages = 2});
  for (std::uint64_t i = 1; i <= 100; ++i) {
    queue.push(append(i, 3000));
    ASSERT_LE(queue.bytes(), 10'000U);
  }
  EXPECT_GT(queue.dropped(), 90U);
  EXPECT_EQ(take(queue).back(), "append 100");
}

TEST(PeerQueue, DropsSmallMessagesAsLastResort) {
  PeerQueue queue = online({.max_messages = 3, .max_bytes = 1u << 20, .max_offline_messages = 2});
  for (std::uint64_t i = 1; i <= 4; ++i) queue.push(heartbeat_message(i));
  EXPECT_THAT(take(queue), ElementsAre("heartbeat 4"));
  EXPECT_EQ(queue.dropped(), 3U);
}

TEST(PeerQueue, KeepsNewestSmallMessagesWhileOffline) {
  PeerQueue queue({.max_messages = 100, .max_bytes = 1u << 20, .max_offline_messages = 2});
  queue.push(append(1));
  queue.push(chunk(1));
  for (std::uint64_t i = 1; i <= 5; ++i) queue.push(heartbeat_message(i));
  EXPECT_EQ(queue.dropped(), 5U);
  EXPECT_THAT(take(queue), ElementsAre("heartbeat 4", "heartbeat 5"));
}

TEST(PeerQueue, DropsAppendsAndChunksOnDisconnect) {
  PeerQueue queue = online({.max_messages = 100, .max_bytes = 1u << 20, .max_offline_messages = 2});
  for (std::uint64_t i = 1; i <= 3; ++i) {
    queue.push(heartbeat_message(i));
    queue.push(append(i));
    queue.push(chunk(i));
  }
  queue.set_online(false);
  EXPECT_EQ(queue.dropped(), 7U);
  EXPECT_THAT(take(queue), ElementsAre("heartbeat 2", "heartbeat 3"));
}

TEST(PeerQueue, DropsOversizedMessage) {
  PeerQueue queue = online({.max_messages = 100, .max_bytes = 1u << 30, .max_offline_messages = 2});
  queue.push(append(1, max_peer_message_bytes));
  EXPECT_EQ(queue.dropped(), 1U);
  EXPECT_THAT(take(queue), IsEmpty());
}

}  // namespace
}  // namespace vow::peers
