// Tests findings, the time series, and long polls for the status.
#include "coordinator/service/status/diagnostics.h"
#include "coordinator/service/status/monitor.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class StatusTest : public NodeCoordinatorTest {
 protected:
  using NodeCoordinatorTest::NodeCoordinatorTest;

  void await(const std::string& after, std::int32_t wait_ms) {
    wire::StatusRequest request;
    request.after = after;
    request.wait_ms = wait_ms;
    response.reset();
    coordinator().status().await_status(request, [this](const Result<wire::Status, Error>& result) {
      if (result) response = *result;
      rejections += result ? 0 : 1;
    });
  }
  wire::Status status() {
    await("", 0);
    return response.value();
  }
  std::vector<std::string> findings_after(std::uint64_t ms) {
    node.turn();
    node.advance(ms);
    std::vector<std::string> all;
    for (const wire::Finding& entry : status().findings)
      all.push_back((entry.critical ? "! " : "") + entry.message);
    return all;
  }
  void confirm_all(txn::SessionNumber session) {
    for (const Command& entry : poll(session).commands) report_done(session, entry);
    node.turn();
  }

  std::optional<wire::Status> response;
  int rejections = 0;
};

TEST_F(StatusTest, ReportsUnservedResourcesAfterGracePeriod) {
  commit(begin_with_votes());
  roll_back(begin_with_votes());
  EXPECT_THAT(findings_after(1'000), IsEmpty());
  EXPECT_THAT(findings_after(2'000), ElementsAre(StartsWith("! No process serves a: 2 branches have waited"),
                                                 StartsWith("! No process serves b")));
  confirm_all(open_session({{"a"}, {"b"}}));
  EXPECT_THAT(findings_after(1'000), IsEmpty());
}

TEST_F(StatusTest, ReportsLostProcessButNotClosedSession) {
  const auto session = open_session({{"a"}, {"b"}});
  commit(begin_with_votes(session));
  confirm_all(session);
  coordinator().sessions().close_session(session);
  EXPECT_THAT(findings_after(15'000), IsEmpty());
  open_session({{"c"}, {"d"}});
  EXPECT_THAT(findings_after(15'000), ElementsAre(StartsWith("No process serves c: test disconnected")));
  EXPECT_THAT(findings_after(600'000), ElementsAre(StartsWith("! c may have prepared branches"),
                                                   StartsWith("! d may have prepared branches")));
}

TEST_F(StatusTest, NamesTheAgents) {
  open_session({{"a"}});
  ASSERT_TRUE(coordinator()
                  .sessions()
                  .open_session({.process = "agent/7", .resources = {{"a"}}, .is_agent = true})
                  .ok());
  node.advance(1'000);
  EXPECT_THAT(status().agents, ElementsAre("agent/7"));
}

TEST_F(StatusTest, ReportsAServiceThatIsDownBesideAnAgent) {
  const OpenSessionRequest agent{.process = "agent", .resources = {{"a", 1}}, .is_agent = true};
  ASSERT_TRUE(coordinator().sessions().open_session(agent).ok());

  const txn::Xid xid = begin();
  const txn::Vote tcc_vote{xid, preparation("-a"), "a", txn::VoteKind::prepared, {}, 0};
  ASSERT_EQ(coordinator().transactions().vote(tcc_vote).verdict, Verdict::accepted);
  roll_back(xid);
  EXPECT_THAT(findings_after(3'000),
              ElementsAre(StartsWith("! Only an agent, which runs no callbacks, serves a: ")));

  confirm_all(open_session({{"a", 1}}));
  EXPECT_THAT(findings_after(1'000), IsEmpty());
}

TEST_F(StatusTest, ReportsRollbackErrorOfDatabase) {
  const auto session = open_session({{"a"}, {"b"}});
  const txn::Xid xid = begin_with_votes(session);
  roll_back(xid);
  for (const Command& entry : poll(session).commands)
    coordinator().sessions().report(
        session, {xid, entry.key, entry.action, entry.resource == "a", "disk full", false});
  ASSERT_THAT(findings_after(3'000), ElementsAre(StartsWith("! b is failing to finish transactions")));
  EXPECT_EQ(response->findings[0].error, "disk full");
  EXPECT_EQ(response->findings[0].xid, to_string(xid));
}

TEST_F(StatusTest, ReportsSlowResource) {
  const auto session = open_session({{"a"}, {"b"}});
  for (int i = 0; i < 20; ++i) commit(begin_with_votes());
  const auto confirm_one_per_second = [&](int seconds) {
    while (seconds-- > 0) {
      std::vector<Command> taken;
      coordinator().sessions().poll({session, 1, 0},
                                    [&](Result<PollResponse, Error> polled) { taken = polled->commands; });
      node.advance(1'000);
      for (const Command& entry : taken) report_done(session, entry);
    }
  };
  confirm_one_per_second(8);
  EXPECT_THAT(findings_after(0), IsEmpty());
  confirm_one_per_second(4);
  EXPECT_THAT(findings_after(0), Contains(StartsWith("a is falling behind: ")));
}

TEST_F(StatusTest, ReportsWhyNodeIsNotReady) {
  node.set_disk_available(false);
  commit(begin_with_votes());
  EXPECT_THAT(findings_after(10'000), Contains(StartsWith("Node http:1 is not ready: ")));
}

TEST_F(StatusTest, ReportsRollbackRateAndLongTransaction) {
  vote(coordinator().transactions().begin(600)->xid, "a");
  for (int i = 0; i < 12; ++i) roll_back(begin());
  EXPECT_THAT(findings_after(2'000), ElementsAre(HasSubstr("than committed: 12 versus 0")));
  EXPECT_THAT(findings_after(30'000), ElementsAre(StartsWith("A transaction has been open for 32")));
}

class BackupStatusTest : public StatusTest {
 protected:
  BackupStatusTest() : StatusTest(monitoring_options()) {}
  static CoordinatorOptions monitoring_options() {
    CoordinatorOptions result = options();
    result.max_backup_age_ms = 30'000;
    return result;
  }

  void record_backup() {
    coordinator().restore().record_backup(
        {}, [](const Result<void, Error>& result) { EXPECT_TRUE(result.ok()); });
    node.turn();
  }
};

TEST_F(BackupStatusTest, ReportsAnOverdueBackupAcrossLeaderChanges) {
  EXPECT_THAT(findings_after(1'000), ElementsAre(StartsWith("The cluster has never been backed up")));
  EXPECT_EQ(metric_value("vow_backup_max_age_seconds"), 30);
  EXPECT_GT(metric_value("vow_backup_age_seconds"), 30);

  record_backup();
  EXPECT_THAT(findings_after(20'000), IsEmpty());
  EXPECT_NEAR(metric_value("vow_backup_age_seconds"), 20, 0.1);

  node.restart_as_leader();
  EXPECT_THAT(findings_after(1'000), IsEmpty());
  EXPECT_THAT(findings_after(10'000), ElementsAre(StartsWith("The latest backup is 3")));

  record_backup();
  EXPECT_THAT(findings_after(2'000), IsEmpty());
}

TEST_F(BackupStatusTest, CountsFromARestore) {
  record_backup();
  record_backup();  // stores the commit index of the first
  node.advance(60'000);
  node.restore(node.log());

  EXPECT_LT(metric_value("vow_backup_age_seconds"), 5);
  EXPECT_THAT(findings_after(31'000),
              Contains(StartsWith("The cluster has not been backed up since its restore")));
}

TEST_F(BackupStatusTest, WrongClockDoesNotHideAnOverdueBackup) {
  constexpr std::int64_t year_ms = 365 * 86'400'000LL;
  node.jump_wall_clock(year_ms);
  node.restart_as_leader();
  record_backup();
  node.advance(txn::Epochs::interval_ms + 1'000);

  node.jump_wall_clock(-year_ms);
  node.restart_as_leader();
  EXPECT_THAT(findings_after(31'000), Contains(StartsWith("The latest backup is 3")));
}

TEST_F(StatusTest, LimitsFindings) {
  const txn::Xid xid = begin();
  for (int i = 0; i < 30; ++i) vote(xid, std::to_string(i).c_str());
  roll_back(xid);
  EXPECT_EQ(findings_after(3'000).size(), max_findings);
  EXPECT_TRUE(response->has_more);
}

TEST_F(StatusTest, HotRowRequiresSustainedContention) {
  const auto session = open_session();
  std::vector<wire::LockWait> waits(6);
  for (wire::LockWait& entry : waits) {
    entry.xid = to_string(begin());
    entry.awaited_resource = "stock";
    entry.row = "the tea";
  }
  const auto wait_for = [&](int ms) {
    for (; ms > 0; ms -= 50) {
      ASSERT_TRUE(coordinator().sessions().find_deadlocks(session, waits).ok());
      node.advance(50);
    }
  };
  wait_for(500);
  EXPECT_THAT(findings_after(0), IsEmpty());
  wait_for(8'000);
  EXPECT_THAT(findings_after(0), ElementsAre("6 transactions are waiting for the tea in stock."));
  EXPECT_THAT(findings_after(5'000), IsEmpty());
}

TEST_F(StatusTest, LongPollReturnsOnChangeOrTimeout) {
  const txn::Xid xid = begin();
  node.advance(1'000);
  const std::string version = status().version;
  await(version, 5'000);
  node.advance(4'900);
  EXPECT_FALSE(response);
  node.advance(200);
  EXPECT_EQ(response.value().version, version);
  // Neither event writes a log record.
  for (const bool by_rollback : {true, false}) {
    await(status().version, 5'000);
    by_rollback ? roll_back(xid) : (void)open_session();
    node.turn();
    node.advance(1'050);
    EXPECT_TRUE(response);
  }
}

TEST_F(StatusTest, LimitsWaiters) {
  const std::string version = status().version;
  for (std::size_t i = 0; i <= Monitor::max_waiters; ++i) await(version, 5'000);
  EXPECT_EQ(rejections, 1);
}

TEST_F(StatusTest, ShowsWhenEachBranchVotedAndConfirmed) {
  const auto session = open_session({{"a"}, {"b"}});
  for (const bool commits : {true, false}) {
    const txn::Xid xid = begin();
    for (const char* branch : {"a", "b"}) {
      node.advance(100);
      vote(xid, branch, session);
    }
    EXPECT_EQ(coordinator().status().show(xid)->decided_ms, 0);
    node.advance(100);
    commits ? commit(xid) : roll_back(xid);
    confirm_all(session);
    const TransactionInfo info = coordinator().status().show(xid).value();
    std::vector times{info.branches.at(0).voted_ms, info.branches.at(1).voted_ms, info.decided_ms,
                      info.branches.at(0).confirmed_ms};
    for (std::int64_t& entry : times) entry -= info.start_time_ms;
    EXPECT_THAT(times, ElementsAre(100, 200, 300, 350));
  }
}

TEST_F(StatusTest, PaginatesUnfinishedTransactionsOldestFirst) {
  roll_back(begin());
  std::vector<txn::Xid> all(700);
  for (txn::Xid& entry : all) entry = begin();
  for (auto entry = all.rbegin(); entry != all.rend(); ++entry) vote(*entry, "a");
  node.turn();
  std::vector<txn::Xid> listed;
  TransactionFilter filter{.state = {}, .resource = {}, .limit = 30, .unfinished = true};
  for (int page = 0; page < 25; ++page) {
    for (const TransactionInfo& entry : coordinator().status().list_transactions(filter))
      filter.after = listed.emplace_back(*txn::parse_xid(entry.xid));
  }
  EXPECT_TRUE(listed == all);
}

TEST(TimeSeries, CountsCommitsByDecisionTimeForOneHour) {
  TimeSeries series;
  series.record_leader_stats(9'100, 2, 7);
  series.record_leader_stats(9'200, 1, 4);
  for (const std::uint64_t decided_ms : {5'010, 5'030, 10'000})
    series.record_commit({.begin_ms = 5'000}, decided_ms);
  const std::vector<wire::Sample> all = series.between(0, 10'500).samples;
  ASSERT_EQ(all.size(), 2u);
  EXPECT_THAT((std::vector{all[0].at_ms, all[0].commits, all[0].duration_ms}), ElementsAre(5'000, 2, 40));
  EXPECT_FALSE(all[0].__isset.rollbacks);
  EXPECT_THAT((std::vector{all[1].rollbacks, all[1].backlog}), ElementsAre(3, 7));
  series.prune(3'606'000);
  EXPECT_EQ(series.between(0, 3'606'000).samples.at(0).at_ms, 9'000);
}

}  // namespace
}  // namespace vow::services
