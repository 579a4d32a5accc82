// Begin, conclusion, deadlines, limits, votes and restore of registered transactions.
#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

using ::testing::HasSubstr;

TEST_F(RegisteredTest, BeginRoundsTheTimeoutUp) {
  EXPECT_TRUE(open(1'001).is_registered());
  EXPECT_EQ(open(1'001).timeout_s, 2u);
  EXPECT_EQ(open(0).timeout_s, 60u);
  EXPECT_THAT(try_open(2'000'000'000).error().message, HasSubstr("transactions.max_timeout"));
  EXPECT_EQ(coordinator().leader_state()->transactions().open().size(), 0u);
}

TEST_F(RegisteredTest, NoCallRespondsBeforeItsRecordIsApplied) {
  const txn::Xid xid = open_with({{.protocol = tcc}}), other = open();
  node.set_disk_available(false);
  const auto begun = try_open(1'000);
  const BranchReply added = add(xid, 2, {}), repeated = add(xid, 1, {.protocol = tcc});
  const BranchReply updated = update(xid, 1, wire::PhaseOne::unchanged, "context");
  const auto rolled_back = conclude(other, false);
  EXPECT_TRUE(begun.is_pending() && added.is_pending() && repeated.is_pending() && updated.is_pending() &&
              rolled_back.is_pending());
  EXPECT_EQ(status(other).verdict, wire::Verdict::open);
  node.set_disk_available(true);
  EXPECT_FALSE(begun->xid.empty());
  EXPECT_TRUE(added->result == ok && repeated->result == ok && updated->result == ok);
  EXPECT_EQ(rolled_back->verdict, wire::Verdict::rolled_back);
  EXPECT_TRUE(is_finished(other));
}

TEST_F(RegisteredTest, FirstConclusionWinsAndRejectsLaterBranches) {
  const txn::Xid xid = open_with({{.protocol = tcc}});
  node.set_disk_available(false);
  const auto rollback = conclude(xid, false), late_commit = conclude(xid, true, 10'000);
  const BranchReply late_branch = add(xid, 2, {});
  node.set_disk_available(true);
  EXPECT_EQ(rollback->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(late_commit->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(late_commit->unfinished, 1);
  EXPECT_THAT(late_branch->message, HasSubstr("rolled back (requested)"));
  EXPECT_EQ(add(xid, 1, {.protocol = tcc})->result, wire::BranchResult::not_open);
}

TEST_F(RegisteredTest, RepeatedBranchSucceedsWhileCommitting) {
  const txn::Xid xid = open_with({{.protocol = tcc}});
  EXPECT_EQ(conclude(xid, true)->verdict, wire::Verdict::committed);
  EXPECT_EQ(add(xid, 1, {.protocol = tcc})->result, ok);
  EXPECT_EQ(add(xid, 2, {.protocol = tcc})->result, wire::BranchResult::not_open);
}

TEST_F(RegisteredTest, UnknownTransactionsGainNoBranches) {
  txn::Xid never_opened = open(), foreign = never_opened;
  never_opened.sequence += 100;
  ++foreign.cluster_id;
  for (const txn::Xid& xid : {begin(), never_opened, foreign})
    EXPECT_EQ(add(xid, 1, {})->result, wire::BranchResult::not_found);
  EXPECT_EQ(conclude(never_opened, true)->verdict, wire::Verdict::invalid);
  EXPECT_EQ(status(foreign).verdict, wire::Verdict::wrong_cluster);
  EXPECT_EQ(update(open(), 1, wire::PhaseOne::failed)->result, wire::BranchResult::not_found);
}

TEST_F(RegisteredTest, OpenTransactionsSurviveALeaderChangeAndStillExpire) {
  const txn::Xid kept = open_with({{.rows = "a"}}), expiring = open_with({{.rows = "b"}}, 20'000);
  restart();
  EXPECT_EQ(query("a")->holder, to_string(kept));
  EXPECT_EQ(add(kept, 2, {})->result, ok);
  EXPECT_EQ(conclude(kept, true)->verdict, wire::Verdict::committed);
  EXPECT_EQ(status(expiring).verdict, wire::Verdict::open);
  node.advance(20'000);
  EXPECT_EQ(status(expiring).reason, wire::Reason::deadline_exceeded);
  EXPECT_EQ(conclude(expiring, true)->verdict, wire::Verdict::rolled_back);
  EXPECT_THAT(add(expiring, 2, {})->message, HasSubstr("deadline"));
}

TEST_F(RegisteredTest, LimitsCountProposalsInFlightAndExemptRetries) {
  const txn::Xid xid = open();
  EXPECT_THAT(add(xid, 1, {.rows = "abcde"}).error().message, HasSubstr("seata.max_rows"));
  EXPECT_THAT(add(xid, 1, {.data = std::string(65'537, 'x')}).error().message,
              HasSubstr("seata.max_branch_data"));
  node.set_disk_available(false);
  for (std::int64_t branch_id = 1; branch_id <= 8; ++branch_id)
    EXPECT_TRUE(add(xid, branch_id, {}).is_pending());
  EXPECT_THAT(add(xid, 9, {}).error().message, HasSubstr("seata.max_branches"));
  const BranchReply retry = add(xid, 8, {});
  node.set_disk_available(true);
  EXPECT_EQ(retry->result, ok);
  EXPECT_EQ(add(xid, 8, {})->result, ok);
  EXPECT_THAT(update(xid, 1, wire::PhaseOne::unchanged, std::string(65'537, 'x')).error().message,
              HasSubstr("seata.max_branch_data"));
}

class RegisteredQuotaTest : public RegisteredTest {
 protected:
  RegisteredQuotaTest() : RegisteredTest(small_options()) {}
  static CoordinatorOptions small_options() {
    CoordinatorOptions config = registered_options();
    config.leader.max_state_bytes = 1u << 20;
    config.leader.transactions.open.max_resources = 100;
    config.leader.registered.max_locked_rows = 18;
    return config;
  }
  // Begins transactions until one is rejected.
  void flood(const std::string& application) {
    for (int n = 0; n < 10'000; ++n) {
      const auto begun = try_open(600'000, application);
      if (!begun.slot->value().ok()) return;
    }
    ADD_FAILURE() << application << " has no quota";
  }
};

class TransactionRowsTest : public RegisteredTest {
 protected:
  TransactionRowsTest() : RegisteredTest(six_rows()) {}
  static CoordinatorOptions six_rows() {
    CoordinatorOptions config = registered_options();
    config.leader.registered.max_transaction_rows = 6;
    return config;
  }
};

TEST_F(TransactionRowsTest, LimitCountsRegisteredAndPendingBranches) {
  const txn::Xid xid = open_with({{.rows = "abcd"}});
  node.set_disk_available(false);
  EXPECT_TRUE(add(xid, 2, {.rows = "ef"}).is_pending());
  EXPECT_THAT(add(xid, 3, {.rows = "g"}).error().message,
              HasSubstr("rows of the transaction would be 7, which exceeds the limit of 6"));

  node.set_disk_available(true);
  EXPECT_EQ(add(xid, 3, {.protocol = tcc})->result, ok) << "a branch without rows";
}

TEST_F(RegisteredQuotaTest, FloodAffectsOnlyItsApplication) {
  const txn::Xid admitted = open_with({{.protocol = tcc}});
  flood("orders");
  EXPECT_EQ(try_open(1'000).error().code, Code::overloaded);
  EXPECT_EQ(add(admitted, 2, {}).error().code, Code::overloaded);
  EXPECT_EQ(update(admitted, 1, wire::PhaseOne::unchanged, std::string(9'000, 'x')).error().code,
            Code::overloaded);
  EXPECT_EQ(add(admitted, 1, {.protocol = tcc})->result, ok);
  EXPECT_EQ(conclude(admitted, true)->verdict, wire::Verdict::committed);
  EXPECT_FALSE(try_open(1'000, "payments")->xid.empty());
}

TEST_F(RegisteredQuotaTest, FullQuotaBlocksNeitherAWithdrawalNorDataThatDoesNotGrow) {
  const std::string data(9'000, 'x');
  const txn::Xid admitted = open_with({{.protocol = tcc, .data = data}, {.protocol = xa}});
  flood("orders");

  EXPECT_EQ(update(admitted, 1, wire::PhaseOne::unchanged, data)->result, ok);
  EXPECT_EQ(update(admitted, 2, wire::PhaseOne::failed, data)->result, ok);
  EXPECT_EQ(service().show(admitted)->branches.at(1).state, "withdrawn");
}

TEST_F(RegisteredQuotaTest, ManyApplicationsLeaveRoomForNativeTransactions) {
  const std::size_t before = coordinator().leader_state()->ledger().usage(Limit::state).used;
  for (int n = 0; n < 20; ++n) flood(std::to_string(n));
  EXPECT_EQ(try_open(1'000, "new").error().code, Code::overloaded);
  EXPECT_GT(coordinator().leader_state()->ledger().usage(Limit::state).used, before + 500'000);
  EXPECT_EQ(vote(begin(), "a"), Verdict::accepted);
}

TEST_F(RegisteredQuotaTest, LockedRowsOfOneApplicationLeaveRowsForOthers) {
  const txn::Xid xid = open_with({{.rows = "abcd"}});
  node.set_disk_available(false);
  EXPECT_TRUE(add(xid, 2, {.rows = "efgh"}).is_pending());
  EXPECT_EQ(add(xid, 3, {.rows = "i"}).error().code, Code::overloaded);
  node.set_disk_available(true);
  EXPECT_EQ(add(xid, 3, {.rows = "i"}).error().code, Code::overloaded);
  EXPECT_EQ(add(txn::parse_xid(try_open(600'000, "payments")->xid).value(), 1, {.rows = "z"})->result, ok);
  EXPECT_EQ(conclude(xid, true)->verdict, wire::Verdict::committed);
  open_with({{.rows = "abcd"}, {.rows = "efgh"}});
}

TEST_F(RegisteredQuotaTest, ApplicationsOfOneHostLeaveMemoryForOtherHosts) {
  call_from("10.0.0.1");
  flood("orders");
  EXPECT_TRUE(try_open(600'000, "payments").slot->value().ok()) << "another application of the host";
  for (int n = 0; n < 20; ++n) flood(std::to_string(n) + "@10.0.0.2");
  restart();
  EXPECT_THAT(try_open(600'000, std::string(100, 'x')).error().message, HasSubstr("host 10.0.0.1"));
  call_from("10.0.0.2");
  for (int n = 0; n < 100; ++n) ASSERT_TRUE(try_open(600'000).slot->value().ok());
}

TEST_F(RegisteredQuotaTest, ApplicationsOfOneHostLeaveRowsForOtherHosts) {
  const auto open_as = [&](const char* application) {
    return txn::parse_xid(try_open(600'000, application)->xid).value();
  };
  call_from("10.0.0.1");
  const txn::Xid first = open_as("a"), second = open_as("b"), third = open_as("c"), fourth = open_as("d");
  EXPECT_EQ(add(first, 1, {.rows = "abcd"})->result, ok);
  EXPECT_EQ(add(second, 1, {.rows = "efgh"})->result, ok);
  node.set_disk_available(false);
  EXPECT_TRUE(add(third, 1, {.rows = "ij"}).is_pending());
  EXPECT_THAT(add(fourth, 1, {.rows = "k"}).error().message, HasSubstr("host 10.0.0.1"));
  node.set_disk_available(true);
  EXPECT_THAT(add(fourth, 1, {.rows = "k"}).error().message, HasSubstr("host 10.0.0.1"));
  call_from("10.0.0.2");
  EXPECT_EQ(add(open_as("a"), 1, {.rows = "xyz"})->result, ok);
  EXPECT_EQ(conclude(first, true)->verdict, wire::Verdict::committed);
  EXPECT_EQ(add(fourth, 1, {.rows = "k"})->result, ok);
}

TEST_F(RegisteredQuotaTest, RetryCannotTradeItsDataForRows) {
  const txn::Xid xid = open_with({{.rows = "abcd"}, {.rows = "efgh"}});
  node.set_disk_available(false);
  EXPECT_TRUE(add(xid, 3, {.data = std::string(1'000, 'x')}).is_pending());
  EXPECT_EQ(add(xid, 3, {.rows = "ijkl"}).error().code, Code::overloaded);
  node.set_disk_available(true);
}

TEST_F(RegisteredQuotaTest, ClientsWithoutCredentialsLeaveSessionNumbersForOthers) {
  const auto can_connect = [&](const std::string& host) {
    call_from(host);
    const OpenSessionRequest request{.process = "orders",
                                     .resources = {{route_name("orders", "db")}},
                                     .caller = origin_->caller,
                                     .participant_id = 0,
                                     .host = host};
    return coordinator().sessions().open_session(request).ok();
  };
  EXPECT_TRUE(can_connect("10.0.0.1"));
  // Opening that many sessions would take minutes.
  auto& leader = const_cast<LeaderContext&>(coordinator().leader_state()->context());
  while (leader.sessions_opened() <= txn::Xid::max_native_session / 2) (void)leader.next_session();
  Account* const account = leader.ledger.account(origin_->caller->principal);
  const Charge numbers =
      leader.ledger.charge(Limit::session_numbers, account, txn::Xid::max_native_session / 2);
  EXPECT_FALSE(can_connect("10.0.0.2"));
  EXPECT_TRUE(coordinator().sessions().open_session({"native", {}}).ok());
}

TEST_F(RegisteredQuotaTest, RetriesOfAPendingBranchCannotFillTheStateQuota) {
  const txn::Xid xid = open();
  node.set_disk_available(false);
  for (int n = 0; n < 30; ++n) EXPECT_TRUE(add(xid, 1, {.data = std::string(50'000, 'x')}).is_pending());
  EXPECT_LT(coordinator().leader_state()->ledger().usage(Limit::registered).used, 60'000u);
  node.set_disk_available(true);
  EXPECT_LT(coordinator().leader_state()->ledger().usage(Limit::registered).used, 60'000u);
}

TEST_F(RegisteredQuotaTest, SessionsOfOneHostLeaveNamesForOthers) {
  int sessions = 0;
  while (sessions < 100 && try_connect("greedy", {std::to_string(sessions)}).ok()) ++sessions;
  EXPECT_LT(sessions, 30);
  EXPECT_TRUE(try_connect("orders", {"db"}).ok());
  for (int n = 0; n < 100; ++n) (void)try_connect(std::to_string(n), {});
  EXPECT_LE(coordinator().leader_state()->delivery().served_count(), 75u);
}

TEST(RegisteredRoutes, ApplicationCannotClaimTheRouteOfAnotherResource) {
  EXPECT_NE(route_name("orders/jdbc:postgresql://db", "shop"),
            route_name("orders", "jdbc:postgresql://db/shop"));
}

TEST(RegisteredRoutes, DisplayOmitsPasswords) {
  EXPECT_EQ(display_resource("root:p@ss@tcp(db:3306)/shop"), "root:***@tcp(db:3306)/shop");
  EXPECT_EQ(display_resource("jdbc:mysql://root:secret@db/shop"), "jdbc:mysql://root:***@db/shop");
  EXPECT_EQ(display_resource("jdbc:oracle:thin:ann/secret@db:1521/shop"),
            "jdbc:oracle:thin:ann/***@db:1521/shop");
  EXPECT_EQ(display_resource("jdbc:sqlserver://db;password=a;x=1"), "jdbc:sqlserver://db;password=***;x=1");
  EXPECT_EQ(display_resource("Server=db;Pwd={a;b};x=1"), "Server=db;Pwd=***;x=1");
  EXPECT_EQ(display_resource("host=db password='a b' dbname=shop"), "host=db password=*** dbname=shop");
  EXPECT_EQ(display_resource("postgres://ann:p@ss@db/shop"), "postgres://ann:***@db/shop");
  for (const char* plain :
       {"jdbc:oracle:thin:@db:1521/shop", "jdbc:postgresql://db:5432/shop?user=a@b", "reserve"})
    EXPECT_EQ(display_resource(plain), plain);
}

TEST(RegisteredRoutes, DisplayOmitsEveryPasswordParameter) {
  EXPECT_EQ(display_resource("PWD=a b;x=1&Password='c;d'&pwd="), "PWD=***;x=1&Password=***&pwd=***");
  EXPECT_EQ(display_resource("pwd=a password=b;c x=1"), "pwd=***;c x=1");
  EXPECT_EQ(display_resource("x=1 pwd=a;b password=c y=2"), "x=1 pwd=*** password=*** y=2");
  EXPECT_EQ(display_resource("db?pwd={a;b"), "db?pwd=***");
}

// In quadratic time, this would take far longer than a test may run.
TEST(RegisteredRoutes, DisplayTakesLinearTime) {
  std::string resource;
  std::string shown;
  for (int n = 0; n < 1'000'000; ++n) {
    resource += "pwd=;";
    shown += "pwd=***;";
  }
  EXPECT_TRUE(display_resource(resource) == shown);
}

TEST_F(RegisteredTest, PasswordInAResourceReachesOnlyItsParticipant) {
  const std::string resource = "root:secret@tcp(db)/shop", shown = "root:***@tcp(db)/shop";
  const txn::Xid xid = open_with({{.rows = "a", .resource = resource}});
  EXPECT_EQ(service().show(xid)->branches.at(0).resource, shown);
  EXPECT_EQ(coordinator().status().list_row_locks({}).at(0).resource, shown);

  wire::ListLocksRequest by_prefix;
  by_prefix.prefix = "root:***@tcp";
  EXPECT_EQ(coordinator().status().list_row_locks(by_prefix).size(), 1u);
  by_prefix.prefix = "root:s";
  EXPECT_EQ(coordinator().status().list_row_locks(by_prefix).size(), 0u) << "a filter reveals no password";

  const txn::SessionNumber session = connect("orders", {resource});
  EXPECT_EQ(conclude(xid, false)->verdict, wire::Verdict::rolled_back);
  for (const ResourceInfo& route : coordinator().status().list_resources())
    EXPECT_THAT(route.resource, ::testing::Not(HasSubstr("secret")));
  EXPECT_EQ(poll(session).commands.at(0).resource, resource);
}

TEST_F(RegisteredTest, UndoRecordsAreKeptWhileARollbackIsOverdue) {
  EXPECT_EQ(conclude(open_with({{.rows = "a"}}, 1'000), true)->verdict, wire::Verdict::committed);
  open_with({{.protocol = tcc}}, 1'000);
  node.advance(5'000);
  EXPECT_TRUE(may_delete_undo());
  open_with({{.rows = "a"}}, 1'000);
  node.advance(3'500);
  EXPECT_TRUE(may_delete_undo());
  node.advance(3'500);
  EXPECT_FALSE(may_delete_undo());
  serve(connect());
  node.advance(3'500);
  EXPECT_TRUE(may_delete_undo());
}

TEST_F(RegisteredTest, RestoredTransactionKeepsItsRowsUntilAnAdminDecides) {
  const txn::Xid xid = open_with({{.rows = "a"}}, 5'000);
  open();  // the log records a commit index only with the next write
  node.restore(node.log());
  const txn::SessionNumber session = connect();
  node.advance(6'000);
  EXPECT_EQ(conclude(xid, false)->reason, wire::Reason::history_lost);
  EXPECT_EQ(serve(session), Ids{});
  EXPECT_THAT(add(open(), 1, {.rows = "b"}).error().message, HasSubstr("vow recover"));
  EXPECT_THAT(query("b").error().message, HasSubstr("vow recover"));
  EXPECT_EQ(add(open(), 1, {.protocol = tcc})->result, ok);
  EXPECT_FALSE(may_delete_undo());

  wire::ForceOutcomeRequest decision;
  decision.xid = to_string(xid);
  coordinator().restore().force_outcome(decision,
                                        [](const Result<void, Error>& result) { EXPECT_TRUE(result.ok()); });
  node.turn();
  EXPECT_EQ(serve(session), Ids{1});
  EXPECT_TRUE(is_finished(xid));
}

class RegisteredVoteTest : public RegisteredTest {
 protected:
  txn::Response join(const txn::Xid& xid, std::uint64_t nonce, txn::VoteKind kind = txn::VoteKind::prepared) {
    responses.clear();
    const auto defer = [this]() -> OutcomeCallback {
      return [this](const txn::Response& response) { responses.push_back(response); };
    };
    (void)coordinator().transactions().vote({xid, preparation("a", nonce), "payments", kind, {}, 0}, defer);
    node.turn();
    return responses.empty() ? txn::Response{Verdict::pending} : responses.back();
  }
  Verdict outcome_of(const txn::Xid& xid, std::uint64_t nonce) {
    return coordinator()
        .transactions()
        .outcome(xid, preparation("a", nonce), txn::CallerRole::involved)
        .verdict;
  }
};

TEST_F(RegisteredVoteTest, VoteIsReplicatedAndGetsANativeCommand) {
  const txn::Xid xid = open();
  node.set_disk_available(false);
  EXPECT_EQ(join(xid, 7).verdict, Verdict::pending);
  node.set_disk_available(true);
  EXPECT_EQ(responses.at(0).verdict, Verdict::accepted);
  restart();
  EXPECT_EQ(join(xid, 7).verdict, Verdict::accepted);
  EXPECT_EQ(outcome_of(xid, 8), Verdict::open);
  EXPECT_EQ(conclude(xid, true)->verdict, wire::Verdict::committed);
  EXPECT_EQ(outcome_of(xid, 7), Verdict::committed);
  EXPECT_EQ(outcome_of(xid, 8), Verdict::rolled_back);
  EXPECT_EQ(join(xid, 8).verdict, Verdict::rolled_back);

  const txn::SessionNumber session = open_session({{"payments"}});
  const Command command = poll(session).commands.at(0);
  EXPECT_TRUE(command.key == WorkKey(preparation("a", 7)) && !command.branch);
  report_done(session, command);
  node.turn();
  EXPECT_TRUE(is_finished(xid));
}

// The process that prepared the branch may have been unreachable while another one committed it.
TEST_F(RegisteredVoteTest, CacheResolvesPreparationsAfterCompaction) {
  const txn::Xid xid = open(5'000);
  EXPECT_EQ(join(xid, 7).verdict, Verdict::accepted);
  EXPECT_EQ(conclude(xid, true)->verdict, wire::Verdict::committed);
  const txn::SessionNumber session = open_session({{"payments"}});
  report_done(session, poll(session).commands.at(0));
  node.turn();
  node.advance(90'000);
  ASSERT_FALSE(coordinator().machine().registered().finished().find(xid));
  EXPECT_EQ(outcome_of(xid, 7), Verdict::committed);
  EXPECT_EQ(outcome_of(xid, 8), Verdict::rolled_back);
}

// `vow recover` builds the preparations of a forced commit from this description in an old member's history.
TEST_F(RegisteredVoteTest, DescriptionNamesThePreparation) {
  const txn::Xid xid = open();
  EXPECT_EQ(join(xid, 7).verdict, Verdict::accepted);
  const BranchInfo shown = service().show(xid).value().branches.at(0);
  EXPECT_EQ(shown.branch, "a");
  EXPECT_EQ(shown.nonce, 7);
}

// TX_XID does not carry the resources of earlier requests, so only the leader knows them.
TEST_F(RegisteredVoteTest, DeadlockDetectionIncludesRegisteredVotes) {
  const txn::Xid joined = open();
  EXPECT_EQ(join(joined, 7).verdict, Verdict::accepted);
  std::vector<wire::LockWait> waits(2);
  waits[0].xid = to_string(joined);
  waits[0].awaited_resource = "ledger";
  waits[1].xid = to_string(open());
  waits[1].held_resources = {"ledger"};
  waits[1].awaited_resource = "payments";
  EXPECT_EQ(coordinator().sessions().find_deadlocks(open_session(), waits)->victims.size(), 1u);
}

TEST_F(RegisteredVoteTest, RefusedOrConflictingVoteRollsBack) {
  const txn::Xid refused = open(), conflicting = open();
  EXPECT_EQ(join(refused, 1, txn::VoteKind::read_only).verdict, Verdict::accepted);
  EXPECT_EQ(join(refused, 1, txn::VoteKind::refused).reason, txn::Reason::vote_refused);
  EXPECT_EQ(conclude(refused, true)->verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(join(conflicting, 1).verdict, Verdict::accepted);
  EXPECT_EQ(join(conflicting, 2).reason, txn::Reason::vote_mismatch);
}

TEST_F(RegisteredVoteTest, NativeCallsRouteOnTheKindOfTheXid) {
  const txn::Xid xid = open();
  EXPECT_EQ(coordinator().transactions().enlist({xid, preparation("a").branch, "db", {}, 1}).reason,
            txn::Reason::registered_transaction);
  commit(xid);
  EXPECT_EQ(responses.back().reason, txn::Reason::registered_transaction);
  EXPECT_EQ(outcome(xid, txn::CallerRole::involved), Verdict::open);
  roll_back(xid);
  node.turn();
  EXPECT_EQ(responses.back().verdict, Verdict::rolled_back);
  EXPECT_EQ(status(xid).reason, wire::Reason::requested);
  EXPECT_EQ(coordinator().leader_state()->transactions().open().size(), 0u);
}

TEST_F(RegisteredTest, ResourceIsNotRetiredWhileItsBranchMayRollBack) {
  const auto retire = [&] {
    std::string message = "no response";
    coordinator().admin().retire_resource(
        "db", [&](const Result<void, Error>& result) { message = result ? "done" : result.error().message; });
    node.turn();
    return message;
  };

  // A service's scan confirms the database.
  ReconcileRequest request;
  request.scan.resource = "db";
  request.scan.process = "service";
  request.scan.table_id = 7;
  ASSERT_TRUE(coordinator().sessions().reconcile(request).ok());

  const txn::Xid xid = open_with({{.protocol = xa}});
  EXPECT_THAT(retire(), ::testing::HasSubstr(to_string(xid)));

  conclude(xid, /*commits=*/true);
  EXPECT_EQ(retire(), "done");
}

}  // namespace
}  // namespace vow::services
