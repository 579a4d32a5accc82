// Tests of abort tombstones: unconfirmed rollbacks and session watermarks.
#include <gmock/gmock.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;
using ::testing::SizeIs;

class AnUnconfirmedRollback : public ::testing::Test {
 protected:
  AnUnconfirmedRollback() {
    (void)leader.vote(prep("a"));
    (void)leader.enlist("b", 11);
    (void)leader.rollback();
    (void)leader.output();
  }
  // Sweeps the whole table.
  void look_round(std::uint64_t now_ms) {
    leader.time_is(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.look_round(
          now_ms, [&](const OpenBranch& branch) { return branch.preparation.branch.view() == served; });
  }
  Leader leader;
  static constexpr std::uint64_t given_up_ms = deadline_ms + 60'000;
  std::string served;
};

TEST_F(AnUnconfirmedRollback, DroppedOneMinuteAfterDeadlineIfUnserved) {
  look_round(given_up_ms - 1);
  EXPECT_EQ(leader.state(), "rolling_back");
  look_round(given_up_ms);
  EXPECT_EQ(leader.state(), "unseen");
  const auto settled = leader.output().settled;
  ASSERT_THAT(settled, SizeIs(1));
  EXPECT_TRUE(settled[0].finished);
  EXPECT_EQ(settled[0].answer, rolled_back(Reason::asked, 2)) << "the branches remain unfinished";
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::past_deadline)) << "a late query still gets the outcome";
}

TEST_F(AnUnconfirmedRollback, KeptWhileAnyBranchIsServed) {
  served = "b";
  look_round(given_up_ms + 1'000 * hour_ms);
  EXPECT_EQ(leader.state(), "rolling_back");
  leader.table.confirm(leader.xid, {branch("b"), Nonce()}, Action::rollback);
  look_round(given_up_ms + 1'000 * hour_ms);
  EXPECT_EQ(leader.state(), "unseen");
}

constexpr std::uint32_t day_s = 24 * 3600;

class ASessionWithTooManyMarks : public ::testing::Test {
 protected:
  static constexpr std::size_t marks_max = 100;
  ASessionWithTooManyMarks() : leader({.marks_max = marks_max}) {}

  static Xid made_up(std::uint32_t sequence, std::uint64_t begun_ms, std::uint32_t session = 1) {
    Xid xid = xid_of(1'000 + sequence);
    xid.begin_ms = begun_ms;
    xid.timeout_s = day_s;
    xid.session = session;
    return xid;
  }
  // Fills more than half of the tombstone capacity.
  void roll_back_many(std::uint32_t count = marks_max / 2 + 1) {
    for (std::uint32_t i = 0; i < count; ++i)
      ASSERT_EQ(leader.table.rollback(made_up(i, begin_ms), leader.now_ms).verdict, Verdict::rolled_back);
    leader.time_is(leader.now_ms);
  }
  void look_round() {
    for (int calls = 0; calls < 100; ++calls)
      leader.table.look_round(leader.now_ms, [](const OpenBranch&) { return false; });
  }
  Answer vote_in(const Xid& xid) {
    Vote vote = leader.vote_of(prep("a"), Ballot::prepared);
    vote.xid = xid;
    return leader.table.vote(vote, leader.now_ms);
  }
  static constexpr Answer ended{Verdict::rolled_back, Reason::too_many_rolled_back};

  Leader leader;
};

TEST_F(ASessionWithTooManyMarks, RollsBackEarlierTransactions) {
  roll_back_many();
  EXPECT_EQ(leader.vote(prep("a")), ended);
  EXPECT_EQ(leader.enlist("a", 11), ended);
  EXPECT_EQ(leader.commit({prep("a")}), ended);
  EXPECT_EQ(leader.rollback(), ended);
  EXPECT_EQ(leader.outcome(prep("a")), ended);
  EXPECT_EQ(leader.watch(), ended);
  EXPECT_EQ(leader.state(), "unseen") << "no tombstone is needed";
}

TEST_F(ASessionWithTooManyMarks, NotSetWithinQuota) {
  roll_back_many(marks_max / 2);
  EXPECT_EQ(leader.vote(prep("a")), taken);
}

TEST_F(ASessionWithTooManyMarks, SparesVotedAndLaterTransactions) {
  (void)leader.vote(prep("a"));
  roll_back_many();
  EXPECT_EQ(leader.vote(prep("b")), taken);
  EXPECT_EQ(leader.commit({prep("a"), prep("b")}), pending);
  const std::uint64_t later_ms = leader.now_ms + 1;
  EXPECT_EQ(vote_in(made_up(0, later_ms)), taken);
}

TEST_F(ASessionWithTooManyMarks, SparesOtherSessions) {
  roll_back_many();
  EXPECT_EQ(vote_in(made_up(0, begin_ms, 2)), taken);
}

TEST_F(ASessionWithTooManyMarks, ReplacesTombstones) {
  roll_back_many();
  (void)vote_in(made_up(7'000, leader.now_ms + 1));
  look_round();
  EXPECT_EQ(leader.table.marks(), 0u);
  EXPECT_EQ(leader.table.count(State::open), 1u);
  EXPECT_EQ(vote_in(made_up(0, begin_ms)), ended) << "a rolled-back transaction still cannot commit";
}

TEST_F(ASessionWithTooManyMarks, WaitsAtMostOneMinuteForConfirmation) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  roll_back_many();
  const auto look_round_at = [&](std::uint64_t now_ms) {
    leader.time_is(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.look_round(now_ms, [](const OpenBranch&) { return true; });
  };
  look_round_at(begin_ms + 59'999);
  EXPECT_EQ(leader.state(), "rolling_back");
  look_round_at(begin_ms + 60'000);
  EXPECT_EQ(leader.state(), "unseen") << "the process is reachable but never confirms";
  EXPECT_EQ(leader.outcome(prep("a")).verdict, Verdict::rolled_back);
}

TEST_F(ASessionWithTooManyMarks, KeptUntilLastPossibleDeadline) {
  roll_back_many();
  const Xid last = made_up(7'000, begin_ms);
  look_round();
  for (std::uint64_t now_ms = last.deadline_ms() - 200; now_ms < last.deadline_ms() + 200; ++now_ms) {
    leader.time_is(now_ms);
    ASSERT_EQ(vote_in(last).verdict, Verdict::rolled_back) << now_ms - last.deadline_ms();
  }
}

TEST_F(ASessionWithTooManyMarks, BoundsTableDuringBurst) {
  for (std::uint32_t i = 0; i < 100 * marks_max; ++i)
    ASSERT_EQ(leader.table.rollback(made_up(i, begin_ms, 1 + i % 3), leader.now_ms).verdict,
              Verdict::rolled_back);
  EXPECT_LE(leader.table.marks(), marks_max);
  EXPECT_EQ(vote_in(made_up(7'000, begin_ms, 4)), taken);
  for (std::uint32_t i = 0; i < 100 * marks_max; ++i)
    ASSERT_EQ(vote_in(made_up(i, begin_ms, 1 + i % 3)).verdict, Verdict::rolled_back);
}

// Floods the table with rollbacks of fabricated day-long transactions while other sessions commit.
TEST_F(ASessionWithTooManyMarks, BoundsTableDuringFlood) {
  for (std::uint32_t i = 0; i < 1'000 * marks_max; ++i) {
    const Xid one = made_up(i, leader.now_ms);
    ASSERT_EQ(leader.table.rollback(one, leader.now_ms).verdict, Verdict::rolled_back);
    ASSERT_LE(leader.table.size(), marks_max);
    if (i % 20 != 0) continue;
    (void)leader.output();
    leader.time_is(leader.now_ms + 500);
    look_round();
    leader.xid = made_up(i, leader.now_ms, 2 + i % 7);
    leader.decide({prep("a")});
    ASSERT_EQ(leader.state(), "committing");
    leader.confirm(prep("a"), Action::commit);
  }
}

TEST_F(ASessionWithTooManyMarks, NotSetWhenManySessionsHaveFewTombstones) {
  for (std::uint32_t session = 1; session <= 9; ++session) {
    for (std::uint32_t i = 0; i < marks_max / 10; ++i)
      ASSERT_EQ(leader.table.rollback(made_up(i, begin_ms, session), leader.now_ms).verdict,
                Verdict::rolled_back);
  }
  leader.time_is(leader.now_ms);
  EXPECT_EQ(vote_in(made_up(7'000, begin_ms, 9)), taken);
}

TEST(AFarDeadline, IsEnforcedBySweep) {
  Leader leader;
  leader.xid.timeout_s = day_s;
  (void)leader.vote(prep("a"));
  const auto look_round = [&](std::uint64_t now_ms) {
    leader.time_is(now_ms);
    for (int calls = 0; calls < 100; ++calls)
      leader.table.look_round(now_ms, [](const OpenBranch&) { return true; });
  };
  look_round(leader.xid.deadline_ms() - 1);
  EXPECT_EQ(leader.state(), "open");
  look_round(leader.xid.deadline_ms());
  EXPECT_EQ(leader.state(), "rolling_back");
  leader.confirm(prep("a"), Action::rollback);
  look_round(leader.xid.deadline_ms() + 1);
  EXPECT_EQ(leader.state(), "unseen");
}

}  // namespace
}  // namespace vow::txn
