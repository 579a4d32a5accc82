// Tests the basic guarantees of Delivery.
#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

TEST_F(DeliveryTest, CommandHasAllFields) {
  open(1);
  enqueue(make_commit(5, 1));
  const auto received = commands(1);
  ASSERT_EQ(received.size(), 1u);
  EXPECT_EQ(received[0].action, txn::Action::commit);
  EXPECT_EQ(received[0].xid, make_xid(5));
  EXPECT_EQ(received[0].key, make_preparation("a"));
  EXPECT_EQ(received[0].resource, "stock");
  EXPECT_EQ(received[0].attempt, 1u);
}

TEST_F(DeliveryTest, HoldsPollUntilCommandArrives) {
  open(1);
  const PollToken token = poll(1);
  EXPECT_TRUE(take().polls.empty());
  enqueue(make_commit(5, 1));
  enqueue(make_commit(6, 1));
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, token);
  EXPECT_EQ(output.polls[0].commands.size(), 2u) << "commands of one iteration share a response";
}

TEST_F(DeliveryTest, PollTimesOutEmpty) {
  open(1);
  const PollToken token = poll(1, 10, 300);
  advance(299);
  EXPECT_TRUE(take().polls.empty());
  advance(1);
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, token);
  EXPECT_EQ(output.polls[0].status, Status::commands);
  EXPECT_TRUE(output.polls[0].commands.empty());
}

TEST_F(DeliveryTest, SecondPollCompletesFirst) {
  open(1);
  const PollToken first = poll(1);
  const PollToken second = poll(1);
  auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, first);
  EXPECT_TRUE(output.polls[0].commands.empty());
  enqueue(make_commit(5, 1));
  output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, second);
}

TEST_F(DeliveryTest, RejectsPollOfUnknownSession) {
  const PollToken token = poll(9);
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, token);
  EXPECT_EQ(output.polls[0].status, Status::no_session);
}

TEST_F(DeliveryTest, RespectsPollBatchSize) {
  open(1);
  for (std::uint32_t i = 1; i <= 5; ++i) enqueue(make_commit(i, 1));
  EXPECT_EQ(sequences(1, 3), (Sequences{1, 2, 3}));
  EXPECT_EQ(sequences(1, 3), (Sequences{4, 5}));
}

TEST_F(DeliveryTest, RespectsInFlightLimit) {
  options.max_in_flight = 2;
  restart();
  open(1);
  for (std::uint32_t i = 1; i <= 3; ++i) enqueue(make_commit(i, 1));
  const auto received = commands(1);
  EXPECT_EQ(received.size(), 2u);
  EXPECT_EQ(sequences(1), Sequences{}) << "nothing until it reports";
  report(1, success_report(received[0]));
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u) << "the poll that is held gets the third";
  EXPECT_EQ(output.polls[0].commands.at(0).xid, make_xid(3));
}

TEST_F(DeliveryTest, ConfirmsOnce) {
  open(1);
  enqueue(make_commit(5, 1));
  const Command command = commands(1).at(0);
  report(1, success_report(command));
  report(1, success_report(command));
  EXPECT_EQ(take().confirmed,
            (std::vector<Delivery::Confirmed>{{make_xid(5), make_preparation("a"), txn::Action::commit}}));
  EXPECT_EQ(delivery->undelivered(), 0u);
  EXPECT_EQ(stock().completed, 1u);
}

TEST_F(DeliveryTest, AcceptsSuccessFromAnySession) {
  enqueue(make_commit(5));
  open(1);
  report(8, success_report({txn::Action::commit, make_xid(5), make_preparation("a"), "stock", 1}));
  EXPECT_EQ(take().confirmed.size(), 1u) << "an initiator may finish its own branches without a command";
}

TEST_F(DeliveryTest, RetriesAfterReportTimeout) {
  open(1);
  enqueue(make_commit(5, 1));
  EXPECT_EQ(commands(1).at(0).attempt, 1u);
  advance(options.report_timeout_ms - 1);
  EXPECT_EQ(sequences(1), Sequences{});
  advance(10);
  const auto retried = commands(1);
  ASSERT_EQ(retried.size(), 1u);
  EXPECT_EQ(retried[0].attempt, 2u);
  EXPECT_NE(progress(5).last_error.find("did not report within 5000 ms"), std::string::npos);
}

TEST_F(DeliveryTest, AcceptsLateSuccess) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  const Command first = commands(1).at(0);
  advance(options.report_timeout_ms);
  EXPECT_EQ(sequences(2), Sequences{5}) << "the other instance gets it";
  report(1, success_report(first));
  EXPECT_EQ(take().confirmed.size(), 1u);
}

TEST_F(DeliveryTest, IgnoresLateFailure) {
  open(1);
  open(2);
  enqueue(make_commit(5, 1));
  const Command first = commands(1).at(0);
  advance(options.report_timeout_ms);
  EXPECT_EQ(sequences(2), Sequences{5});
  report(1, failure_report(first, "too late"));
  EXPECT_EQ(progress(5).state, CommandState::in_flight);
  EXPECT_EQ(progress(5).session, txn::SessionNumber(2));
}

TEST_F(DeliveryTest, EnqueueIsIdempotent) {
  open(1);
  enqueue(make_commit(5, 1));
  (void)commands(1);
  enqueue(make_commit(5, 1));
  EXPECT_EQ(sequences(1), Sequences{});
  EXPECT_EQ(delivery->undelivered(), 1u);
}

TEST_F(DeliveryTest, DistinguishesPreparationsOfBranch) {
  open(1);
  txn::Instruction other = make_commit(5, 1);
  other.preparation = make_preparation("a", 8);
  other.action = txn::Action::rollback;
  enqueue(make_commit(5, 1));
  enqueue(other);
  const auto received = commands(1);
  ASSERT_EQ(received.size(), 2u);
  report(1, success_report(received[1]));
  EXPECT_EQ(
      take().confirmed,
      (std::vector<Delivery::Confirmed>{{make_xid(5), make_preparation("a", 8), txn::Action::rollback}}));
  EXPECT_EQ(progress(5).state, CommandState::in_flight);
}

txn::Instruction make_prepare(std::uint32_t sequence, std::uint64_t voter) {
  return {txn::Action::prepare, make_xid(sequence), make_preparation("a", 0), "stock",
          txn::SessionNumber(voter)};
}

TEST_F(DeliveryTest, CommitReplacesPrepare) {
  open(1);
  enqueue(make_prepare(5, 1));
  const Command prepare = commands(1).at(0);
  enqueue(make_commit(5, 1));
  EXPECT_EQ(delivery->undelivered(), 1u) << "same branch with a new nonce";
  report(1, success_report(prepare));
  EXPECT_TRUE(take().confirmed.empty()) << "a prepare report does not confirm a commit";
  EXPECT_EQ(commands(1).at(0).action, txn::Action::commit);
}

TEST_F(DeliveryTest, RollbackReplacesPrepare) {
  open(1);
  enqueue(make_prepare(5, 1));
  const Command prepare = commands(1).at(0);
  txn::Instruction rollback = make_prepare(5, 1);
  rollback.action = txn::Action::rollback;
  enqueue(rollback);
  report(1, success_report(prepare));
  EXPECT_TRUE(take().confirmed.empty()) << "same preparation, other action";
  const Command command = commands(1).at(0);
  EXPECT_EQ(command.action, txn::Action::rollback);
  report(1, success_report(command));
  EXPECT_EQ(take().confirmed.at(0).action, txn::Action::rollback);
}

TEST_F(DeliveryTest, CommitNeverBecomesRollback) {
  make_checks_throw();
  enqueue(make_commit(5));
  txn::Instruction rollback = make_commit(5);
  rollback.action = txn::Action::rollback;
  EXPECT_THROW(enqueue(rollback), CheckFailed);
}

TEST_F(DeliveryTest, CancelsCommandsInEveryState) {
  open(1);
  for (std::uint32_t i = 1; i <= 4; ++i) enqueue(make_commit(i, 1));
  (void)commands(1, 1);
  const Command second = commands(1, 1).at(0);
  report(1, failure_report(second, "no"));
  txn::Instruction waiting = make_commit(5);
  waiting.resource = "mail";
  enqueue(waiting);
  for (std::uint32_t i = 1; i <= 5; ++i) {
    delivery->cancel(make_xid(i));
    delivery->check_invariants();
  }
  EXPECT_EQ(delivery->undelivered(), 0u);
  advance(60'000);
  report(1, success_report(second));
  EXPECT_TRUE(take().confirmed.empty());
}

TEST_F(DeliveryTest, CancelsSingleBranch) {
  enqueue(make_commit(5));
  txn::Instruction other = make_commit(5);
  other.preparation = make_preparation("b");
  enqueue(other);
  delivery->cancel(make_xid(5), make_preparation("a").branch);
  EXPECT_FALSE(delivery->find_progress(make_xid(5), make_preparation("a")).has_value());
  EXPECT_TRUE(delivery->find_progress(make_xid(5), make_preparation("b")).has_value());
}

TEST_F(DeliveryTest, ClosingSessionCompletesPoll) {
  open(1);
  const PollToken token = poll(1);
  delivery->close(txn::SessionNumber(1), now);
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, token);
  EXPECT_EQ(output.polls[0].status, Status::ended);
}

TEST_F(DeliveryTest, ShutdownCompletesPolls) {
  open(1);
  open(2);
  const PollToken token = poll(2);
  enqueue(make_commit(5, 1));
  (void)delivery->take_output();
  delivery->shutdown();
  const auto output = take();
  ASSERT_EQ(output.polls.size(), 1u);
  EXPECT_EQ(output.polls[0].token, token);
  EXPECT_EQ(output.polls[0].status, Status::ended);
  EXPECT_EQ(delivery->undelivered(), 0u);
  EXPECT_EQ(delivery->session_count(), 0u);
}

TEST_F(DeliveryTest, OmitsUnusedResources) {
  open(1, {"typo"});
  EXPECT_EQ(delivery->resources(now).size(), 1u);
  delivery->close(txn::SessionNumber(1), now);
  EXPECT_TRUE(delivery->resources(now).empty());
}

}  // namespace
}  // namespace vow::services
