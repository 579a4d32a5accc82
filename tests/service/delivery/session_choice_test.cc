// Tests the choice of the session that receives a command.
#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

using DeliveryChoice = DeliveryTest;

TEST_F(DeliveryChoice, PrefersVoter) {
  for (const std::uint64_t session : {1, 2, 3}) open(session);
  for (std::uint32_t i = 1; i <= 10; ++i) enqueue(make_commit(i, 2));
  EXPECT_EQ(commands(2).size(), 10u);
}

TEST_F(DeliveryChoice, FallsBackWhenVoterCloses) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  enqueue(make_commit(6, 1));
  EXPECT_EQ(sequences(1, 1), Sequences{5});
  delivery->close(txn::SessionNumber(1), now);
  EXPECT_EQ(sequences(2), (Sequences{5, 6})) << "in-flight commands first, then queued ones";
}

TEST_F(DeliveryChoice, ReassignsOrphansByPolicy) {
  options.policy = Policy::weighted;
  restart();
  open(1);
  delivery->open(txn::SessionNumber(2), {.process = "drained", .resources = {{"stock", 0}}}, now);
  open(3);
  for (std::uint32_t i = 1; i <= 20; ++i) enqueue(make_commit(i, 1));
  delivery->close(txn::SessionNumber(1), now);
  EXPECT_EQ(commands(3).size(), 20u);
}

TEST_F(DeliveryChoice, FirstReassignmentIsImmediate) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  report(1, reassign_report(commands(1).at(0)));
  EXPECT_EQ(sequences(2), Sequences{5});
}

TEST_F(DeliveryChoice, SecondReassignmentBacksOff) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  report(1, reassign_report(commands(1).at(0)));
  report(2, reassign_report(commands(2).at(0)));
  EXPECT_EQ(progress(5).state, CommandState::backing_off);
}

TEST_F(DeliveryChoice, AbandonsFailingVoter) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  for (std::uint32_t n = 1; n <= options.max_voter_failures; ++n) {
    const auto received = commands(1);
    ASSERT_EQ(received.size(), 1u) << "attempt " << n;
    report(1, failure_report(received[0], "its database is down"));
    advance(1'000);
  }
  EXPECT_EQ(sequences(1), Sequences{});
  EXPECT_EQ(sequences(2), Sequences{5});
}

TEST_F(DeliveryChoice, RetriesRotateThroughInstances) {
  options.policies["stock"] = Policy::consistent_hash;
  restart();
  for (std::uint64_t session = 1; session <= 5; ++session) open(session);
  enqueue(make_commit(5));
  std::map<std::uint64_t, int> tried;
  for (int n = 0; n < 5; ++n) {
    const std::uint64_t session = progress(5).session.value();
    ++tried[session];
    report(session, failure_report(commands(session).at(0), "no"));
    advance(2'000);
  }
  EXPECT_EQ(tried.size(), 5u);
}

TEST_F(DeliveryChoice, ResourcePolicyOverridesDefault) {
  options.policy = Policy::least_outstanding;
  options.policies["stock"] = Policy::round_robin;
  restart();
  open(1, {"stock", "mail"});
  open(2, {"stock", "mail"});
  txn::Instruction mail = make_commit(1, 1);
  mail.resource = "mail";
  enqueue(mail);
  enqueue(make_commit(2));
  enqueue(make_commit(3));
  mail = make_commit(4);
  mail.resource = "mail";
  EXPECT_EQ(delivery->sessions(now).at(0).queued, 2u);
  EXPECT_EQ(delivery->sessions(now).at(1).queued, 1u);
  enqueue(mail);
  EXPECT_EQ(delivery->sessions(now).at(1).queued, 2u) << "least outstanding";
}

TEST_F(DeliveryChoice, OverflowWaitsForCapacity) {
  options.max_assigned = 2;
  restart();
  open(1);
  for (std::uint32_t i = 1; i <= 4; ++i) enqueue(make_commit(i, 1));
  EXPECT_EQ(progress(3).state, CommandState::waiting);
  open(2);
  EXPECT_EQ(sequences(2), (Sequences{3, 4}));
  EXPECT_EQ(sequences(1), (Sequences{1, 2}));
}

TEST_F(DeliveryChoice, ReportFreesCapacity) {
  options.max_assigned = 2;
  restart();
  open(1);
  for (std::uint32_t i = 1; i <= 4; ++i) enqueue(make_commit(i, 1));
  const auto received = commands(1);
  report(1, success_report(received.at(0)));
  (void)take();
  EXPECT_EQ(sequences(1), Sequences{3});
}

TEST_F(DeliveryChoice, ReassignsFromSlowSession) {
  open(1);
  open(2);
  for (std::uint32_t i = 1; i <= 4; ++i) enqueue(make_commit(i, 1));
  EXPECT_EQ(sequences(1, 1), Sequences{1});
  poll(1, 0, 60'000);
  advance(options.max_queued_ms - 1);
  EXPECT_EQ(progress(2).session, txn::SessionNumber(1));
  poll(2);
  advance(1);
  EXPECT_EQ(sequences(2), (Sequences{1, 2, 3, 4})) << "the first was in flight and timed out";
}

TEST_F(DeliveryChoice, KeepsCommandWithoutAlternative) {
  open(1);
  enqueue(make_commit(5, 1));
  for (int n = 0; n < 10; ++n) {
    poll(1, 0, 10'000);
    advance(10'000);
  }
  EXPECT_EQ(sequences(1), Sequences{5});
}

TEST_F(DeliveryChoice, WaitsForFirstInstance) {
  enqueue(make_commit(5));
  enqueue(make_commit(6, 44));
  EXPECT_EQ(progress(5).state, CommandState::waiting);
  advance(100'000);
  EXPECT_EQ(stock().backlog, 2u);
  EXPECT_EQ(stock().oldest_ms, 100'000u);
  open(1);
  EXPECT_EQ(sequences(1), (Sequences{5, 6}));
}

TEST_F(DeliveryChoice, ReportsFullBacklog) {
  options.max_backlog = 3;
  restart();
  enqueue(make_commit(1));
  enqueue(make_commit(2));
  EXPECT_FALSE(delivery->is_overloaded("stock"));
  enqueue(make_commit(3));
  EXPECT_TRUE(delivery->is_overloaded("stock"));
  EXPECT_FALSE(delivery->is_overloaded("mail"));
  delivery->cancel(make_xid(2));
  EXPECT_FALSE(delivery->is_overloaded("stock"));
}

}  // namespace
}  // namespace vow::services
