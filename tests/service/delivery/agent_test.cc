// Sessions of agents, which can execute only some commands.
#include "tests/service/delivery/fixture.h"

namespace vow::services {
namespace {

class DeliveryAgent : public DeliveryTest {
 protected:
  static constexpr std::uint64_t agent = 1;
  static constexpr std::uint64_t service = 2;

  void open_agent() {
    const OpenSessionRequest request{.process = "agent", .resources = {{"stock", 1}}, .is_agent = true};
    delivery->open(txn::SessionNumber(agent), request, now);
  }
  static txn::Instruction make_command(txn::Action action, std::uint32_t sequence,
                                       const txn::Preparation& preparation, std::uint64_t voter = 0) {
    return {action, make_xid(sequence), preparation, "stock", txn::SessionNumber(voter)};
  }
  static txn::Instruction make_tcc_commit(std::uint32_t sequence, std::uint64_t voter = 0) {
    return make_command(txn::Action::commit, sequence, make_preparation("-a"), voter);
  }
};

TEST_F(DeliveryAgent, GetsOnlyCommitsAndRollbacksOfPreparedBranches) {
  open_agent();
  enqueue(make_tcc_commit(1));
  enqueue(make_command(txn::Action::prepare, 2, make_preparation("a", 0)));
  enqueue(make_command(txn::Action::rollback, 3, make_preparation("a", 0)));
  delivery->enqueue(make_xid(4), StepKey(), txn::Action::execute_step, "stock", now);
  enqueue(make_commit(5));
  enqueue(make_command(txn::Action::rollback, 6, make_preparation("a")));
  EXPECT_EQ(sequences(agent), (Sequences{5, 6}));

  open(service);
  EXPECT_EQ(sequences(service), (Sequences{1, 2, 3, 4}));
}

TEST_F(DeliveryAgent, GetsNoOtherCommandAsAVoter) {
  open_agent();
  open(service);
  enqueue(make_tcc_commit(1, /*voter=*/agent));
  EXPECT_EQ(sequences(service), Sequences{1});
}

TEST_F(DeliveryAgent, RollbackOfASharedBranchStaysWithItsStatelessParticipant) {
  constexpr std::uint64_t stateless = 3;
  open_agent();
  open(service);
  open(stateless, /*resources=*/{});
  enqueue(make_command(txn::Action::rollback, 1, make_preparation("a", 0), /*voter=*/stateless));

  for (std::uint32_t n = 0; n <= options.max_voter_failures; ++n) {
    const std::vector<Command> received = commands(stateless);
    ASSERT_EQ(received.size(), 1u) << "attempt " << n;
    report(stateless, n == 0 ? reassign_report(received[0]) : failure_report(received[0], "it is busy"));
    advance(1'000);
  }
  EXPECT_EQ(sequences(stateless), Sequences{1});
}

TEST_F(DeliveryAgent, StatelessParticipantGetsOnlyTheOtherCommands) {
  constexpr std::uint64_t stateless = 3;
  const OpenSessionRequest request{.process = "java", .resources = {{"stock", 1}}, .is_stateless = true};
  delivery->open(txn::SessionNumber(stateless), request, now);

  enqueue(make_command(txn::Action::commit, 1, make_preparation("a"), /*voter=*/stateless));
  enqueue(make_tcc_commit(2));
  enqueue(make_command(txn::Action::rollback, 3, make_preparation("a")));
  delivery->enqueue(make_xid(4), StepKey(), txn::Action::execute_step, "stock", now);
  EXPECT_EQ(sequences(stateless), (Sequences{2, 4}));

  open_agent();
  EXPECT_EQ(sequences(agent), (Sequences{1, 3}));
}

class DeliveryTwoAgents : public DeliveryAgent {
 protected:
  static constexpr std::uint64_t other = 3;

  DeliveryTwoAgents() {
    open_agent();
    const OpenSessionRequest request{.process = "other", .resources = {{"stock", 1}}, .is_agent = true};
    delivery->open(txn::SessionNumber(other), request, now);
  }
};

TEST_F(DeliveryTwoAgents, SlowCommandGoesToTheOtherAgentOnce) {
  enqueue(make_commit(1, /*voter=*/agent));
  const Command first = commands(agent).at(0);

  advance(options.hedge_after_ms);
  EXPECT_EQ(sequences(other), Sequences{1});
  advance(3 * options.hedge_after_ms);
  EXPECT_EQ(progress(1).session.value(), other);
  EXPECT_EQ(stock().failing, 0);

  report(agent, success_report(first));
  EXPECT_EQ(take().confirmed.size(), 1u);
}

TEST_F(DeliveryTwoAgents, FrozenAgentGetsOnlyOccasionalCommands) {
  int delayed = 0;
  for (std::uint32_t sequence = 1; sequence <= 100; ++sequence) {
    enqueue(make_commit(sequence));
    if (progress(sequence).session.value() == agent) {
      ++delayed;
      advance(options.hedge_after_ms);
    }
    report(other, success_report(commands(other).at(0)));
    advance(50);
  }
  EXPECT_GE(delayed, 2) << "it must be able to recover";
  EXPECT_LE(delayed, 4);
}

TEST_F(DeliveryAgent, StuckBranchesBlockOnlyNewPreparedBranches) {
  open(service);
  const auto fail_all = [&](const std::string& error) {
    for (const Command& command : commands(service)) report(service, failure_report(command, error));
  };
  const auto is_blocked = [&](const char* branch) {
    return delivery->is_blocked("stock", make_preparation(branch));
  };
  for (std::uint32_t sequence = 1; sequence <= options.max_stuck; ++sequence) {
    enqueue(make_commit(sequence));
    enqueue(make_tcc_commit(100 + sequence));
  }

  for (int attempt = 0; attempt < 6; ++attempt) {
    fail_all("VOW-5223: the branch is lost");
    advance(4'000);
  }
  EXPECT_FALSE(is_blocked("a"));

  for (std::uint32_t sequence = 1; sequence <= options.max_stuck; ++sequence)
    (void)delivery->retry(make_xid(sequence), now);
  fail_all("VOW-5112: permission denied");
  EXPECT_TRUE(is_blocked("a"));
  EXPECT_FALSE(is_blocked("-a"));

  // The block ends soon after the repair, although the backoffs have grown.
  advance(1'100);
  for (const Command& command : commands(service)) report(service, success_report(command));
  EXPECT_FALSE(is_blocked("a"));
}

TEST_F(DeliveryAgent, WaitingTccCommandDoesNotBlockLaterOnes) {
  enqueue(make_tcc_commit(1));
  advance(10);
  enqueue(make_commit(2));

  open_agent();
  EXPECT_EQ(sequences(agent), Sequences{2});
}

TEST_F(DeliveryAgent, FullServiceGetsBothKindsOfCommandsInOrder) {
  options.max_assigned = 1;
  restart();
  open(service);
  for (const txn::Instruction& instruction :
       {make_commit(1), make_commit(2), make_tcc_commit(3), make_commit(4), make_tcc_commit(5)}) {
    enqueue(instruction);
    advance(10);
  }

  for (std::uint32_t sequence = 1; sequence <= 5; ++sequence) {
    const Command command = commands(service).at(0);
    EXPECT_EQ(command.xid.sequence, sequence);
    report(service, success_report(command));
  }
}

TEST_F(DeliveryAgent, IsNoOtherInstanceForARejectedTccCommand) {
  open_agent();
  open(service);
  enqueue(make_tcc_commit(1));
  report(service, reassign_report(commands(service).at(0)));
  EXPECT_EQ(delivery->find_progress(make_xid(1), make_preparation("-a"))->state, CommandState::backing_off);
}

TEST_F(DeliveryAgent, TakesOverThePreparedBranchesOfADeadService) {
  open_agent();
  open(service);
  enqueue(make_commit(1, /*voter=*/service));
  enqueue(make_tcc_commit(2, /*voter=*/service));
  ASSERT_EQ(sequences(service), (Sequences{1, 2}));

  delivery->on_disconnect(txn::SessionNumber(service), 1, now);
  advance(options.disconnect_timeout_ms);
  const std::vector<Command> received = commands(agent);
  ASSERT_EQ(received.size(), 1u);
  EXPECT_EQ(received[0].xid.sequence, 1u);
  EXPECT_FALSE(stock().needs_service);

  report(agent, success_report(received[0]));
  EXPECT_TRUE(stock().needs_service);
  EXPECT_EQ(stock().instances, 1);
  EXPECT_EQ(stock().agents, 1);
  EXPECT_TRUE(delivery->sessions(now).at(0).is_agent);
}

TEST_F(DeliveryAgent, IsReportedOnceIfItExpiresAndNotIfItCloses) {
  open_agent();
  open(service);
  delivery->close(txn::SessionNumber(service), now);
  advance(options.session_timeout_ms);

  const std::vector<Delivery::ExpiredSession> expired = delivery->take_expired();
  ASSERT_EQ(expired.size(), 1u);
  EXPECT_EQ(expired[0].process, "agent");
  EXPECT_EQ(expired[0].resources, std::vector<std::string>{"stock"});
  EXPECT_TRUE(delivery->take_expired().empty());
}

}  // namespace
}  // namespace vow::services
