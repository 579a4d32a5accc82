// Tests delivery to participants that fail, disconnect or time out.
#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

using DeliveryFailure = DeliveryTest;

TEST_F(DeliveryFailure, FailedCommandBacksOff) {
  open(1);
  enqueue(make_commit(5, 1));
  report(1, failure_report(commands(1).at(0), "database is down"));
  EXPECT_EQ(progress(5).state, CommandState::backing_off);
  EXPECT_EQ(progress(5).attempts, 1u);
  EXPECT_EQ(progress(5).last_error, "database is down");
  EXPECT_GE(progress(5).next_attempt_in_ms, 25u);
  EXPECT_LE(progress(5).next_attempt_in_ms, 50u);
  EXPECT_EQ(stock().failing, 1u);
  advance(100);
  const auto retried = commands(1);
  ASSERT_EQ(retried.size(), 1u);
  EXPECT_EQ(retried[0].attempt, 2u);
  report(1, success_report(retried[0]));
  EXPECT_EQ(stock().failing, 0u);
}

TEST_F(DeliveryFailure, FailingCommandDoesNotDelayOthers) {
  open(1);
  enqueue(make_commit(1, 1));
  std::uint32_t attempts = 0;
  for (std::uint32_t i = 2; i <= 1'000; ++i) {
    enqueue(make_commit(i, 1));
    bool sees_other = false;
    for (const Command& command : commands(1)) {
      if (command.xid == make_xid(1)) {
        report(1, failure_report(command, "never"));
        ++attempts;
      } else {
        report(1, success_report(command));
        sees_other = true;
      }
    }
    EXPECT_TRUE(sees_other) << i;
    advance(100);
  }
  EXPECT_EQ(delivery->undelivered(), 1u);
  EXPECT_EQ(progress(1).attempts, attempts);
  EXPECT_LT(attempts, 20u) << "in 100 s, and doubling from 50 ms to 30 s";
  EXPECT_GT(attempts, 8u);
}

TEST_F(DeliveryFailure, RetryEndsBackoff) {
  open(1);
  enqueue(make_commit(5, 1));
  report(1, failure_report(commands(1).at(0), "database is down"));
  EXPECT_TRUE(delivery->retry(make_xid(5), now));
  EXPECT_EQ(sequences(1), Sequences{5});
  EXPECT_FALSE(delivery->retry(make_xid(6), now)) << "no pending commands";
}

TEST_F(DeliveryFailure, TruncatesError) {
  open(1);
  enqueue(make_commit(5, 1));
  report(1, failure_report(commands(1).at(0), std::string(100'000, 'x')));
  EXPECT_EQ(progress(5).last_error.size(), options.max_error_size);
}

TEST_F(DeliveryFailure, ReassignsWithinSecondOfDisconnect) {
  open(1);
  poll(1);
  enqueue(make_commit(5, 1));
  EXPECT_EQ(sequences(1), Sequences{5});
  open(2);
  poll(2);
  delivery->on_disconnect(txn::SessionNumber(1), 1, now);
  advance(990);
  EXPECT_EQ(progress(5).state, CommandState::in_flight);
  advance(10);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)));
  EXPECT_EQ(sequences(2), Sequences{5});
}

TEST_F(DeliveryFailure, ListenerSessionThatNeverPollsExpiresQuickly) {
  delivery->open(txn::SessionNumber(1), {.process = "gone", .resources = {{"stock", 1}}, .participant_id = 7},
                 now);
  enqueue(make_commit(5, 1));
  open(2);
  advance(1'000);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)));
  EXPECT_EQ(sequences(2), Sequences{5});
}

TEST_F(DeliveryFailure, ReconnectedSessionKeepsCommands) {
  open(1);
  poll(1);
  enqueue(make_commit(5, 1));
  const auto received = commands(1);
  ASSERT_EQ(received.size(), 1u);
  delivery->on_disconnect(txn::SessionNumber(1), 1, now);
  advance(900);
  poll(1, 1'000, 100, 2);  // times out without commands
  (void)take();
  advance(3'000);
  EXPECT_TRUE(delivery->has_session(txn::SessionNumber(1)));
  EXPECT_EQ(progress(5).state, CommandState::in_flight);
  report(1, success_report(received[0]));
  EXPECT_EQ(delivery->undelivered(), 0u);
}

TEST_F(DeliveryFailure, IgnoresCloseOfOldConnection) {
  open(1);
  poll(1, 1'000, 20'000, 1);
  const PollToken held = poll(1, 1'000, 20'000, 2);
  (void)take();
  delivery->on_disconnect(txn::SessionNumber(1), 1, now);
  advance(5'000);
  EXPECT_TRUE(take().polls.empty()) << "its poll " << held.value() << " is still pending";
  EXPECT_TRUE(delivery->has_session(txn::SessionNumber(1)));
}

TEST_F(DeliveryFailure, ReassignsCommandsOfExpiredSession) {
  open(1);
  enqueue(make_commit(5, 1));
  enqueue(make_commit(6, 1));
  EXPECT_EQ(sequences(1, 1), Sequences{5});
  now += 4'000;
  delivery->tick(now);
  open(2);
  EXPECT_EQ(sequences(2), Sequences{});
  advance(options.session_timeout_ms - 4'000);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)));
  EXPECT_EQ(sequences(2), (Sequences{5, 6}));
}

TEST_F(DeliveryFailure, PendingPollCountsAsHeartbeat) {
  open(1);
  poll(1, 10, 30'000);
  advance(30'000 + options.session_timeout_ms - 1);
  EXPECT_TRUE(delivery->has_session(txn::SessionNumber(1)));
  advance(1);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)));
}

TEST_F(DeliveryFailure, CapsPollWait) {
  open(1);
  poll(1, 10, 4'000'000'000u);
  advance(options.max_poll_wait_ms);
  EXPECT_EQ(take().polls.size(), 1u);
}

TEST_F(DeliveryFailure, DuplicateReportIsNotHeartbeat) {
  open(1);
  enqueue(make_commit(5, 1));
  const Command command = commands(1).at(0);
  advance(4'000);
  report(1, success_report(command));
  advance(8'000);
  EXPECT_TRUE(delivery->has_session(txn::SessionNumber(1)));
  report(1, success_report(command));
  advance(2'000);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)))
      << "a session that stops polling must not keep its commands";
}

TEST_F(DeliveryFailure, SessionExpiresAfterTenSeconds) {
  open(1);
  advance(9'999);
  EXPECT_TRUE(delivery->has_session(txn::SessionNumber(1)));
  advance(1);
  EXPECT_FALSE(delivery->has_session(txn::SessionNumber(1)));
}

}  // namespace
}  // namespace vow::services
