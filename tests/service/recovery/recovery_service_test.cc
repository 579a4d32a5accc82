// Tests `reconcile` against the leader's state, with its findings and metrics.
#include "common/types/prepared_name.h"
#include "coordinator/service/status/diagnostics.h"
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

class ReconcileTest : public SagaServiceTest {
 protected:
  static wire::FoundBranch prepared(const txn::Xid& xid, const char* branch, std::string error = {}) {
    wire::FoundBranch found;
    found.name = txn::format_prepared_name(to_string(xid), branch, 1);
    found.age_ms = 4'000;
    found.error = std::move(error);
    return found;
  }
  std::vector<std::string> scan(std::vector<wire::FoundBranch> branches, std::string error = {}) {
    ReconcileRequest request;
    request.scan.resource = "orders-db";
    request.scan.process = "orders";
    request.scan.branches = std::move(branches);
    request.scan.error = std::move(error);
    const auto response = coordinator().sessions().reconcile(request);
    std::vector<std::string> actions;
    for (const wire::BranchResolution& entry : response->resolutions)
      actions.push_back(to_string(entry.action));
    return actions;
  }
  void report_health(const char* process, const char* write_error, std::int64_t table_id) {
    ReconcileRequest request;
    request.scan.resource = "orders-db";
    request.scan.process = process;
    request.scan.write_error = write_error;
    request.scan.table_id = table_id;
    (void)coordinator().sessions().reconcile(request);
  }
  void report_binlog_tools(const char* process, const char* working_tables, const char* readers = "") {
    wire::BinlogReport binlog;
    binlog.working_tables = working_tables;
    binlog.readers = readers;

    ReconcileRequest request;
    request.scan.resource = "orders-db";
    request.scan.process = process;
    request.scan.__set_is_agent(true);
    request.scan.__set_binlog(binlog);
    (void)coordinator().sessions().reconcile(request);
  }
  void report_outbox_conflict(const char* process, const char* conflict) {
    ReconcileRequest request;
    request.scan.resource = "orders-db";
    request.scan.process = process;
    request.scan.__set_outbox_conflict(conflict);
    (void)coordinator().sessions().reconcile(request);
  }
  std::vector<wire::Finding> findings() {
    node.advance(1'000);
    return current_status().findings;
  }
};

TEST_F(ReconcileTest, ResolvesEachPreparation) {
  const txn::Xid committed = begin_with_votes(), voted = begin_with_votes(), unseen = begin();
  commit(committed);
  node.turn();
  EXPECT_THAT(
      scan({prepared(committed, "a"), prepared(committed, "c"), prepared(voted, "a"), prepared(unseen, "a")}),
      ::testing::ElementsAre("commit", "rollback", "keep", "rollback"));
  EXPECT_EQ(vote(unseen, "a"), Verdict::rolled_back);
}

TEST_F(ReconcileTest, KeepsTheRowsOfARunningSaga) {
  const txn::SessionNumber session = open_session({{"hotels/book"}});
  wire::FoundBranch rows;
  rows.name = to_string(
      start(R"({"name": "hotel", "call": "hotels/book"})", {}, coordinator().transactions().begin(1)->xid)
          .xid);
  rows.state = wire::FoundState::finished;
  node.advance(2'000);
  EXPECT_THAT(scan({rows}), ::testing::ElementsAre("keep"));
  report(session, poll(session).commands.at(0), done());
  EXPECT_THAT(scan({rows}), ::testing::ElementsAre("delete_rows"));
}

TEST_F(ReconcileTest, ReportsAFailedRollbackOfAnEarlierTerm) {
  const txn::Xid xid = begin_with_votes();
  node.restart_as_leader();
  EXPECT_THAT(scan({prepared(xid, "a", "permission denied"), prepared(xid, "b", "permission denied")}),
              ::testing::Each("rollback"));
  node.advance(20'000);  // the reporter has died
  const std::vector<wire::Finding> all = findings();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_TRUE(all[0].critical);
  EXPECT_EQ(all[0].kind, "branch_stuck");
  EXPECT_EQ(all[0].resource, "orders-db");
  EXPECT_EQ(all[0].xid, to_string(xid));
  EXPECT_EQ(all[0].error, "permission denied");
  EXPECT_THAT(all[0].message, ::testing::ContainsRegex("for 25.*cannot roll it back.*oldest of 2"));
  EXPECT_THAT(all[0].remedy, ::testing::HasSubstr("No scan has confirmed this for 21"));
  EXPECT_EQ(metric_value("vow_recovery_stuck_branches"), 2);
  EXPECT_EQ(metric_value("vow_recovery_oldest_seconds"), 25);
  scan({});
  EXPECT_THAT(findings(), ::testing::IsEmpty());
  EXPECT_EQ(metric_value("vow_recovery_stuck_branches"), 0);
}

TEST_F(ReconcileTest, ShowsTheErrorOfABranchThatOnlyAScanKnows) {
  const txn::Xid oldest = begin_with_votes(), younger = begin_with_votes(), finished = begin_with_votes();
  node.restart_as_leader();
  scan({prepared(oldest, "a", "permission denied"), prepared(younger, "b", "another error")});

  const TransactionInfo info = coordinator().status().show(oldest).value();
  ASSERT_EQ(info.branches.size(), 1u);
  EXPECT_EQ(info.branches[0].resource, "orders-db");
  EXPECT_EQ(info.branches[0].last_error, "permission denied");
  EXPECT_THAT(info.blocked_on, ::testing::HasSubstr("branch a of orders-db"));
  EXPECT_THAT(coordinator().status().show(younger)->branches.at(0).last_error,
              ::testing::ContainsRegex("older branch .*permission denied"));
  EXPECT_THAT(coordinator().status().show(finished)->branches, ::testing::IsEmpty());

  scan({});
  EXPECT_THAT(coordinator().status().show(oldest)->branches, ::testing::IsEmpty());
}

TEST_F(ReconcileTest, BranchIsStillPreparedOnlyWhileItsScanIsCurrent) {
  const txn::Xid xid = begin_with_votes();
  commit(xid);
  node.turn();
  const auto branch = [&](std::size_t index) { return coordinator().status().show(xid)->branches.at(index); };

  scan({prepared(xid, "a", "permission denied")});
  EXPECT_TRUE(branch(0).still_prepared);
  EXPECT_FALSE(branch(1).still_prepared);

  node.advance(20'000);
  EXPECT_FALSE(branch(0).still_prepared);
  EXPECT_EQ(branch(0).last_error, "permission denied");
}

TEST_F(ReconcileTest, DoesNotBlameTheParticipantForAPendingDecision) {
  const txn::Xid xid = begin_with_votes();
  node.advance(29'000);
  node.set_disk_available(false);
  commit(xid);
  node.advance(12'000);
  scan({prepared(xid, "a")});
  const std::vector<wire::Finding> stalled = findings();
  EXPECT_EQ(stalled.at(0).kind, "disk_stalled");
  EXPECT_EQ(std::ranges::count(stalled, "branch_stuck", &wire::Finding::kind), 0);

  // The report outlives the stall until the next scan.
  node.set_disk_available(true);
  const std::vector<wire::Finding> resumed = findings();
  const auto stuck = std::ranges::find(resumed, "branch_stuck", &wire::Finding::kind);
  ASSERT_NE(stuck, resumed.end());
  EXPECT_THAT(stuck->remedy, ::testing::HasSubstr("its service is not at fault"));
}

TEST_F(ReconcileTest, ReportsAnExpiredBranchOfAnUnknownCluster) {
  txn::Xid xid = begin();
  xid.cluster_id = 99;
  xid.begin_ms -= 3'600'000;
  EXPECT_THAT(scan({prepared(xid, "a")}), ::testing::ElementsAre("needs_operator"));
  const wire::Finding finding = findings().at(0);
  EXPECT_EQ(finding.kind, "branch_needs_operator");
  EXPECT_THAT(finding.message, ::testing::HasSubstr("unknown cluster 99"));
  EXPECT_THAT(finding.remedy, ::testing::StartsWith("Do not finish the branch manually"));
  EXPECT_EQ(metric_value("vow_recovery_operator_branches", "wrong_cluster"), 1);
}

TEST_F(ReconcileTest, ReportsAServedResourceThatNeverScans) {
  const txn::SessionNumber session = open_session({{"orders-db"}, {"hotels/book"}, {"saga:order"}});
  for (int i = 0; i < 18; ++i) {
    node.advance(5'000);
    (void)poll(session);
  }
  const std::vector<wire::Finding> all = findings();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_THAT(all[0].message, ::testing::StartsWith("No process has scanned orders-db"));
}

TEST_F(ReconcileTest, DoesNotBlameABusySqliteDatabase) {
  scan({}, "VOW-5263: a branch of this process is active in it");
  EXPECT_THAT(findings().at(0).remedy, ::testing::StartsWith("SQLite admits one writer"));
  scan({}, "connection refused");
  EXPECT_THAT(findings().at(0).remedy, ::testing::StartsWith("Fix the database"));
}

TEST_F(ReconcileTest, ReportsFailingAndMissingScans) {
  scan({}, "connection refused");
  EXPECT_EQ(findings().at(0).error, "connection refused");
  EXPECT_EQ(metric_value("vow_recovery_failing"), 1);
  scan({});
  EXPECT_EQ(metric_value("vow_recovery_failing"), 0);
  node.advance(75'000);
  EXPECT_THAT(findings(), ::testing::IsEmpty()) << "no process serves the resource";
  open_session({{"orders-db"}});
  EXPECT_THAT(findings().at(0).message, ::testing::StartsWith("No process has scanned orders-db"));
}

TEST_F(ReconcileTest, UnfinishedCommitHoldsBackTheExpiryOfAllItsResources) {
  const auto confirm = [&](const char* resource) {
    const txn::SessionNumber session = open_session({{resource}});
    for (const Command& command : poll(session).commands) report_done(session, command);
  };
  const txn::Xid stuck = begin_with_votes();
  commit(stuck);
  node.turn();
  confirm("a");

  // Another commit advances the replicated time beyond the deadline.
  node.advance(40'000);
  commit(begin_with_votes());
  node.advance(3'000);
  EXPECT_GT(finished_before("other"), stuck.deadline_ms());
  EXPECT_EQ(finished_before("a"), stuck.deadline_ms());

  node.restart_as_leader();
  node.advance(3'000);
  EXPECT_EQ(finished_before("b"), stuck.deadline_ms());

  confirm("a");
  confirm("b");
  node.advance(3'000);
  EXPECT_GT(finished_before("a"), stuck.deadline_ms());
}

TEST_F(ReconcileTest, ReportsFailingWritesUntilTheirProcessRecoversOrExits) {
  report_health("busy", "no standby", 0);
  report_health("idle", "", 0);
  EXPECT_EQ(findings().at(0).kind, "database_failing");
  EXPECT_EQ(metric_value("vow_database_failing"), 1);

  report_health("busy", "", 0);
  EXPECT_THAT(findings(), ::testing::IsEmpty());

  report_health("busy", "no standby", 0);
  node.advance(31'000);
  EXPECT_THAT(findings(), ::testing::IsEmpty());
}

TEST_F(ReconcileTest, ReportsWorkingTablesAndReadersOfTheBinaryLog) {
  report_binlog_tools("agent", "_orders_gho", "ghost@10.0.0.7");
  report_binlog_tools("agent without privileges", "");
  scan({});
  ASSERT_EQ(findings().size(), 2u);
  EXPECT_EQ(findings().at(0).kind, "unsafe_schema_change");
  EXPECT_TRUE(findings().at(0).critical);
  EXPECT_EQ(metric_value("vow_unsafe_schema_change"), 1);
  EXPECT_EQ(findings().at(1).kind, "unknown_binlog_reader");
  EXPECT_FALSE(findings().at(1).critical);
  EXPECT_EQ(metric_value("vow_unknown_binlog_reader"), 1);
}

TEST_F(ReconcileTest, KeepsTheWorkingTablesOfASilentAgentUntilItsSuccessorScans) {
  report_binlog_tools("agent", "_orders_gho");
  node.advance(60'000);
  scan({});
  EXPECT_THAT(findings().at(0).remedy, ::testing::HasSubstr("Do not cut over"));

  report_binlog_tools("successor", "");
  EXPECT_THAT(findings().at(0).remedy, ::testing::HasSubstr("If the tool has cut over"));
}

TEST_F(ReconcileTest, ForgetsTheReadersThatARemovedAgentHasSeen) {
  report_binlog_tools("agent", "", "ghost@10.0.0.7");
  node.advance(ScanReports::sighting_retention_ms / 2);
  scan({});
  EXPECT_EQ(findings().at(0).kind, "unknown_binlog_reader");

  node.advance(ScanReports::sighting_retention_ms / 2);
  EXPECT_THAT(findings(), ::testing::IsEmpty());
}

TEST_F(ReconcileTest, ReportsAnOutboxConflictUntilItsRelayNoLongerSeesIt) {
  report_outbox_conflict("agent", "a relay of cluster 7 is trying to use this outbox");
  report_outbox_conflict("standby", "");
  scan({});
  ASSERT_EQ(findings().size(), 1u);
  EXPECT_EQ(findings().at(0).kind, "outbox_conflict");
  EXPECT_EQ(metric_value("vow_outbox_conflict"), 1);

  report_outbox_conflict("agent", "");
  EXPECT_THAT(findings(), ::testing::IsEmpty());
}

TEST_F(ReconcileTest, ReportsAReplacedBarrierTable) {
  for (const std::int64_t table_id : {7, 0, 7}) report_health("first", "", table_id);
  EXPECT_THAT(findings(), ::testing::IsEmpty());

  report_health("second", "", 8);
  report_health("second", "", 8);
  EXPECT_EQ(findings().at(0).kind, "database_mismatch");
}

TEST_F(ReconcileTest, DoesNotPromiseThatRetriesRepairALostBranch) {
  const txn::Xid xid = begin_with_votes();
  commit(xid);
  node.turn();
  scan({prepared(xid, "a", "VOW-5223: this database has neither the branch nor its marker")});
  EXPECT_THAT(findings().at(0).remedy, ::testing::HasSubstr("Retries cannot repair"));

  for (const char* const sqlite_code : {"VOW-5258", "VOW-5259"})
    EXPECT_THAT(phase_two_remedy(sqlite_code), ::testing::HasSubstr("Retries cannot repair"));
}

}  // namespace
}  // namespace vow::services
