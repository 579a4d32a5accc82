// Global row locks on the leader: waits, their early ends, and queries.
#include <ctime>

#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

TEST_F(RegisteredTest, ConflictWaitsBrieflyAndNamesTheHolder) {
  const txn::Xid holder = open_with({{.rows = "ab"}, {.rows = "b"}}), waiter = open();
  const BranchReply reply = add(waiter, 1, {.rows = "cb"});
  node.advance(450);
  EXPECT_TRUE(reply.is_pending());
  node.advance(50);
  EXPECT_EQ(reply->result, wire::BranchResult::locked);
  EXPECT_EQ(reply->holder, to_string(holder));
  for (const std::string& part : {to_string(holder), std::string("checkout"), std::string("account:ab")})
    EXPECT_THAT(reply->message, ::testing::HasSubstr(part));
  EXPECT_EQ(query("c")->result, ok);
  EXPECT_EQ(add(waiter, 1, {.rows = "a", .may_wait = false})->result, wire::BranchResult::locked);
  EXPECT_EQ(service().counters().lock_conflicts, 2u);
  EXPECT_EQ(coordinator().leader_state()->ledger().charged()[Limit::registered], 0u);
}

TEST_F(RegisteredTest, WaitEndsOnTimeBetweenTicks) {
  open_with({{.rows = "a"}});
  const auto wake_after = [&](std::uint64_t ms) {
    coordinator().wake({.monotonic_ms = node.now().monotonic_ms + ms, .wall_ms = node.now().wall_ms + ms});
    node.turn();
  };
  wake_after(20);
  const BranchReply reply = add(open(), 1, {.rows = "a"});
  node.advance(500);
  wake_after(19);
  ASSERT_TRUE(reply.is_pending());
  EXPECT_EQ(coordinator().timer_delay_ms().value_or(0), 1u);
  wake_after(20);
  ASSERT_FALSE(reply.is_pending());
  EXPECT_EQ(reply->result, wire::BranchResult::locked);
  EXPECT_FALSE(coordinator().timer_delay_ms().has_value());
}

TEST_F(RegisteredTest, FreedRowGoesToTheOldestRequestWithOneRecord) {
  const txn::Xid holder = open_with({{.rows = "a"}}), younger = open(), older = open();
  const BranchReply first = add(older, 1, {.rows = "a"}), second = add(younger, 1, {.rows = "a"});
  const std::uint64_t records = coordinator().leader_state()->context().local.replica.stats().records;
  conclude(holder, true);
  EXPECT_EQ(first->result, ok);
  EXPECT_TRUE(second.is_pending());
  EXPECT_EQ(coordinator().leader_state()->context().local.replica.stats().records, records + 2);
  conclude(older, true);
  EXPECT_EQ(second->result, ok);
}

TEST_F(RegisteredTest, RequestThatLosesAtApplyTimeWaitsToo) {
  const txn::Xid winner = open(), loser = open();
  node.set_disk_available(false);
  const BranchReply first = add(winner, 1, {.rows = "a"}), second = add(loser, 1, {.rows = "a"});
  node.set_disk_available(true);
  EXPECT_EQ(first->result, ok);
  EXPECT_TRUE(second.is_pending());
  conclude(winner, true);
  EXPECT_EQ(second->result, ok);
}

TEST_F(RegisteredTest, RollbackOfTheHolderEndsTheWaitButKeepsTheRows) {
  const txn::Xid holder = open_with({{.rows = "a"}}), waiter = open();
  const BranchReply reply = add(waiter, 1, {.rows = "a"});
  const auto rollback = conclude(holder, false, 10'000);
  EXPECT_EQ(reply->result, wire::BranchResult::holder_rolling_back);
  EXPECT_EQ(add(waiter, 1, {.rows = "a"})->result, wire::BranchResult::holder_rolling_back);

  const txn::SessionNumber session = connect();
  const Command command = poll(session).commands.at(0);
  node.set_disk_available(false);
  report_done(session, command);
  node.turn();
  EXPECT_TRUE(rollback.is_pending());
  EXPECT_EQ(status(holder).unfinished, 1);
  node.set_disk_available(true);
  EXPECT_EQ(rollback->unfinished, 0);
  EXPECT_EQ(add(waiter, 1, {.rows = "a"})->result, ok);
}

TEST_F(RegisteredTest, WaitThatWouldCloseACycleIsRejected) {
  const txn::Xid a = open_with({{.rows = "a"}}), b = open_with({{.rows = "b"}}),
                 c = open_with({{.rows = "c"}});
  const BranchReply first = add(a, 2, {.rows = "b"}), second = add(b, 2, {.rows = "c"});
  EXPECT_EQ(add(c, 2, {.rows = "a"})->result, wire::BranchResult::deadlock);
  EXPECT_TRUE(first.is_pending() && second.is_pending());
}

TEST_F(RegisteredTest, QueryLocksNothingAndIgnoresOwnRows) {
  const txn::Xid holder = open_with({{.rows = "a"}});
  EXPECT_EQ(query("ba")->holder, to_string(holder));
  EXPECT_EQ(query("ba", holder)->result, ok);
  EXPECT_EQ(add(open(), 1, {.rows = "b"})->result, ok);
}

// Retrying every waiter after every record would take nine million steps.
TEST_F(RegisteredTest, BatchOfRecordsRetriesEachWaiterOnce) {
  const txn::Xid holder = open_with({{.rows = "a"}}), waiter = open();
  node.set_disk_available(false);
  BranchReply last;
  for (int n = 0; n < 3'000; ++n) {
    add(waiter, 1, {.rows = "a"});
    last = add(holder, 1, {.rows = "a"});
  }
  const std::clock_t start = std::clock();
  node.set_disk_available(true);
  EXPECT_LT(std::clock() - start, CLOCKS_PER_SEC);
  node.advance(500);
  EXPECT_EQ(last->result, ok);
}

class RowPacingTest : public RegisteredTest {
 protected:
  RowPacingTest() : RegisteredTest(large_options()) { call_from("10.0.0.1"); }
  static CoordinatorOptions large_options() {
    CoordinatorOptions config = registered_options();
    config.leader.registered.max_rows = 50'000;
    return config;
  }

  const std::string many_rows_ = std::string(50'000, 'a');
};

TEST_F(RowPacingTest, FloodOfLargeQueriesDelaysOnlyTheLargeRequestsOfItsHost) {
  std::vector<BranchReply> flood;
  for (int n = 0; n < 42; ++n) flood.push_back(query(many_rows_));
  EXPECT_EQ(flood[0]->result, ok);
  EXPECT_TRUE(flood[1].is_pending() && flood[40].is_pending());
  EXPECT_EQ(flood[41].error().code, Code::overloaded);
  EXPECT_EQ(coordinator().timer_delay_ms().value_or(0), 90u);
  EXPECT_EQ(query("a")->result, ok);
  call_from("10.0.0.2");
  EXPECT_EQ(query(many_rows_)->result, ok);

  node.advance(100);
  EXPECT_EQ(flood[1]->result, ok);
  EXPECT_TRUE(flood[2].is_pending());
  cancel_calls();
  EXPECT_EQ(flood[2].error().code, Code::overloaded);
}

TEST_F(RowPacingTest, LargeRegistrationsArePacedExceptForRetries) {
  const txn::Xid xid = open();
  const BranchSpec large{.rows = std::string(10'000, 'a')};
  EXPECT_EQ(add(xid, 1, large)->result, ok);
  const BranchReply second = add(xid, 2, large);
  EXPECT_EQ(add(xid, 1, large)->result, ok);
  node.advance(50);
  EXPECT_TRUE(second.is_pending());
  node.advance(50);
  EXPECT_EQ(second->result, ok);
}

TEST(RowPacer, ShutdownCompletesTheQueuedCalls) {
  RowPacer pacer;
  int started = 0, failed = 0;
  for (int n = 0; n < 3; ++n) {
    RowPacer::Job job;
    job.done = [&](const Result<wire::BranchResponse, Error>&) { ++failed; };
    job.run = [&](const Callback<wire::BranchResponse>&) { ++started; };
    pacer.add(std::move(job), 100'000, 0);
  }
  pacer.shutdown(leadership_lost());
  EXPECT_EQ(started, 1);
  EXPECT_EQ(failed, 2);
}

}  // namespace
}  // namespace vow::services
