// Tests of abort tombstones: unconfirmed rollbacks and session watermarks.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::SizeIs;

class UnconfirmedRollbackTest : public ::testing::Test {
 protected:
  UnconfirmedRollbackTest() {
    (void)leader.vote(prep("a"));
    (void)leader.enlist("b", 11);
    (void)leader.rollback();
    (void)leader.output();
  }
  // Sweeps the whole table.
  void sweep(std::uint64_t now_ms) {
    leader.advance_to(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.sweep(
          now_ms, [&](const OpenBranch& branch) { return branch.preparation.branch.view() == served; });
  }
  Leader leader;
  static constexpr std::uint64_t drop_time_ms = deadline_ms + 60'000;
  std::string served;
};

TEST_F(UnconfirmedRollbackTest, DroppedOneMinuteAfterDeadlineIfUnserved) {
  sweep(drop_time_ms - 1);
  EXPECT_EQ(leader.state(), "rolling_back");
  sweep(drop_time_ms);
  EXPECT_EQ(leader.state(), "unseen");
  const auto events = leader.output().outcome_events;
  ASSERT_THAT(events, SizeIs(1));
  EXPECT_TRUE(events[0].finished);
  EXPECT_EQ(events[0].response, rolled_back(Reason::requested, 1))
      << "the prepared branch remains unfinished";
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::deadline_exceeded))
      << "a late query still gets the outcome";
}

TEST_F(UnconfirmedRollbackTest, KeptWhileAnyBranchIsServed) {
  served = "b";
  sweep(drop_time_ms + 1'000 * hour_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  leader.table.confirm(leader.xid, {branch("b"), Nonce()}, Action::rollback);
  sweep(drop_time_ms + 1'000 * hour_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

constexpr std::uint32_t day_s = 24 * 3600;

class AbortWatermarkTest : public ::testing::Test {
 protected:
  static constexpr std::size_t max_tombstones = 100;
  AbortWatermarkTest() : leader({.max_tombstones = max_tombstones}) {}

  static Xid fabricated_xid(std::uint32_t sequence, std::uint64_t start_time_ms, std::uint32_t session = 1) {
    Xid xid = make_xid(1'000 + sequence);
    xid.begin_ms = start_time_ms;
    xid.timeout_s = day_s;
    xid.session = session;
    return xid;
  }
  // Fills more than half of the tombstone capacity.
  void roll_back_many(std::uint32_t count = max_tombstones / 2 + 1) {
    for (std::uint32_t i = 0; i < count; ++i)
      ASSERT_EQ(leader.table.rollback(fabricated_xid(i, begin_ms), leader.now_ms).verdict,
                Verdict::rolled_back);
    leader.advance_to(leader.now_ms);
  }
  void sweep() {
    for (int calls = 0; calls < 100; ++calls)
      leader.table.sweep(leader.now_ms, [](const OpenBranch&) { return false; });
  }
  Response vote_in(const Xid& xid) {
    Vote vote = leader.make_vote(prep("a"), VoteKind::prepared);
    vote.xid = xid;
    return leader.table.vote(vote, leader.now_ms);
  }
  static constexpr Response below_watermark{Verdict::rolled_back, Reason::too_many_tombstones};

  Leader leader;
};

TEST_F(AbortWatermarkTest, RollsBackEarlierTransactions) {
  roll_back_many();
  EXPECT_EQ(leader.vote(prep("a")), below_watermark);
  EXPECT_EQ(leader.enlist("a", 11), below_watermark);
  EXPECT_EQ(leader.commit({prep("a")}), below_watermark);
  EXPECT_EQ(leader.rollback(), below_watermark);
  EXPECT_EQ(leader.outcome(prep("a")), below_watermark);
  EXPECT_EQ(leader.watch(), below_watermark);
  EXPECT_EQ(leader.state(), "unseen") << "no tombstone is needed";
}

TEST_F(AbortWatermarkTest, NotSetWithinQuota) {
  roll_back_many(max_tombstones / 2);
  EXPECT_EQ(leader.vote(prep("a")), accepted);
}

TEST_F(AbortWatermarkTest, SparesVotedAndLaterTransactions) {
  (void)leader.vote(prep("a"));
  roll_back_many();
  EXPECT_EQ(leader.vote(prep("b")), accepted);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
  const std::uint64_t later_ms = leader.now_ms + 1;
  EXPECT_EQ(vote_in(fabricated_xid(0, later_ms)), accepted);
}

TEST_F(AbortWatermarkTest, SparesOtherSessions) {
  roll_back_many();
  EXPECT_EQ(vote_in(fabricated_xid(0, begin_ms, 2)), accepted);
}

TEST_F(AbortWatermarkTest, ReplacesTombstones) {
  roll_back_many();
  (void)vote_in(fabricated_xid(7'000, leader.now_ms + 1));
  sweep();
  EXPECT_EQ(leader.table.tombstones(), 0u);
  EXPECT_EQ(leader.table.count(State::open), 1u);
  EXPECT_EQ(vote_in(fabricated_xid(0, begin_ms)), below_watermark)
      << "a rolled-back transaction still cannot commit";
}

TEST_F(AbortWatermarkTest, WaitsAtMostOneMinuteForConfirmation) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  roll_back_many();
  const auto sweep_at = [&](std::uint64_t now_ms) {
    leader.advance_to(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.sweep(now_ms, [](const OpenBranch&) { return true; });
  };
  sweep_at(begin_ms + 59'999);
  EXPECT_EQ(leader.state(), "rolling_back");
  sweep_at(begin_ms + 60'000);
  EXPECT_EQ(leader.state(), "unseen") << "the process is reachable but never confirms";
  EXPECT_EQ(leader.outcome(prep("a")).verdict, Verdict::rolled_back);
}

TEST_F(AbortWatermarkTest, KeptUntilLastPossibleDeadline) {
  roll_back_many();
  const Xid last = fabricated_xid(7'000, begin_ms);
  sweep();
  for (std::uint64_t now_ms = last.deadline_ms() - 200; now_ms < last.deadline_ms() + 200; ++now_ms) {
    leader.advance_to(now_ms);
    ASSERT_EQ(vote_in(last).verdict, Verdict::rolled_back) << now_ms - last.deadline_ms();
  }
}

TEST_F(AbortWatermarkTest, BoundsTableDuringBurst) {
  for (std::uint32_t i = 0; i < 100 * max_tombstones; ++i)
    ASSERT_EQ(leader.table.rollback(fabricated_xid(i, begin_ms, 1 + i % 3), leader.now_ms).verdict,
              Verdict::rolled_back);
  EXPECT_LE(leader.table.tombstones(), max_tombstones);
  EXPECT_EQ(vote_in(fabricated_xid(7'000, begin_ms, 4)), accepted);
  for (std::uint32_t i = 0; i < 100 * max_tombstones; ++i)
    ASSERT_EQ(vote_in(fabricated_xid(i, begin_ms, 1 + i % 3)).verdict, Verdict::rolled_back);
}

// Floods the table with rollbacks of fabricated day-long transactions while other sessions commit.
TEST_F(AbortWatermarkTest, BoundsTableDuringFlood) {
  for (std::uint32_t i = 0; i < 1'000 * max_tombstones; ++i) {
    const Xid xid = fabricated_xid(i, leader.now_ms);
    ASSERT_EQ(leader.table.rollback(xid, leader.now_ms).verdict, Verdict::rolled_back);
    ASSERT_LE(leader.table.size(), max_tombstones);
    if (i % 20 != 0) continue;
    (void)leader.output();
    leader.advance_to(leader.now_ms + 500);
    sweep();
    leader.xid = fabricated_xid(i, leader.now_ms, 2 + i % 7);
    leader.decide({prep("a")});
    ASSERT_EQ(leader.state(), "committing");
    leader.confirm(prep("a"), Action::commit);
  }
}

TEST_F(AbortWatermarkTest, NotSetWhenManySessionsHaveFewTombstones) {
  for (std::uint32_t session = 1; session <= 9; ++session) {
    for (std::uint32_t i = 0; i < max_tombstones / 10; ++i)
      ASSERT_EQ(leader.table.rollback(fabricated_xid(i, begin_ms, session), leader.now_ms).verdict,
                Verdict::rolled_back);
  }
  leader.advance_to(leader.now_ms);
  EXPECT_EQ(vote_in(fabricated_xid(7'000, begin_ms, 9)), accepted);
}

TEST(DistantDeadline, IsEnforcedBySweep) {
  Leader leader;
  leader.xid.timeout_s = day_s;
  (void)leader.vote(prep("a"));
  const auto sweep = [&](std::uint64_t now_ms) {
    leader.advance_to(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.sweep(now_ms, [](const OpenBranch&) { return true; });
  };
  sweep(leader.xid.deadline_ms() - 1);
  EXPECT_EQ(leader.state(), "open");
  sweep(leader.xid.deadline_ms());
  EXPECT_EQ(leader.state(), "rolling_back");
  leader.confirm(prep("a"), Action::rollback);
  sweep(leader.xid.deadline_ms() + 1);
  EXPECT_EQ(leader.state(), "unseen");
}

}  // namespace
}  // namespace vow::txn
