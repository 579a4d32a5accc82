// The order, routing and retries of the commands of registered transactions.
#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

TEST_F(RegisteredTest, CommitIsParallelAndCarriesTheLatestData) {
  const txn::SessionNumber session = connect();
  const txn::Xid xid = open_with({{.rows = "a"}, {.rows = "a"}, {.protocol = tcc, .data = "early"}});
  EXPECT_EQ(update(xid, 3, wire::PhaseOne::unchanged, "late")->result, ok);
  const auto reply = conclude(xid, true, 10'000);
  const std::vector<Command> commands = poll(session).commands;
  ASSERT_EQ(commands.size(), 3u);
  EXPECT_EQ(commands[2].resource, "db");
  EXPECT_EQ(commands[2].branch->data, "late");
  EXPECT_TRUE(reply.is_pending());
  for (const Command& command : commands) report_done(session, command);
  node.turn();
  EXPECT_EQ(reply->unfinished, 0);
  EXPECT_TRUE(is_finished(xid));
}

TEST_F(RegisteredTest, CommitOfOnlyAtBranchesRespondsAtTheDecisionAndFinishesLazily) {
  const txn::Xid xid = open_with({{.rows = "a"}});
  EXPECT_EQ(conclude(xid, true, 10'000)->verdict, wire::Verdict::committed);
  EXPECT_EQ(serve(connect()), Ids{1});
  EXPECT_FALSE(is_finished(xid));
  node.advance(1'000);
  EXPECT_TRUE(is_finished(xid));
}

TEST_F(RegisteredTest, WaitForPhaseTwoIsBounded) {
  const auto reply = conclude(open_with({{.protocol = xa}}), true, 500);
  node.advance(500);
  EXPECT_EQ(reply->verdict, wire::Verdict::committed);
  EXPECT_EQ(reply->unfinished, 1);
}

TEST_F(RegisteredTest, RollbackRunsInReverseOrderAndANewLeaderRepeatsIt) {
  const txn::Xid xid = open_with({{.rows = "a"},
                                  {.rows = "b", .resource = "other"},
                                  {.rows = "a"},
                                  {.protocol = tcc},
                                  {.protocol = tcc, .resource = "other"},
                                  {.protocol = xa},
                                  {.protocol = xa}});
  conclude(xid, false);
  EXPECT_EQ(serve(connect()), (Ids{2, 3, 5, 6, 7}));
  restart();
  const txn::SessionNumber session = connect();
  EXPECT_EQ(serve(session), (Ids{2, 3, 5, 6, 7}));
  EXPECT_EQ(serve(session), (Ids{1, 4}));
  EXPECT_TRUE(is_finished(xid));
}

TEST_F(RegisteredTest, SagaAnnotationsRollBackInOneOrderWithTcc) {
  constexpr auto annotation = wire::BranchProtocol::saga_annotation;
  const txn::Xid xid =
      open_with({{.protocol = annotation}, {.protocol = tcc}, {.protocol = annotation, .resource = "other"}});
  conclude(xid, false);
  restart();

  const txn::SessionNumber session = connect();
  for (const std::int64_t branch : {3, 2, 1}) EXPECT_EQ(serve(session), Ids{branch});
  EXPECT_TRUE(is_finished(xid));
}

TEST_F(RegisteredTest, RowsAreReleasedWhileAnotherBranchIsStillPending) {
  const txn::Xid xid = open_with({{.rows = "a"}, {.protocol = tcc, .application = "stopped"}});
  conclude(xid, false);
  node.advance(2'000);
  EXPECT_NE(query("a")->result, ok);
  EXPECT_EQ(serve(connect()), Ids{1});
  EXPECT_NE(query("a")->result, ok);
  node.advance(1'000);
  EXPECT_EQ(query("a")->result, ok);
  EXPECT_THAT(service().show(xid).value().blocked_on, ::testing::HasSubstr("no process that serves db"));
}

TEST_F(RegisteredTest, RegisteringConnectionGetsOnlyTheFirstAttempt) {
  const txn::SessionNumber other = connect("orders", {"db"}, 1), own = connect("orders", {"db"}, 2);
  conclude(open_with({{.protocol = xa, .connection_id = 2}, {.protocol = xa, .connection_id = 2}}), true);
  EXPECT_EQ(serve(own, wire::BranchFailure::retryable), (Ids{1, 2}));
  node.advance(100);
  EXPECT_EQ(serve(other), (Ids{1, 2}));
}

class PreferredSessionTest : public RegisteredTest {
 protected:
  // Opens a session that declares no resources, for a principal that may serve `pattern`.
  txn::SessionNumber connect_as(const std::string& pattern, std::uint64_t connection_id) {
    const access::Grant grant{"cert:" + pattern, bit(access::Role::participant), {pattern}, {}};
    coordinator().admin().change_access(grant, [](const auto& result) { EXPECT_TRUE(result.ok()); });
    node.turn();

    const Caller caller{.principal = grant.principal, .grant = std::make_shared<access::Grant>(grant)};
    const OpenSessionRequest request{.process = "test",
                                     .resources = {},
                                     .caller = std::make_shared<Caller>(caller),
                                     .participant_id = connection_id};
    return coordinator().sessions().open_session(request)->session;
  }
};

TEST_F(PreferredSessionTest, ConnectionIdGivesNoRightToTheResource) {
  const txn::SessionNumber owner = connect("orders", {"db"}, 7);
  const txn::SessionNumber impostor = connect_as("other", 7);
  const txn::SessionNumber permitted = connect_as("db", 8);
  conclude(open_with({{.protocol = tcc, .connection_id = 7}, {.protocol = tcc, .connection_id = 8}}), true);

  EXPECT_EQ(serve(impostor), Ids{});
  EXPECT_EQ(serve(owner), Ids{1});
  EXPECT_EQ(serve(permitted), Ids{2});
}

// A vote may name a session of a later term, whose owner no leader can check yet.
TEST_F(PreferredSessionTest, VoteCannotDirectItsCommandToASessionThatOpensLater) {
  const txn::SessionNumber latest = open_session();
  const txn::SessionNumber next(latest.value() + 1);
  const txn::Xid xid = open();
  const auto defer = []() -> OutcomeCallback { return [](const txn::Response&) {}; };
  (void)coordinator().transactions().vote({xid, preparation("a"), "db", txn::VoteKind::prepared, next, 0},
                                          defer);
  node.turn();
  conclude(xid, true);

  ASSERT_EQ(connect_as("other", 0), next);
  const txn::SessionNumber server = open_session({{"db"}});
  node.turn();
  EXPECT_TRUE(poll(next).commands.empty());
  EXPECT_EQ(poll(server).commands.size(), 1u);
}

TEST(Routes, GrantOfAnApplicationDoesNotCoverTheOverflowQueue) {
  const access::Grant grant{"cert:a", bit(access::Role::participant), {route_name("", any_route)}, {}};
  EXPECT_FALSE(grant.may_serve(overflow_route));
}

TEST_F(RegisteredTest, OnlyAtBranchesGoToOtherApplications) {
  const txn::SessionNumber stranger = connect("stock", {"db"}), native = open_session({{"db"}});
  conclude(open_with({{.rows = "a"}, {.protocol = tcc}, {.protocol = xa}}), true);
  node.advance(1'000);
  EXPECT_EQ(serve(native), Ids{});
  EXPECT_EQ(serve(stranger), Ids{1});
  const txn::SessionNumber without_resources = connect("orders", {});
  node.advance(1'000);
  EXPECT_EQ(serve(without_resources), (Ids{2, 3}));
}

TEST_F(RegisteredTest, SilentParticipantHasFifteenSeconds) {
  const txn::SessionNumber session = connect();
  conclude(open_with({{.protocol = tcc}}), true);
  EXPECT_EQ(poll(session).commands.size(), 1u);
  node.advance(14'000);
  EXPECT_EQ(serve(session), Ids{});
  node.advance(1'000);
  EXPECT_EQ(serve(session), Ids{1});
}

TEST_F(RegisteredTest, PollResponseIsBoundedInBytes) {
  const txn::SessionNumber session = connect();
  conclude(open_with(std::vector<BranchSpec>(8, {.protocol = tcc, .data = std::string(65'536, 'x')})), true);
  EXPECT_EQ(serve(session).size(), 4u);
  EXPECT_EQ(serve(session).size(), 4u);
}

TEST_F(RegisteredTest, PermanentFailureKeepsTheRowsAndIsRetriedSlowly) {
  const txn::SessionNumber session = connect();
  const txn::Xid xid = open_with({{.rows = "a"}});
  const auto reply = conclude(xid, false, 10'000);
  EXPECT_EQ(serve(session, wire::BranchFailure::permanent), Ids{1});
  EXPECT_TRUE(reply->needs_operator);
  EXPECT_EQ(service().problems().at(0).kind, BranchProblem::Kind::blocked);
  node.advance(500);
  EXPECT_EQ(serve(session), Ids{});
  EXPECT_NE(query("a")->result, ok);
  node.advance(1'500);
  EXPECT_EQ(serve(session), Ids{1});
  EXPECT_FALSE(status(xid).needs_operator);
  EXPECT_TRUE(service().problems().empty());
}

TEST_F(RegisteredTest, ForcedBranchIsSkippedByEveryLeader) {
  const txn::Xid xid = open_with({{.rows = "a"}, {.rows = "a"}});
  const auto force = [&](const char* branch) {
    bool is_forced = false;
    force_branch(xid, branch, false, [&](const Result<void, Error>& result) { is_forced = result.ok(); });
    node.turn();
    return is_forced;
  };
  EXPECT_FALSE(force("2"));
  conclude(xid, false);
  EXPECT_FALSE(force("3"));
  EXPECT_TRUE(force("2"));
  EXPECT_EQ(poll(connect()).commands.at(0).branch->branch_id, 1);
  restart();
  EXPECT_EQ(serve(connect()), Ids{1});
  EXPECT_EQ(service().show(xid).value().branches.at(1).state, "forced");
}

TEST_F(RegisteredTest, WithdrawnXaBranchIsNeverCommitted) {
  const txn::SessionNumber session = connect();
  const txn::Xid xid = open_with({{.protocol = xa}, {.protocol = xa}, {.rows = "a"}});
  update(xid, 1, wire::PhaseOne::read_only);
  update(xid, 2, wire::PhaseOne::failed);
  update(xid, 3, wire::PhaseOne::failed);
  conclude(xid, true);
  const std::vector<Command> commands = poll(session).commands;
  ASSERT_EQ(commands.size(), 2u);
  EXPECT_EQ(commands[0].action, txn::Action::rollback);
  EXPECT_EQ(commands[1].action, txn::Action::commit);
  Report unknown{xid, commands[0].key, txn::Action::rollback, false, "XAER_NOTA"};
  unknown.failure = wire::BranchFailure::unknown_branch;
  coordinator().sessions().report(session, unknown);
  report_done(session, commands[1]);
  node.turn();
  EXPECT_TRUE(is_finished(xid));
}

TEST_F(RegisteredTest, LateFailureIsAProblemOnlyAfterACommit) {
  const txn::Xid committed = open_with({{.protocol = xa}}), rolled_back = open_with({{.protocol = xa}});
  conclude(rolled_back, false);
  update(rolled_back, 1, wire::PhaseOne::failed);
  serve(connect(), wire::BranchFailure::unknown_branch);
  EXPECT_TRUE(is_finished(rolled_back));
  EXPECT_TRUE(service().problems().empty());

  conclude(committed, true);
  EXPECT_EQ(update(committed, 1, wire::PhaseOne::failed)->result, wire::BranchResult::not_open);
  EXPECT_EQ(service().problems().at(0).kind, BranchProblem::Kind::failed_after_commit);
  restart();
  EXPECT_EQ(service().problems().at(0).xid, committed);
}

class LargeTransactionTest : public RegisteredTest {
 protected:
  static constexpr std::size_t work_budget = 4, branches = 40;
  LargeTransactionTest() : RegisteredTest(small_budget()) {}
  static CoordinatorOptions small_budget() {
    CoordinatorOptions config = registered_options();
    config.leader.delivery.work_budget = work_budget;
    config.leader.registered.max_branches = branches;
    return config;
  }
  const Delivery& delivery() { return coordinator().leader_state()->delivery(); }
};

TEST_F(LargeTransactionTest, IsSentInBatchesAndDoesNotDelayASmallOne) {
  const std::vector<BranchSpec> specs(branches, {.protocol = xa});
  const txn::Xid xids[] = {open_with(specs), open_with(specs), open_with({{.protocol = xa}})};
  node.set_disk_available(false);
  for (const txn::Xid& xid : xids) conclude(xid, false);
  node.set_disk_available(true);

  EXPECT_TRUE(delivery().find_progress(xids[2], RegisteredKey{1}));
  EXPECT_LT(delivery().undelivered(), branches);
  for (bool has_more = true; has_more;) {
    const std::size_t before = delivery().undelivered();
    has_more = coordinator().turn();
    EXPECT_LE(delivery().undelivered() - before, 2 * work_budget) << "an iteration has two batches";
  }
  EXPECT_EQ(delivery().undelivered(), 2 * branches + 1);
}

TEST_F(LargeTransactionTest, IsFinishedByARecordOfItsOwn) {
  const std::vector<BranchSpec> specs(work_budget, {.protocol = xa});
  const txn::Xid xids[] = {open_with(specs), open_with(specs)};
  for (const txn::Xid& xid : xids) conclude(xid, false);

  for (const txn::Xid& xid : xids) {
    for (std::uint64_t id = 1; id <= work_budget; ++id)
      report_done({}, {txn::Action::rollback, xid, RegisteredKey{id}, "db"});
  }
  node.turn();
  EXPECT_TRUE(is_finished(xids[0]) && is_finished(xids[1]));
  EXPECT_EQ(coordinator().machine().registered().effect().finished.size(), 1u) << "by the last record";
}

class UnknownXaBranchTest : public RegisteredTest {
 protected:
  // Returns the time for which the branch is retried.
  std::uint64_t retry_time_ms(const txn::Xid& xid) {
    const txn::SessionNumber session = connect();
    const std::uint64_t start_ms = node.now().monotonic_ms;
    for (int n = 0; n < 2'000 && !is_finished(xid); ++n) serve(session, wire::BranchFailure::unknown_branch);
    EXPECT_EQ(service().show(xid).value().branches.at(0).state, "unconfirmed");
    EXPECT_EQ(service().problems().at(0).kind, BranchProblem::Kind::unconfirmed);
    EXPECT_EQ(service().counters().unconfirmed, 1u);
    return node.now().monotonic_ms - start_ms;
  }
};

TEST_F(RegisteredTest, FailureAfterACommitIsNeverPresentedAsProbablyCommitted) {
  const txn::Xid xid = open_with({{.protocol = xa}}, 2'000);
  conclude(xid, true);
  update(xid, 1, wire::PhaseOne::failed);
  const txn::SessionNumber session = connect();
  for (int n = 0; n < 2'000 && !is_finished(xid); ++n) {
    serve(session, wire::BranchFailure::unknown_branch);
    const std::vector<BranchProblem> problems = service().problems();
    ASSERT_EQ(problems.size(), 1u);
    ASSERT_EQ(problems[0].kind, BranchProblem::Kind::failed_after_commit);
  }
  const TransactionInfo info = service().show(xid).value();
  EXPECT_FALSE(info.forced.at(0).committed);
  EXPECT_THAT(info.branches.at(0).last_error, ::testing::HasSubstr("failed after the decision"));
}

TEST_F(UnknownXaBranchTest, IsRetriedUntilTheWindowPastTheDeadline) {
  const txn::Xid xid = open_with({{.protocol = xa}}, 2'000);
  conclude(xid, true);
  EXPECT_GE(retry_time_ms(xid), 22'000u);
}

TEST_F(UnknownXaBranchTest, IsRetriedForTheMinimumEvenAfterTheWindow) {
  const txn::Xid xid = open_with({{.protocol = xa}}, 2'000);
  node.advance(30'000);
  EXPECT_GE(retry_time_ms(xid), 5'000u);
}

TEST_F(RegisteredTest, ForcedBranchIsStillShownAsWithdrawn) {
  const txn::Xid xid = open_with({{.protocol = xa}, {.protocol = xa}});
  EXPECT_EQ(update(xid, 1, wire::PhaseOne::failed)->result, ok);
  EXPECT_EQ(conclude(xid, true)->verdict, wire::Verdict::committed);
  force_branch(xid, "1", false, [](const Result<void, Error>&) {});
  node.turn();
  const TransactionInfo shown = service().show(xid).value();
  EXPECT_EQ(shown.forced.size(), 1u);
  EXPECT_EQ(shown.branches.at(0).state, "withdrawn");
}

}  // namespace
}  // namespace vow::services
