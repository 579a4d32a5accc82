#include "coordinator/service/txn/outcome_waiters.h"

#include <gtest/gtest.h>

namespace vow::services {
namespace {

using txn::Verdict;

const txn::Xid xid{
    .cluster_id = 1, .epoch = 1, .term = 1, .timeout_s = 1, .begin_ms = 1, .session = 1, .sequence = 1};
const txn::Response pending{Verdict::pending};

class WaitersTest : public ::testing::Test {
 protected:
  void wait(OutcomeWaiters::Until until, std::optional<std::uint64_t> until_ms = {}) {
    waiters.add(xid, until, until_ms,
                [this](const txn::Response& response) { responses.push_back(response); });
  }
  // Adds ten waiters to each of many transactions.
  void wait_for_many(std::size_t count, std::uint64_t until_ms) {
    for (std::size_t i = 0; i < count; ++i) {
      txn::Xid other = xid;
      other.begin_ms += i / 10;
      waiters.add(other, OutcomeWaiters::Until::committed, until_ms, [](const txn::Response&) {});
    }
  }
  // Runs a loop iteration with a tick.
  void tick(std::uint64_t now_ms) {
    waiters.tick(now_ms);
    waiters.end_overdue();
  }
  void settle(Verdict verdict, bool finished, std::uint32_t unfinished = 0) {
    waiters.on_outcome({xid, {verdict, txn::Reason::none, unfinished}, finished, {}});
  }
  std::vector<Verdict> verdicts() const {
    std::vector<Verdict> all;
    for (const txn::Response& response : responses) all.push_back(response.verdict);
    return all;
  }

  OutcomeWaiters waiters{[](const txn::Xid&) { return pending; }};
  std::vector<txn::Response> responses;
};

TEST_F(WaitersTest, NotifiesOnDecision) {
  wait(OutcomeWaiters::Until::decided);
  settle(Verdict::committed, false, 2);
  EXPECT_EQ(verdicts(), std::vector{Verdict::committed});
  EXPECT_EQ(responses[0].unfinished, 2u);
  EXPECT_EQ(waiters.size(), 0u);
}

TEST_F(WaitersTest, WaitsForAllBranches) {
  wait(OutcomeWaiters::Until::committed);
  settle(Verdict::committed, false, 1);
  EXPECT_TRUE(responses.empty());
  settle(Verdict::committed, true);
  EXPECT_EQ(verdicts(), std::vector{Verdict::committed});
}

TEST_F(WaitersTest, CommitWaiterLearnsRollbackImmediately) {
  wait(OutcomeWaiters::Until::committed);
  settle(Verdict::rolled_back, false, 2);
  EXPECT_EQ(verdicts(), std::vector{Verdict::rolled_back});
}

TEST_F(WaitersTest, RollbackWaiterWaitsForBranches) {
  wait(OutcomeWaiters::Until::finished);
  settle(Verdict::rolled_back, false, 2);
  EXPECT_TRUE(responses.empty());
  settle(Verdict::rolled_back, true);
  EXPECT_EQ(verdicts(), std::vector{Verdict::rolled_back});
}

TEST_F(WaitersTest, TimesOut) {
  wait(OutcomeWaiters::Until::committed, 1'000);
  wait(OutcomeWaiters::Until::committed, 2'000);
  tick(999);
  EXPECT_TRUE(responses.empty());
  tick(1'100);
  EXPECT_EQ(verdicts(), std::vector{Verdict::pending});
  EXPECT_EQ(waiters.size(), 1u);
}

TEST_F(WaitersTest, ExcessWaiterEndsOldestWait) {
  std::optional<Verdict> oldest;
  waiters.add(xid, OutcomeWaiters::Until::decided, std::nullopt,
              [&](const txn::Response& response) { oldest = response.verdict; });
  for (std::size_t i = 1; i < OutcomeWaiters::max_per_transaction; ++i) wait(OutcomeWaiters::Until::decided);
  EXPECT_FALSE(oldest);

  wait(OutcomeWaiters::Until::decided);
  EXPECT_EQ(oldest, Verdict::pending);

  settle(Verdict::committed, true);
  EXPECT_EQ(verdicts(), std::vector(OutcomeWaiters::max_per_transaction, Verdict::committed));
  EXPECT_EQ(waiters.size(), 0u);
}

TEST_F(WaitersTest, PrincipalCannotEndWaitOfAnother) {
  const RequestContext owner{.caller = std::make_shared<Caller>(Caller{.principal = "cert:orders"})};
  const RequestContext other{.caller = std::make_shared<Caller>(Caller{.principal = "cert:stock"})};
  waiters.add(xid, OutcomeWaiters::Until::decided, std::nullopt,
              with_context(&owner, [this](const txn::Response& response) { responses.push_back(response); }));
  for (std::size_t i = 0; i < 2 * OutcomeWaiters::max_per_transaction; ++i)
    waiters.add(xid, OutcomeWaiters::Until::decided, std::nullopt, with_context(&other, [](const auto&) {}));
  EXPECT_EQ(waiters.size(), 1 + OutcomeWaiters::max_per_transaction);

  settle(Verdict::committed, true);
  EXPECT_EQ(verdicts(), std::vector{Verdict::committed});
}

TEST_F(WaitersTest, SpreadsManyTimeoutsOverIterations) {
  wait_for_many(3 * OutcomeWaiters::batch_size, 1'000);
  tick(0);

  waiters.tick(1'000);
  for (const std::size_t batches_left : {2, 1, 0}) {
    ASSERT_TRUE(waiters.has_overdue());
    waiters.end_overdue();
    EXPECT_EQ(waiters.size(), batches_left * OutcomeWaiters::batch_size);
  }
  EXPECT_FALSE(waiters.has_overdue());
}

TEST_F(WaitersTest, EndsWaitsAsFastAsTheyBegin) {
  wait_for_many(3 * OutcomeWaiters::batch_size, 1'000);
  tick(1'000);
  EXPECT_EQ(waiters.size(), 0u);
}

TEST_F(WaitersTest, OverdueWaitDoesNotEndALaterOne) {
  wait(OutcomeWaiters::Until::decided, 1'000);
  waiters.tick(1'000);
  settle(Verdict::committed, false);
  wait(OutcomeWaiters::Until::finished, 2'000);

  waiters.end_overdue();
  EXPECT_EQ(verdicts(), std::vector{Verdict::committed});
  EXPECT_EQ(waiters.size(), 1u);
}

TEST_F(WaitersTest, EachWaiterHasOwnDeadline) {
  for (const std::uint64_t until_ms : {3'000, 1'000, 2'000}) wait(OutcomeWaiters::Until::committed, until_ms);
  for (const std::size_t count : {1, 2, 3}) {
    tick(count * 1'000 - 1);
    EXPECT_EQ(responses.size(), count - 1);
    tick(count * 1'000 + 50);
    EXPECT_EQ(responses.size(), count);
  }
}

TEST_F(WaitersTest, CallbackCanAddWaiter) {
  waiters.add(xid, OutcomeWaiters::Until::decided, std::nullopt,
              [this](const txn::Response&) { wait(OutcomeWaiters::Until::finished); });
  settle(Verdict::committed, false);
  EXPECT_EQ(waiters.size(), 1u);
  settle(Verdict::committed, true);
  EXPECT_EQ(verdicts(), std::vector{Verdict::committed});
}

TEST_F(WaitersTest, ShutdownCompletesAllWaiters) {
  wait(OutcomeWaiters::Until::decided);
  wait(OutcomeWaiters::Until::finished, 5'000);
  waiters.shutdown([](const txn::Xid&) { return txn::Response{Verdict::unknown}; });
  EXPECT_EQ(verdicts(), (std::vector{Verdict::unknown, Verdict::unknown}));
  tick(10'000);
  EXPECT_EQ(responses.size(), 2u);
}

}  // namespace
}  // namespace vow::services
