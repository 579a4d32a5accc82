#include "coordinator/raft/progress.h"

#include <gtest/gtest.h>

#include "common/base/limits.h"

namespace vow::raft {
namespace {

using State = Progress::State;

TEST(Progress, ProbesOneAppendAtATime) {
  Progress p(Index(10));
  EXPECT_EQ(p.state(), State::probe);
  EXPECT_TRUE(p.can_send());
  p.on_send(Index(10), 0);
  EXPECT_FALSE(p.can_send()) << "the probe is still outstanding";
  EXPECT_FALSE(p.on_heartbeat_reply()) << "no heartbeat was sent since the probe";
  EXPECT_FALSE(p.can_send());
  p.on_heartbeat_sent();
  EXPECT_TRUE(p.on_heartbeat_reply());
  EXPECT_TRUE(p.can_send()) << "a heartbeat response without an ack means that the probe was lost";
  EXPECT_TRUE(p.on_ack(Index(10)));
  EXPECT_EQ(p.state(), State::replicate);
  EXPECT_EQ(p.next(), Index(11));
}

TEST(Progress, CountsTicksWithoutAck) {
  Progress p(Index(8));
  p.tick();
  EXPECT_EQ(p.ticks_unacked(), 0U) << "nothing was sent";
  p.on_send(Index(8), 0);
  p.tick();
  EXPECT_EQ(p.ticks_unacked(), 1U);
  EXPECT_TRUE(p.on_ack(Index(8)));
  p.tick();
  EXPECT_EQ(p.ticks_unacked(), 0U) << "no append is outstanding";
  p.on_send(Index(9), 1);
  p.on_send(Index(10), 1);
  for (int i = 0; i < 3; ++i) p.tick();
  EXPECT_FALSE(p.on_ack(Index(8)));
  EXPECT_EQ(p.ticks_unacked(), 3U) << "a duplicate ack does not show that the disk works";
  EXPECT_TRUE(p.on_ack(Index(9)));
  EXPECT_EQ(p.ticks_unacked(), 0U);
  p.tick();
  p.begin_snapshot();
  p.tick();
  EXPECT_EQ(p.ticks_unacked(), 0U) << "no append is in flight";
}

TEST(Progress, RejectionBacktracksToHint) {
  Progress p(Index(10));
  p.on_send(Index(10), 0);
  EXPECT_TRUE(p.on_reject(Index(10), Index(4)));
  EXPECT_EQ(p.next(), Index(5));
  EXPECT_FALSE(p.on_reject(Index(10), Index(2))) << "a duplicate rejection is stale";
  EXPECT_EQ(p.next(), Index(5));
  EXPECT_TRUE(p.on_reject(Index(4), Index(9))) << "next always decreases by at least one";
  EXPECT_EQ(p.next(), Index(4));
}

TEST(Progress, PipelinesWithinWindow) {
  Progress p(Index(0));
  (void)p.on_ack(Index(0));
  ASSERT_EQ(p.state(), State::replicate);
  std::uint64_t sent = 0;
  while (p.can_send()) p.on_send(Index(++sent), 100);
  EXPECT_EQ(sent, limits::max_inflight_messages);
  EXPECT_TRUE(p.on_ack(Index(10)));
  std::uint64_t more = 0;
  for (; p.can_send(); ++more) p.on_send(Index(++sent), 100);
  EXPECT_EQ(more, 10U) << "each acknowledged append frees one slot";
}

TEST(Progress, WindowIsBoundedInBytes) {
  Progress p(Index(0));
  (void)p.on_ack(Index(0));
  p.on_send(Index(1), limits::max_inflight_bytes);
  EXPECT_FALSE(p.can_send());
}

TEST(Progress, RejectionReturnsToProbe) {
  Progress p(Index(0));
  (void)p.on_ack(Index(5));
  p.on_send(Index(7), 10);
  p.on_send(Index(9), 10);
  EXPECT_FALSE(p.on_reject(Index(3), Index(2))) << "older than the acknowledgement of 5";
  EXPECT_EQ(p.state(), State::replicate);
  EXPECT_TRUE(p.on_reject(Index(7), Index(5)));
  EXPECT_EQ(p.state(), State::probe);
  EXPECT_EQ(p.next(), Index(6)) << "probing restarts after the match index";
}

TEST(Progress, SendsNoAppendsDuringSnapshot) {
  Progress p(Index(10));
  p.begin_snapshot();
  EXPECT_FALSE(p.can_send());
  p.on_heartbeat_sent();
  (void)p.on_heartbeat_reply();
  EXPECT_FALSE(p.can_send());
  p.snapshot_sent(Index(8));
  EXPECT_EQ(p.state(), State::probe);
  EXPECT_EQ(p.next(), Index(9));
}

TEST(Progress, ProbesFromMatchAfterFailedSnapshot) {
  Progress p(Index(10));
  (void)p.on_ack(Index(3));
  p.begin_snapshot();
  p.snapshot_failed();
  EXPECT_EQ(p.state(), State::probe);
  EXPECT_EQ(p.next(), Index(4));
}

TEST(Progress, MatchNeverDecreases) {
  Progress p(Index(0));
  (void)p.on_ack(Index(9));
  EXPECT_FALSE(p.on_ack(Index(4)));
  EXPECT_EQ(p.match(), Index(9));
}

TEST(Progress, DetectsFollowerDataLoss) {
  Progress p(Index(9));
  (void)p.on_ack(Index(9));
  p.begin_snapshot();
  p.snapshot_failed();
  p.on_send(Index(9), 0);
  EXPECT_FALSE(p.on_reject(Index(9), Index(3)));
  EXPECT_TRUE(p.lost_data);
}

}  // namespace
}  // namespace vow::raft
