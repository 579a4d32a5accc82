#include "coordinator/node/raft_snapshot_transfer.h"

#include <gmock/gmock.h>

namespace vow::node {
namespace {

using ::testing::ElementsAre;

constexpr std::uint32_t retry_ticks = 3;
const NodeId leader(1), follower(2);
const Term term(7);
const storage::SnapshotId first{{Index(10), Term(5)}, 300, 0xabc};
const storage::SnapshotId newer{{Index(20), Term(6)}, 400, 0xdef};

SnapshotRead chunk_read(std::optional<storage::SnapshotId> requested, const storage::SnapshotId& id,
                        std::uint64_t offset) {
  return {follower, requested, id, offset, Payload("piece")};
}
SnapshotAck ack_at(const storage::SnapshotId& id, std::uint64_t offset) {
  return {follower, leader, term, id, offset, false};
}

class Transfer : public ::testing::Test {
 protected:
  // Starts a transfer and sends the first chunk.
  void SetUp() override {
    ASSERT_EQ(sender.start(follower, term).on_read.size(), 1U);
    ASSERT_EQ(sender.on_read(chunk_read(std::nullopt, first, 0)).send.size(), 1U);
  }
  SnapshotSender sender{leader, retry_ticks};
};

TEST_F(Transfer, SendsNextChunkAfterAck) {
  auto actions = sender.on_ack(ack_at(first, 100));
  ASSERT_EQ(actions.on_read.size(), 1U);
  EXPECT_EQ(actions.on_read[0].id, first);
  EXPECT_EQ(actions.on_read[0].offset, 100U);
  actions = sender.on_read(chunk_read(first, first, 100));
  ASSERT_EQ(actions.send.size(), 1U);
  EXPECT_EQ(actions.send[0].offset, 100U);
  EXPECT_EQ(actions.send[0].term, term);
  actions = sender.on_ack({follower, leader, term, first, 300, true});
  ASSERT_EQ(actions.finished.size(), 1U);
  EXPECT_EQ(actions.finished[0].installed, first.position);
}

TEST_F(Transfer, ResumesAtFollowerOffset) {
  const auto actions = sender.on_ack(ack_at(first, 200));
  ASSERT_EQ(actions.on_read.size(), 1U);
  EXPECT_EQ(actions.on_read[0].offset, 200U) << "the follower has chunks from an earlier attempt";
}

TEST_F(Transfer, StartIsIdempotent) { EXPECT_TRUE(sender.start(follower, term).on_read.empty()); }

TEST_F(Transfer, RetransmitsUnacknowledgedChunk) {
  for (std::uint32_t i = 1; i < retry_ticks; ++i) EXPECT_TRUE(sender.tick().on_read.empty());
  const auto actions = sender.tick();
  ASSERT_EQ(actions.on_read.size(), 1U);
  EXPECT_EQ(actions.on_read[0].offset, 0U);
}

TEST_F(Transfer, FailsAfterRepeatedTimeouts) {
  for (int i = 0; i < 1000; ++i) {
    auto actions = sender.tick();
    for (const ReadSnapshot& read : actions.on_read)
      (void)sender.on_read(chunk_read(read.id, first, read.offset));
    if (actions.finished.empty()) continue;
    EXPECT_EQ(actions.finished[0].installed, std::nullopt);
    EXPECT_EQ(sender.start(follower, term).on_read.size(), 1U) << "a failed transfer can be restarted";
    return;
  }
  FAIL() << "the transfer never failed";
}

TEST_F(Transfer, RestartsWhenSnapshotIsReplaced) {
  (void)sender.on_ack(ack_at(first, 100));
  auto actions = sender.on_read(
      {follower, first, first, 100, storage::failure(storage::Fault::not_found, "replaced by a newer one")});
  ASSERT_EQ(actions.on_read.size(), 1U);
  EXPECT_EQ(actions.on_read[0].id, std::nullopt);
  EXPECT_EQ(actions.on_read[0].offset, 0U);
  actions = sender.on_read(chunk_read(std::nullopt, newer, 0));
  ASSERT_EQ(actions.send.size(), 1U);
  EXPECT_EQ(actions.send[0].id, newer);
}

TEST_F(Transfer, ListsSnapshotsToRetain) {
  EXPECT_THAT(sender.in_transfer(), ElementsAre(first));
  ASSERT_EQ(sender.start(NodeId(3), term).on_read.size(), 1U);
  EXPECT_THAT(sender.in_transfer(), ElementsAre(first, std::nullopt))
      << "the latest snapshot has not been read yet";
  (void)sender.on_ack({follower, leader, term, first, 300, true});
  EXPECT_THAT(sender.in_transfer(), ElementsAre(std::nullopt));
}

TEST_F(Transfer, LimitsDistinctSnapshotsInTransfer) {
  const NodeId second(3), third(4);
  EXPECT_EQ(sender.start(second, term).on_read.at(0).id, std::nullopt);
  (void)sender.on_read({second, std::nullopt, newer, 0, Payload("piece")});
  EXPECT_EQ(sender.start(third, term).on_read.at(0).id, newer) << "a third snapshot would exceed the limit";
  (void)sender.on_ack({follower, leader, term, first, 300, true});
  EXPECT_EQ(sender.start(follower, term).on_read.at(0).id, std::nullopt);
}

TEST_F(Transfer, IgnoresStaleAcks) {
  EXPECT_TRUE(sender.on_ack(ack_at(newer, 100)).on_read.empty()) << "different snapshot";
  EXPECT_TRUE(sender.on_ack({follower, leader, Term(6), first, 100, false}).on_read.empty())
      << "different term";
  EXPECT_TRUE(sender.on_ack(ack_at(first, 0)).on_read.empty()) << "unchanged offset";
  EXPECT_TRUE(sender.on_ack({NodeId(3), leader, term, first, 100, false}).on_read.empty())
      << "node without a transfer";
}

TEST_F(Transfer, SendsNothingAfterLosingLeadership) {
  sender.drop_all();
  EXPECT_TRUE(sender.on_ack(ack_at(first, 100)).on_read.empty());
  EXPECT_TRUE(sender.on_read(chunk_read(first, first, 0)).send.empty());
}

}  // namespace
}  // namespace vow::node
