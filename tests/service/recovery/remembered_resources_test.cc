// Tests the resources that the cluster remembers across leaders, and the scans of agents.
#include "common/types/prepared_name.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The resource is "a", like the branch that vote() adds to it.
class RememberedResourcesTest : public NodeCoordinatorTest {
 protected:
  // Exceeds the timeout of a session, the time for a late close, and the time until the finding.
  static constexpr std::uint64_t outage_ms = 25'000;

  explicit RememberedResourcesTest(std::uint32_t cluster_version = 2)
      : NodeCoordinatorTest(options(), cluster_version) {}

  static wire::FoundBranch found_branch(const txn::Xid& xid, const char* branch, std::string error = {}) {
    wire::FoundBranch found;
    found.name = txn::format_prepared_name(to_string(xid), branch, 1);
    found.error = std::move(error);
    return found;
  }
  static ReconcileRequest service_scan(std::vector<wire::FoundBranch> branches = {},
                                       std::int64_t table_id = 0) {
    ReconcileRequest request;
    request.scan.resource = "a";
    request.scan.process = "service";
    request.scan.branches = std::move(branches);
    request.scan.table_id = table_id;
    return request;
  }
  static ReconcileRequest agent_scan(std::int64_t table_id, std::vector<wire::FoundBranch> branches = {}) {
    ReconcileRequest request = service_scan(std::move(branches), table_id);
    request.scan.process = "agent/7";
    request.scan.__set_is_agent(true);
    return request;
  }
  wire::ReconcileResponse send_scan(const ReconcileRequest& request) {
    return *coordinator().sessions().reconcile(request);
  }

  // Opens a session, and waits until its resource is replicated.
  txn::SessionNumber serve() {
    const txn::SessionNumber session = open_session({{"a"}});
    node.advance(300);
    return session;
  }
  txn::SessionNumber serve_as_agent() {
    const OpenSessionRequest request{.process = "agent/7", .resources = {{"a", 1}}, .is_agent = true};
    const txn::SessionNumber session = coordinator().sessions().open_session(request)->session;
    node.advance(300);
    return session;
  }
  void close_session(txn::SessionNumber session) {
    coordinator().sessions().close_session(session);
    node.advance(400);
  }
  void abandon() {
    serve();
    node.advance(outage_ms);
  }
  Verdict vote_as_stateless(const txn::Xid& xid, std::int64_t table_id) {
    const txn::Vote request{.xid = xid,
                            .preparation = preparation("a"),
                            .resource = "a",
                            .vote_kind = txn::VoteKind::prepared,
                            .session = txn::SessionNumber(),
                            .is_stateless = true,
                            .table_id = table_id};
    return coordinator().transactions().vote(request).verdict;
  }
  // Returns the error, or "done".
  std::string retire(const std::string& resource) {
    std::string message = "no response";
    coordinator().admin().retire_resource(resource, [&](const Result<void, Error>& result) {
      message = result ? "done" : result.error().message;
    });
    node.turn();
    return message;
  }

  std::vector<std::string> remembered() {
    std::vector<std::string> names;
    for (const auto& [resource, record] : coordinator().machine().resources()) names.push_back(resource);
    return names;
  }
  std::vector<std::string> finding_kinds() {
    node.advance(1'000);
    std::vector<std::string> kinds;
    for (const wire::Finding& finding : current_status().findings) kinds.push_back(finding.kind);
    return kinds;
  }
  bool is_abandoned() { return std::ranges::count(finding_kinds(), "resource_abandoned") > 0; }
};

TEST_F(RememberedResourcesTest, DeadServiceStaysAFindingAcrossLeaderChanges) {
  abandon();
  EXPECT_THAT(findings(), Contains(HasSubstr("test was lost")));
  EXPECT_EQ(metric_value("vow_resource_abandoned"), 1);

  node.restart_as_leader();
  node.advance(8'000);
  EXPECT_THAT(finding_kinds(), IsEmpty());
  node.advance(3'000);
  ASSERT_THAT(finding_kinds(), ElementsAre("resource_abandoned"));
  EXPECT_EQ(current_status().findings.at(0).resource, "a");
  EXPECT_THAT(current_status().findings.at(0).remedy, HasSubstr("vow participants retire a"));

  send_scan(service_scan());
  EXPECT_EQ(metric_value("vow_resource_abandoned"), 0);
  node.advance(2'000);
  EXPECT_THAT(remembered(), IsEmpty());
}

TEST_F(RememberedResourcesTest, ServiceThatDiesWithTheLeaderIsAFinding) {
  serve();
  send_scan(service_scan());
  node.restart_as_leader();
  node.advance(outage_ms);
  EXPECT_TRUE(is_abandoned());
}

TEST_F(RememberedResourcesTest, ResourceIsNeverForgottenBetweenAnExpiryAndItsNotice) {
  const txn::SessionNumber dying = serve();
  const txn::SessionNumber closing = serve();
  coordinator().sessions().on_disconnect(dying, 0);
  node.advance(1'100);
  coordinator().sessions().close_session(closing);

  for (int step = 0; step < 100; ++step) {
    node.advance(50);
    ASSERT_THAT(remembered(), ElementsAre("a")) << "after step " << step;
  }
  node.advance(outage_ms);
  EXPECT_TRUE(is_abandoned());
}

TEST_F(RememberedResourcesTest, ScriptThatExitsNormallyLeavesNothing) {
  const txn::SessionNumber session = open_session({{"a"}, {"a/step"}, {"saga:trip"}});
  node.advance(300);
  EXPECT_THAT(remembered(), ElementsAre("a"));

  close_session(session);
  EXPECT_THAT(remembered(), IsEmpty());
  node.restart_as_leader();
  node.advance(outage_ms);
  EXPECT_THAT(finding_kinds(), IsEmpty());
}

TEST_F(RememberedResourcesTest, LateCloseIsOrderly) {
  const txn::SessionNumber session = serve();
  coordinator().sessions().on_disconnect(session, 0);
  node.advance(1'500);
  close_session(session);

  node.advance(outage_ms);
  EXPECT_THAT(remembered(), IsEmpty());
}

TEST_F(RememberedResourcesTest, ServiceThatReturnsRaisesNothing) {
  serve();
  node.restart_as_leader();
  node.advance(8'000);
  const txn::SessionNumber session = serve();
  node.advance(5'000);
  EXPECT_THAT(finding_kinds(), IsEmpty()) << "the resource is served, although it has not been scanned";

  send_scan(service_scan());
  close_session(session);
  EXPECT_THAT(remembered(), IsEmpty());
}

TEST_F(RememberedResourcesTest, OrderlyCloseThatLeavesAPreparedBranchIsAFinding) {
  const txn::SessionNumber session = serve();
  ASSERT_EQ(vote(begin(), "a", session), Verdict::accepted);
  close_session(session);

  // The transaction expires, and the leader drops its rollback.
  node.advance(120'000);
  EXPECT_THAT(finding_kinds(), ElementsAre("resource_abandoned"));
}

TEST_F(RememberedResourcesTest, VoteBehindTheSearchForBranchesKeepsItsResource) {
  // Fill so many pages of the table that the search takes several ticks. It visits the first transaction first.
  const txn::Xid first = begin();
  ASSERT_EQ(vote(first, "other"), Verdict::accepted);
  for (int i = 0; i < 5'000; ++i) ASSERT_EQ(vote(begin(), "other"), Verdict::accepted);

  // An instance leaves, and after each possible delay another one comes, votes and leaves.
  for (std::uint64_t delay_ms = 0; delay_ms <= 300; delay_ms += 50) {
    const std::string resource = "r" + std::to_string(delay_ms);
    const txn::SessionNumber leaving = open_session({{resource}});
    node.advance(600);
    coordinator().sessions().close_session(leaving);
    node.advance(delay_ms);

    const txn::SessionNumber visitor = open_session({{resource}});
    ASSERT_EQ(vote(first, resource.c_str(), visitor), Verdict::accepted);
    close_session(visitor);
    node.advance(600);
    EXPECT_THAT(remembered(), Contains(resource));
  }
}

TEST_F(RememberedResourcesTest, ConfirmationMayFollowTheClose) {
  const txn::SessionNumber session = serve();
  const txn::Xid xid = begin();
  ASSERT_EQ(vote(xid, "a", session), Verdict::accepted);
  roll_back(xid);
  node.turn();
  const Command rollback = poll(session).commands.at(0);

  close_session(session);
  EXPECT_THAT(remembered(), ElementsAre("a"));
  report_done(session, rollback);
  node.advance(2'000);
  EXPECT_THAT(remembered(), IsEmpty());
}

TEST_F(RememberedResourcesTest, OnlyACompleteScanWithoutOldBranchesEndsTheFinding) {
  const txn::Xid old = coordinator().transactions().begin(600)->xid;
  abandon();

  ReconcileRequest partial = service_scan();
  partial.scan.has_more = true;
  ReconcileRequest failed = service_scan();
  failed.scan.error = "connection refused";
  for (const ReconcileRequest& request : {partial, failed, service_scan({found_branch(old, "a")})}) {
    send_scan(request);
    EXPECT_TRUE(is_abandoned());
  }

  wire::FoundBranch in_use = found_branch(old, "a");
  in_use.state = wire::FoundState::in_use;
  wire::FoundBranch unparsable;
  unparsable.name = "another application";
  txn::Xid foreign = old;
  foreign.cluster_id = 99;
  send_scan(service_scan({in_use, unparsable, found_branch(foreign, "a"), found_branch(begin(), "a")}));
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, RestoreKeepsTheResources) {
  serve();
  commit(begin_with_votes());  // stores the commit index of the resource's record
  node.turn();
  node.restore(node.log());
  EXPECT_THAT(remembered(), ElementsAre("a"));
}

TEST_F(RememberedResourcesTest, PrincipalKeepsItsChargeAcrossLeaderChanges) {
  const auto serve_many = [&](const std::string& principal) {
    OpenSessionRequest request{"flood", {}};
    request.caller =
        std::make_shared<Caller>(Caller{.principal = principal, .grant = std::make_shared<access::Grant>()});
    const std::string prefix = fmt::format("{}-{}-", principal, coordinator().leader_state()->term().value());
    for (int i = 0; i < 1'500; ++i) request.resources.push_back({prefix + std::to_string(i)});
    EXPECT_TRUE(coordinator().sessions().open_session(request).ok());
    node.advance(3'000);
    return remembered().size();
  };
  EXPECT_EQ(serve_many("cert:flood"), 1'024u);

  node.restart_as_leader();
  EXPECT_EQ(serve_many("cert:flood"), 1'024u);
  EXPECT_GT(serve_many("cert:orders"), 1'024u);
}

TEST_F(RememberedResourcesTest, OperatorRetiresOnlyAnUnservedResource) {
  serve();
  EXPECT_THAT(retire("a"), HasSubstr("is still served"));
  EXPECT_THAT(retire("b"), HasSubstr("does not remember"));

  node.advance(outage_ms);
  EXPECT_EQ(retire("a"), "done");
  EXPECT_THAT(remembered(), IsEmpty());
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, ResourceIsNotRetiredWhileAnotherDatabaseCouldConfirmItsRollback) {
  send_scan(agent_scan(7));
  const txn::SessionNumber agent = serve_as_agent();
  const txn::Xid xid = begin();
  ASSERT_EQ(vote_as_stateless(xid, 7), Verdict::accepted);
  close_session(agent);
  EXPECT_THAT(retire("a"), HasSubstr(to_string(xid)));

  roll_back(xid);
  node.turn();
  EXPECT_THAT(retire("a"), HasSubstr(to_string(xid)));

  const txn::SessionNumber successor = serve_as_agent();
  report_done(successor, poll(successor).commands.at(0));
  close_session(successor);
  EXPECT_EQ(retire("a"), "done");
}

TEST_F(RememberedResourcesTest, VoteNeedsAKnownTableIdAndConfirmsIt) {
  node.advance(5'000);
  serve();
  EXPECT_EQ(vote_as_stateless(begin(), 7), Verdict::rolled_back) << "the service may use another database";

  EXPECT_FALSE(send_scan(agent_scan(7)).table_id_confirmed);
  EXPECT_EQ(vote_as_stateless(begin(), 7), Verdict::accepted);
  EXPECT_TRUE(send_scan(agent_scan(7)).table_id_confirmed);

  EXPECT_THAT(finding_kinds(), ElementsAre("database_mismatch")) << "of the first vote";
}

TEST_F(RememberedResourcesTest, ResourcesThatShareATableKeepEachOthersRows) {
  const auto bound_of = [&](const char* resource, std::int64_t table_id) {
    ReconcileRequest request = service_scan({}, table_id);
    request.scan.resource = resource;
    return static_cast<std::uint64_t>(send_scan(request).finished_before);
  };
  send_scan(service_scan({}, 7));
  const txn::Xid stuck = begin_with_votes();
  commit(stuck);

  // Another commit advances the replicated time beyond the deadline.
  node.advance(40'000);
  commit(begin_with_votes());
  node.advance(3'000);
  EXPECT_EQ(bound_of("neighbour", 7), stuck.deadline_ms());
  EXPECT_GT(bound_of("other", 8), stuck.deadline_ms());
}

TEST_F(RememberedResourcesTest, AgentThatKeepsCrashingDoesNotPostponeTheFinding) {
  wire::FoundBranch row = found_branch(coordinator().transactions().begin(1)->xid, "-t");
  row.state = wire::FoundState::in_use;
  const txn::SessionNumber agent = serve_as_agent();

  for (int crash = 0; crash < 5; ++crash) {
    coordinator().sessions().on_disconnect(serve_as_agent(), 0);
    send_scan(agent_scan(7, {row}));
    poll(agent);
    node.advance(4'000);
  }
  EXPECT_THAT(findings(), Contains(HasSubstr("An agent cannot finish them")));
}

TEST_F(RememberedResourcesTest, AgentOnAnotherDatabaseIsIgnored) {
  EXPECT_FALSE(send_scan(agent_scan(7)).wrong_database);
  abandon();

  const txn::Xid xid = begin();
  wire::FoundBranch due = found_branch(xid, "a");
  due.age_ms = 4'000;
  const wire::ReconcileResponse response = send_scan(agent_scan(8, {due}));
  EXPECT_TRUE(response.wrong_database);
  EXPECT_TRUE(response.keep_rows);
  EXPECT_EQ(response.resolutions.at(0).action, wire::RecoveryAction::keep);
  EXPECT_EQ(vote(xid, "b"), Verdict::accepted) << "the scan must not abort the transaction";
  EXPECT_TRUE(is_abandoned());
  EXPECT_THAT(findings(), Contains(HasSubstr("agent/7 is connected to another database")));

  EXPECT_FALSE(send_scan(agent_scan(7)).wrong_database);
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, AgentThatExitsNormallyLeavesAFinding) {
  send_scan(agent_scan(7));
  close_session(serve_as_agent());
  node.advance(outage_ms);
  EXPECT_TRUE(is_abandoned());
}

TEST_F(RememberedResourcesTest, TableIdOfAnAgentStaysUntilItIsRetired) {
  send_scan(agent_scan(7));
  node.advance(2'000);
  node.restart_as_leader();
  node.advance(ScanReports::retention_ms + outage_ms);
  EXPECT_THAT(finding_kinds(), IsEmpty());

  EXPECT_TRUE(send_scan(agent_scan(8)).wrong_database);
  EXPECT_THAT(finding_kinds(), ElementsAre("database_mismatch"));
  node.advance(KnownDatabase::rejection_retention_ms);
  EXPECT_THAT(finding_kinds(), IsEmpty());

  EXPECT_EQ(retire("a"), "done");
  EXPECT_FALSE(send_scan(agent_scan(8)).wrong_database);
}

TEST_F(RememberedResourcesTest, AgentWithoutCommitsDoesNotSpeakForAServiceWithoutATableId) {
  send_scan(service_scan());
  abandon();
  node.restart_as_leader();
  node.advance(outage_ms);

  ReconcileRequest unproven = agent_scan(7);
  unproven.scan.__set_lacks_commits(true);
  serve_as_agent();
  EXPECT_FALSE(send_scan(unproven).wrong_database);
  EXPECT_TRUE(is_abandoned());
  EXPECT_THAT(findings(), Contains(HasSubstr("the agent agent/7 has no recent commit")));

  send_scan(agent_scan(7));
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, AgentWithoutCommitsDoesNotSpeakForAServiceThatNeverScanned) {
  abandon();

  ReconcileRequest unproven = agent_scan(7);
  unproven.scan.__set_lacks_commits(true);
  serve_as_agent();
  send_scan(unproven);
  EXPECT_TRUE(is_abandoned());
}

TEST_F(RememberedResourcesTest, AgentNeedsNoCommitsIfTheServiceHasSentATableId) {
  serve();
  send_scan(service_scan({}, 7));
  node.advance(outage_ms);

  ReconcileRequest scan = agent_scan(7);
  scan.scan.__set_lacks_commits(true);
  serve_as_agent();
  send_scan(scan);
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, ServiceOverridesTheTableIdOfAnAgent) {
  send_scan(agent_scan(7));
  send_scan(service_scan({}, 8));
  EXPECT_THAT(finding_kinds(), IsEmpty()) << "no table has changed";

  node.restart_as_leader();
  EXPECT_FALSE(send_scan(agent_scan(8)).wrong_database);
  EXPECT_TRUE(send_scan(agent_scan(7)).wrong_database);
}

TEST_F(RememberedResourcesTest, ScanOfAStrayServiceChangesNothingButTheFindings) {
  node.advance(5'000);
  serve_as_agent();
  send_scan(agent_scan(7));
  ASSERT_EQ(vote_as_stateless(begin(), 7), Verdict::accepted);

  const txn::Xid committed = begin_with_votes();
  commit(committed);
  node.turn();
  wire::FoundBranch own = found_branch(committed, "a");
  own.age_ms = 4'000;

  const wire::ReconcileResponse response = send_scan(service_scan({own}, 8));
  EXPECT_EQ(response.resolutions.at(0).action, wire::RecoveryAction::commit);
  EXPECT_TRUE(response.keep_rows);
  EXPECT_EQ(vote_as_stateless(begin(), 7), Verdict::accepted);
  EXPECT_TRUE(send_scan(agent_scan(7)).table_id_confirmed);

  node.advance(2'000);
  node.restart_as_leader();
  node.advance(3'600'000);
  EXPECT_THAT(findings(), Contains(HasSubstr("have worked in a database that the cluster does not know")));
}

TEST_F(RememberedResourcesTest, ServiceThatLacksTheTableIdRejectsTheAgent) {
  EXPECT_FALSE(send_scan(service_scan()).wants_table_id);
  send_scan(agent_scan(7));
  EXPECT_TRUE(send_scan(service_scan()).wants_table_id);

  send_scan(service_scan({}, -1));
  EXPECT_TRUE(send_scan(agent_scan(7)).wrong_database);
  EXPECT_THAT(finding_kinds(), ElementsAre("database_mismatch"));
  EXPECT_THAT(findings(), Contains(HasSubstr("another database than the one that")));

  // The agent has moved to the service's database, and has created the ID there.
  send_scan(service_scan({}, 8));
  EXPECT_FALSE(send_scan(agent_scan(8)).wrong_database);
}

TEST_F(RememberedResourcesTest, AgentDoesNotHideTheBarrierRowsOfADeadService) {
  const txn::Xid old = coordinator().transactions().begin(600)->xid;
  abandon();
  serve_as_agent();

  wire::FoundBranch row = found_branch(old, "-t");
  row.state = wire::FoundState::in_use;
  send_scan(agent_scan(7, {row}));
  EXPECT_TRUE(is_abandoned());
  EXPECT_THAT(findings(), Contains(HasSubstr("An agent cannot finish them")));

  serve();
  EXPECT_FALSE(is_abandoned());
}

TEST_F(RememberedResourcesTest, ExpiredBarrierRowIsAFindingWithoutAnExpiredSession) {
  wire::FoundBranch row = found_branch(coordinator().transactions().begin(1)->xid, "-t");
  row.state = wire::FoundState::in_use;
  const txn::SessionNumber agent = serve_as_agent();

  for (int scan = 0; scan < 4; ++scan) {
    send_scan(agent_scan(7, {row}));
    poll(agent);
    node.advance(4'000);
  }
  EXPECT_THAT(findings(), Contains(HasSubstr("An agent cannot finish them")));
}

TEST_F(RememberedResourcesTest, AgentClearsNoFindingAboutBarrierRows) {
  const txn::Xid xid = begin();
  roll_back(xid);
  send_scan(service_scan({found_branch(xid, "a", "xa fails"), found_branch(xid, "-t", "cancel fails")}));
  EXPECT_EQ(metric_value("vow_recovery_stuck_branches"), 2);

  send_scan(agent_scan(7));
  ASSERT_THAT(finding_kinds(), ElementsAre("branch_stuck"));
  EXPECT_EQ(current_status().findings.at(0).error, "cancel fails");

  send_scan(service_scan());
  EXPECT_THAT(finding_kinds(), IsEmpty());
}

TEST_F(RememberedResourcesTest, StatelessParticipantClearsOnlyFindingsAboutBarrierRows) {
  const txn::Xid xid = begin();
  roll_back(xid);
  send_scan(service_scan({found_branch(xid, "a", "xa fails"), found_branch(xid, "-t", "cancel fails")}));

  auto scan = service_scan();
  scan.scan.__set_is_stateless(true);
  scan.scan.has_more = true;
  send_scan(scan);
  EXPECT_EQ(metric_value("vow_recovery_stuck_branches"), 2);

  scan.scan.has_more = false;
  send_scan(scan);
  ASSERT_THAT(finding_kinds(), ElementsAre("branch_stuck"));
  EXPECT_EQ(current_status().findings.at(0).error, "xa fails");
}

class UnfinalizedResourcesTest : public RememberedResourcesTest {
 protected:
  UnfinalizedResourcesTest() : RememberedResourcesTest(/*cluster_version=*/1) { node.upgrade(2); }
};

TEST_F(UnfinalizedResourcesTest, LeaderReplicatesResourcesOnlyAfterFinalization) {
  abandon();
  const Index before = node.node().applied().index;
  EXPECT_EQ(retire("a"), "done");
  EXPECT_EQ(node.node().applied().index, before);

  abandon();
  EXPECT_TRUE(is_abandoned());
  EXPECT_THAT(remembered(), IsEmpty());

  coordinator().admin().finalize([](const Result<void, Error>& result) { EXPECT_TRUE(result.ok()); });
  node.advance(2'000);
  EXPECT_THAT(remembered(), ElementsAre("a"));
}

}  // namespace
}  // namespace vow::services
