// The votes of stateless participants, which only another process can finish.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

class UnservedVoteTest : public NodeCoordinatorTest {
 protected:
  explicit UnservedVoteTest(std::uint32_t cluster_version = 1)
      : NodeCoordinatorTest(options(), cluster_version) {}

  // The time from the start of a term in which agents may still be reconnecting.
  static constexpr std::uint64_t reconnect_ms = 5'000;

  txn::SessionNumber open_agent() {
    const OpenSessionRequest request{.process = "agent", .resources = {{"db", 1}}, .is_agent = true};
    return coordinator().sessions().open_session(request)->session;
  }
  static txn::Vote stateless_vote(const txn::Xid& xid, const char* branch = "a") {
    return {.xid = xid,
            .preparation = preparation(branch),
            .resource = "db",
            .vote_kind = txn::VoteKind::prepared,
            .session = txn::SessionNumber(),
            .is_stateless = true};
  }
  txn::Response send(const txn::Vote& request) { return coordinator().transactions().vote(request); }
  txn::Response commit_with_vote(const txn::Xid& xid) {
    responses.clear();
    coordinator().transactions().commit(
        {.xid = xid, .preparations = {preparation("a")}, .votes = {stateless_vote(xid)}},
        [this](const txn::Response& response) { responses.push_back(response); });
    node.turn();
    return responses.at(0);
  }
  static txn::Response unserved(std::uint32_t unfinished) {
    return {Verdict::rolled_back, txn::Reason::resource_unserved, unfinished};
  }
};

TEST_F(UnservedVoteTest, IsUnknownDuringTheFirstFiveSecondsOfATerm) {
  const txn::Xid xid = begin();
  node.advance(reconnect_ms - 50);
  EXPECT_EQ(send(stateless_vote(xid)).verdict, Verdict::unknown);
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::unknown);
  EXPECT_EQ(outcome(xid), Verdict::open);

  node.advance(50);
  EXPECT_EQ(commit_with_vote(xid), unserved(0));
}

TEST_F(UnservedVoteTest, IsAcceptedOnceTheAgentHasReconnected) {
  node.advance(reconnect_ms);
  node.restart_as_leader();
  const txn::Xid xid = begin();
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::unknown);

  const txn::SessionNumber agent = open_agent();
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::committed);
  EXPECT_EQ(poll(agent).commands.at(0).action, txn::Action::commit);
}

TEST_F(UnservedVoteTest, AProcessThatServesOnlyActionsIsNoAgent) {
  node.advance(reconnect_ms);
  const OpenSessionRequest request{.process = "java", .resources = {{"db", 1}}, .is_stateless = true};
  ASSERT_TRUE(coordinator().sessions().open_session(request));
  EXPECT_EQ(send(stateless_vote(begin())), unserved(0));
}

TEST_F(UnservedVoteTest, ATryNeedsNoAgent) {
  node.advance(reconnect_ms);
  EXPECT_EQ(send(stateless_vote(begin(), "-a")).verdict, Verdict::accepted);
}

TEST_F(UnservedVoteTest, RollsBackTheWholeTransactionForGood) {
  node.advance(reconnect_ms);
  const txn::Xid xid = begin();
  ASSERT_EQ(vote(xid, "b"), Verdict::accepted) << "a voter that finishes its own branch needs no instance";
  EXPECT_EQ(send(stateless_vote(xid)), unserved(1));

  open_agent();
  EXPECT_EQ(send(stateless_vote(xid)), unserved(1));
  EXPECT_EQ(commit_with_vote(xid), unserved(1));
}

TEST_F(UnservedVoteTest, OnlyAPreparedBranchNeedsAnInstance) {
  node.advance(reconnect_ms);
  txn::Vote request = stateless_vote(begin());
  request.vote_kind = txn::VoteKind::read_only;
  EXPECT_EQ(send(request).verdict, Verdict::accepted);
}

TEST_F(UnservedVoteTest, RepetitionKeepsItsResponseAfterTheAgentHasDied) {
  node.advance(reconnect_ms);
  const txn::SessionNumber agent = open_agent();
  const txn::Xid xid = begin();
  ASSERT_EQ(send(stateless_vote(xid)).verdict, Verdict::accepted);
  coordinator().sessions().close_session(agent);

  EXPECT_EQ(send(stateless_vote(xid)).verdict, Verdict::accepted);
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::committed);
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::committed);
  EXPECT_EQ(send(stateless_vote(xid)).verdict, Verdict::committed);

  node.restart_as_leader();
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::committed);
  node.advance(reconnect_ms);
  EXPECT_EQ(commit_with_vote(xid).verdict, Verdict::committed);
}

TEST_F(UnservedVoteTest, XidThatCannotCommitGetsItsUsualResponse) {
  txn::Xid foreign = begin();
  ++foreign.cluster_id;
  EXPECT_EQ(send(stateless_vote(foreign)).verdict, Verdict::wrong_cluster);

  const txn::Xid earlier = begin();
  node.restart_as_leader();
  EXPECT_EQ(send(stateless_vote(earlier)).reason, txn::Reason::leader_changed);
}

// A stateless participant has enlisted the branch `a` through a session that serves no resource.
class StatelessSharingTest : public UnservedVoteTest {
 protected:
  void SetUp() override {
    node.advance(reconnect_ms);
    holder = open_session();
    xid = begin();
    const txn::Enlistment enlistment{xid, preparation("a").branch, "db", holder, enlistment_number};
    ASSERT_EQ(coordinator().transactions().enlist(enlistment).verdict, Verdict::accepted);
  }

  void request_commit() {
    coordinator().transactions().commit(
        {.xid = xid, .preparations = {preparation("a", 0)}},
        [this](const txn::Response& response) { responses.push_back(response); });
    node.turn();
  }
  txn::Response send_shared_vote() {
    txn::Vote shared = stateless_vote(xid);
    shared.enlistment = enlistment_number;
    return send(shared);
  }

  static constexpr std::uint64_t enlistment_number = 7;
  txn::SessionNumber holder;
  txn::Xid xid;
};

TEST_F(StatelessSharingTest, HolderPreparesAndAgentCommits) {
  const txn::SessionNumber agent = open_agent();
  request_commit();
  EXPECT_EQ(poll(holder).commands.at(0).action, txn::Action::prepare);

  EXPECT_EQ(send_shared_vote().verdict, Verdict::accepted);
  node.turn();
  EXPECT_EQ(responses.at(0).verdict, Verdict::committed);
  EXPECT_EQ(poll(agent).commands.at(0).action, txn::Action::commit);
}

TEST_F(StatelessSharingTest, VoteNeedsAnAgent) {
  request_commit();
  EXPECT_EQ(send_shared_vote().reason, txn::Reason::resource_unserved);
  EXPECT_EQ(outcome(xid), Verdict::rolled_back);
}

TEST_F(StatelessSharingTest, EndOfTheSessionRollsBackWithoutACommand) {
  open_agent();
  coordinator().sessions().close_session(holder);
  node.advance(1'000);
  request_commit();
  node.advance(700);

  const txn::Response finished{Verdict::rolled_back, txn::Reason::enlistment_mismatch, 0};
  EXPECT_EQ(responses.at(0), finished);
  EXPECT_EQ(send_shared_vote(), finished);
}

TEST_F(StatelessSharingTest, BranchSurvivesTheGapBetweenTwoSessions) {
  open_agent();
  coordinator().sessions().close_session(holder);
  node.advance(1'000);
  EXPECT_EQ(send_shared_vote().verdict, Verdict::accepted);
}

TEST_F(StatelessSharingTest, RollbackDoesNotWaitForAnEndedSession) {
  roll_back(xid, 5'000);
  coordinator().sessions().close_session(holder);
  node.advance(1'700);
  EXPECT_EQ(responses.at(0), (txn::Response{Verdict::rolled_back, txn::Reason::requested, 0}));
}

TEST_F(StatelessSharingTest, HolderGetsALostCommandAgain) {
  request_commit();
  ASSERT_EQ(poll(holder).commands.size(), 1U);

  node.advance(coordinator().leader_state()->delivery().options().report_timeout_ms);
  EXPECT_EQ(poll(holder).commands.at(0).action, txn::Action::prepare);
}

TEST_F(StatelessSharingTest, CommitIsPendingWhileTheVoteIsOutstanding) {
  request_commit();
  node.advance(1'100);
  EXPECT_EQ(responses.at(0).verdict, Verdict::pending);
}

class UnservedHistoryTest : public UnservedVoteTest {
 protected:
  explicit UnservedHistoryTest(std::uint32_t cluster_version = 1) : UnservedVoteTest(cluster_version) {}

  struct RollbackReasons final : HistorySink {
    void rolled_back(const RecentTransactions::Entry& entry) override {
      reasons.push_back(entry.response.reason);
    }
    std::vector<txn::Reason> reasons;
  };

  // Rolls back one transaction for lack of an agent.
  void reject_vote() {
    node.restart();
    coordinator().set_history(history);
    node.run_until_leader();
    node.advance(reconnect_ms);
    EXPECT_EQ(commit_with_vote(begin()), unserved(0));
  }

  RollbackReasons history;
};

TEST_F(UnservedHistoryTest, StoresAnOlderReasonBeforeClusterVersionTwo) {
  reject_vote();
  EXPECT_THAT(history.reasons, ::testing::ElementsAre(txn::Reason::vote_refused));
}

class UnservedHistoryAfterUpgradeTest : public UnservedHistoryTest {
 protected:
  UnservedHistoryAfterUpgradeTest() : UnservedHistoryTest(/*cluster_version=*/2) {}
};

TEST_F(UnservedHistoryAfterUpgradeTest, StoresItsOwnReason) {
  reject_vote();
  EXPECT_THAT(history.reasons, ::testing::ElementsAre(txn::Reason::resource_unserved));
}

TEST_F(UnservedVoteTest, ResourceWithManyStuckBranchesTakesNoNewOne) {
  node.advance(reconnect_ms);
  const txn::SessionNumber session = open_session({{"a"}});
  for (int n = 0; n < 20; ++n) commit(begin_with_votes());
  for (int attempt = 0; attempt < 3; ++attempt) {
    node.advance(500);
    for (const Command& command : poll(session).commands)
      coordinator().sessions().report(session,
                                      {command.xid, command.key, command.action, false, "denied", false});
  }

  const txn::Xid xid = begin();
  EXPECT_EQ(vote(xid, "b"), Verdict::accepted);
  EXPECT_EQ(vote(xid, "a"), Verdict::rolled_back);
}

TEST_F(UnservedVoteTest, VoteNeedsTheTableIdOfTheAgent) {
  node.advance(reconnect_ms);
  ReconcileRequest request;
  request.scan.resource = "db";
  request.scan.table_id = 7;
  request.scan.__set_is_agent(true);
  ASSERT_TRUE(coordinator().sessions().reconcile(request).ok());
  open_agent();
  node.advance(500);

  const auto vote_in = [&](std::int64_t table_id) {
    txn::Vote own = stateless_vote(begin());
    own.table_id = table_id;
    return send(own);
  };
  EXPECT_EQ(vote_in(7).verdict, Verdict::accepted);
  EXPECT_EQ(vote_in(8), unserved(0));

  node.advance(1'000);
  EXPECT_THAT(
      findings(),
      ::testing::Contains(::testing::HasSubstr("A stateless participant is connected to another database")));
}

}  // namespace
}  // namespace vow::services
