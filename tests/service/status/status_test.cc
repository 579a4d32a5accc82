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
  void await(const std::string& after, std::int32_t wait_ms) {
    wire::AwaitStatus request;
    request.after = after;
    request.wait_ms = wait_ms;
    told.reset();
    coordinator().status().await_status(request, [this](const Result<wire::Status, Problem>& result) {
      if (result) told = *result;
      refusals += result ? 0 : 1;
    });
  }
  wire::Status status() {
    await("", 0);
    return told.value();
  }
  std::vector<std::string> findings_after(std::uint64_t ms) {
    node.turn();
    node.pass(ms);
    std::vector<std::string> all;
    for (const wire::Finding& each : status().findings)
      all.push_back((each.critical ? "! " : "") + each.what);
    return all;
  }
  void confirm_all(txn::SessionNumber session) {
    for (const Command& each : poll(session).commands) report_done(session, each);
    node.turn();
  }

  std::optional<wire::Status> told;
  int refusals = 0;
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
  EXPECT_THAT(findings_after(600'000), IsEmpty());
}

TEST_F(StatusTest, ReportsRollbackErrorOfDatabase) {
  const auto session = open_session({{"a"}, {"b"}});
  const txn::Xid xid = begin_with_votes(session);
  roll_back(xid);
  for (const Command& each : poll(session).commands)
    coordinator().sessions().report(session,
                                    {xid, each.key, each.action, each.resource == "a", "disk full", false});
  ASSERT_THAT(findings_after(3'000), ElementsAre(StartsWith("! b is failing to finish transactions")));
  EXPECT_EQ(told->findings[0].error, "disk full");
  EXPECT_EQ(told->findings[0].xid, to_string(xid));
}

TEST_F(StatusTest, ReportsSlowResource) {
  const auto session = open_session({{"a"}, {"b"}});
  for (int i = 0; i < 20; ++i) commit(begin_with_votes());
  const auto confirm_one_in_each_of = [&](int seconds) {
    while (seconds-- > 0) {
      std::vector<Command> taken;
      coordinator().sessions().poll({session, 1, 0},
                                    [&](Result<Polled, Problem> polled) { taken = polled->commands; });
      node.pass(1'000);
      for (const Command& each : taken) report_done(session, each);
    }
  };
  confirm_one_in_each_of(8);
  EXPECT_THAT(findings_after(0), IsEmpty());
  confirm_one_in_each_of(4);
  EXPECT_THAT(findings_after(0), Contains(StartsWith("a is falling behind: ")));
}

TEST_F(StatusTest, ReportsWhyNodeIsNotReady) {
  node.set_disk_works(false);
  commit(begin_with_votes());
  EXPECT_THAT(findings_after(10'000), Contains(StartsWith("Node http:1 is not ready: ")));
}

TEST_F(StatusTest, ReportsRollbackRateAndLongTransaction) {
  vote(coordinator().transactions().begin(600)->xid, "a");
  for (int i = 0; i < 12; ++i) roll_back(begin());
  EXPECT_THAT(findings_after(2'000), ElementsAre(HasSubstr("than committed: 12 versus 0")));
  EXPECT_THAT(findings_after(30'000), ElementsAre(StartsWith("A transaction has been open for 32")));
}

TEST_F(StatusTest, LimitsFindings) {
  const txn::Xid xid = begin();
  for (int i = 0; i < 30; ++i) vote(xid, std::to_string(i).c_str());
  roll_back(xid);
  EXPECT_EQ(findings_after(3'000).size(), findings_max);
  EXPECT_TRUE(told->has_more);
}

TEST_F(StatusTest, HotRowRequiresSustainedContention) {
  const auto session = open_session();
  std::vector<wire::Wait> waits(6);
  for (wire::Wait& each : waits) {
    each.xid = to_string(begin());
    each.waits_in = "stock";
    each.row = "the tea";
  }
  const auto wait_for = [&](int ms) {
    for (; ms > 0; ms -= 50) {
      ASSERT_TRUE(coordinator().sessions().find_deadlocks(session, waits).ok());
      node.pass(50);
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
  node.pass(1'000);
  const std::string version = status().version;
  await(version, 5'000);
  node.pass(4'900);
  EXPECT_FALSE(told);
  node.pass(200);
  EXPECT_EQ(told.value().version, version);
  // Neither event writes a log record.
  for (const bool by_rollback : {true, false}) {
    await(status().version, 5'000);
    by_rollback ? roll_back(xid) : (void)open_session();
    node.turn();
    node.pass(1'050);
    EXPECT_TRUE(told);
  }
}

TEST_F(StatusTest, LimitsWaiters) {
  const std::string version = status().version;
  for (std::size_t i = 0; i <= Monitor::waiters_max; ++i) await(version, 5'000);
  EXPECT_EQ(refusals, 1);
}

TEST_F(StatusTest, ShowsWhenEachBranchVotedAndConfirmed) {
  const auto session = open_session({{"a"}, {"b"}});
  for (const bool commits : {true, false}) {
    const txn::Xid xid = begin();
    for (const char* branch : {"a", "b"}) {
      node.pass(100);
      vote(xid, branch, session);
    }
    EXPECT_EQ(coordinator().status().show(xid)->decided_ms, 0);
    node.pass(100);
    commits ? commit(xid) : roll_back(xid);
    confirm_all(session);
    const TransactionShown one = coordinator().status().show(xid).value();
    std::vector times{one.branches.at(0).voted_ms, one.branches.at(1).voted_ms, one.decided_ms,
                      one.branches.at(0).confirmed_ms};
    for (std::int64_t& each : times) each -= one.begun_ms;
    EXPECT_THAT(times, ElementsAre(100, 200, 300, 350));
  }
}

TEST_F(StatusTest, PaginatesUnfinishedTransactionsOldestFirst) {
  roll_back(begin());
  std::vector<txn::Xid> all(700);
  for (txn::Xid& each : all) each = begin();
  for (auto each = all.rbegin(); each != all.rend(); ++each) vote(*each, "a");
  node.turn();
  std::vector<txn::Xid> listed;
  TransactionFilter filter{.state = {}, .resource = {}, .limit = 30, .unfinished = true};
  for (int page = 0; page < 25; ++page) {
    for (const TransactionShown& each : coordinator().status().list_transactions(filter))
      filter.after = listed.emplace_back(*txn::parse_xid(each.xid));
  }
  EXPECT_TRUE(listed == all);
}

TEST(TimeSeries, CountsCommitsByDecisionTimeForOneHour) {
  LastHour hour;
  hour.led(9'100, 2, 7);
  hour.led(9'200, 1, 4);
  for (const std::uint64_t decided_ms : {5'010, 5'030, 10'000})
    hour.committed({decided_ms, {.begin_ms = 5'000}, {}});
  const std::vector<wire::Sample> all = hour.between(0, 10'500).samples;
  ASSERT_EQ(all.size(), 2u);
  EXPECT_THAT((std::vector{all[0].at_ms, all[0].commits, all[0].took_ms}), ElementsAre(5'000, 2, 40));
  EXPECT_FALSE(all[0].__isset.rollbacks);
  EXPECT_THAT((std::vector{all[1].rollbacks, all[1].backlog}), ElementsAre(3, 7));
  hour.pass(3'606'000);
  EXPECT_EQ(hour.between(0, 3'606'000).samples.at(0).at_ms, 9'000);
}

}  // namespace
}  // namespace vow::services
