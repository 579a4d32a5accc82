// `vow doctor --orphans` attributes branches to clusters and rolls back only those of a lost cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/cluster_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/cli/terminal.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

class Orphans : public ::testing::Test {
 protected:
  CliResult run_cli(std::vector<std::string> more) {
    std::vector<std::string> words{"doctor", "--db", stock_.url(), "--orphans"};
    words.insert(words.end(), more.begin(), more.end());
    return run_vow(words, {{"VOW_ENDPOINTS", cluster_.address()}});
  }
  [[nodiscard]] bool is_prepared(const preparation& id) {
    return stock_.query("SELECT count(*) FROM vow_branch WHERE state = 'prepared' AND xid = '" + id.xid +
                        "'") == "1";
  }

  TestCluster& cluster_ = shared_cluster();
  TestSqlite stock_;
};

TEST_F(Orphans, SucceedsWithoutBranches) {
  const CliResult result = run_cli({});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, HasSubstr("No prepared branches found."));
}

TEST_F(Orphans, BranchInFlightIsNotOrphaned) {
  const preparation own = cluster_.new_preparation();
  stock_.prepare(own);
  const CliResult result = run_cli({});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, ContainsRegex(own.name() + " +" + std::to_string(cluster_.id()) +
                                        " +[0-9.]+m?s +xa +in flight: not decided yet +" + stock_.url()));
}

TEST_F(Orphans, DecidedBranchIsOrphanedAfterOneMinute) {
  const preparation own = cluster_.new_preparation();
  stock_.prepare(own);
  cluster_.roll_back(own);
  EXPECT_THAT(run_cli({}).out, HasSubstr("rolled back: finishing"));
  EXPECT_EQ(run_cli({}).exit, Exit::ok);
  stock_.run("UPDATE vow_branch SET created_at = created_at - 120000");
  EXPECT_THAT(run_cli({}).out, HasSubstr("rolled back: orphaned"));
  EXPECT_EQ(run_cli({}).exit, Exit::degraded);
  EXPECT_TRUE(is_prepared(own)) << "listing must not roll back";
}

TEST_F(Orphans, ListingLeavesForeignBranchesPrepared) {
  const preparation foreign = TestCluster::foreign_preparation(77);
  stock_.run("CREATE TABLE vow_none (a)");
  stock_.prepare(TestCluster::foreign_preparation(77, 0));
  EXPECT_THAT(run_cli({}).out, AllOf(HasSubstr("belongs to cluster 77"), Not(HasSubstr("orphaned"))));
  EXPECT_EQ(run_cli({}).exit, Exit::ok) << "its transaction may be in flight";
  stock_.run("UPDATE vow_branch SET xid = '" + foreign.xid + "'");
  EXPECT_THAT(run_cli({}).out, HasSubstr("belongs to cluster 77: orphaned"));
  EXPECT_EQ(run_cli({}).exit, Exit::degraded);
  EXPECT_TRUE(is_prepared(foreign));
}

TEST_F(Orphans, RollsBackExpiredBranchesOfLostCluster) {
  const preparation young = TestCluster::foreign_preparation(77, 0);
  stock_.prepare(young);
  const CliResult too_early = run_cli({"--cluster-id", "77", "--reason", "lost"});
  EXPECT_EQ(too_early.exit, Exit::error);
  EXPECT_THAT(too_early.out, HasSubstr("skipped: the deadline has not passed"));
  EXPECT_TRUE(is_prepared(young));

  const preparation old = TestCluster::foreign_preparation(77);
  stock_.run("UPDATE vow_branch SET xid = '" + old.xid + "'");
  EXPECT_EQ(run_cli({"--cluster-id", "78", "--reason", "lost"}).exit, Exit::ok)
      << "that cluster has no branches";
  EXPECT_TRUE(is_prepared(old));
  const CliResult result = run_cli({"--cluster-id", "77", "--reason", "lost in the fire"});
  EXPECT_EQ(result.exit, Exit::ok) << result.out << result.err;
  EXPECT_THAT(result.out, HasSubstr("rolled back"));
  EXPECT_THAT(result.err,
              AllOf(HasSubstr("cluster 77"), HasSubstr(operator_identity()), HasSubstr("lost in the fire")));
  EXPECT_FALSE(is_prepared(old));
  stock_.run("INSERT INTO item VALUES (9)");  // writes are no longer blocked
}

TEST_F(Orphans, RejectsRollbackForRunningCluster) {
  const preparation own = cluster_.new_preparation();
  stock_.prepare(own);
  const CliResult result = run_cli({"--cluster-id", std::to_string(cluster_.id()), "--reason", "mistaken"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, AllOf(HasSubstr("that cluster is running"), HasSubstr("VOW-4006")));
  EXPECT_TRUE(is_prepared(own));
}

TEST_F(Orphans, RequiresOfflineFlagIfUnreachable) {
  const preparation foreign = TestCluster::foreign_preparation(77);
  const preparation young = TestCluster::foreign_preparation(77, 0);
  stock_.prepare(young);
  stock_.run("UPDATE vow_branch SET xid = '" + foreign.xid + "'");
  const CliResult rejected =
      run_cli({"--cluster-id", "77", "--reason", "lost", "--endpoints", "127.0.0.1:1"});
  EXPECT_EQ(rejected.exit, Exit::error);
  EXPECT_THAT(rejected.err, HasSubstr("--offline"));
  EXPECT_TRUE(is_prepared(foreign));
  EXPECT_EQ(run_cli({"--cluster-id", "77", "--reason", "lost", "--offline"}).exit, Exit::ok);
  EXPECT_FALSE(is_prepared(foreign));
}

TEST_F(Orphans, SkipsTccBranches) {
  stock_.prepare(cluster_.new_preparation());
  stock_.run("DELETE FROM vow_branch");
  const preparation foreign = TestCluster::foreign_preparation(77);
  stock_.record({foreign.xid, "-a", 3}, "tcc", "prepared");
  const CliResult result = run_cli({"--cluster-id", "77", "--reason", "lost"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.out, HasSubstr("skipped: only the application can cancel it (tcc)"));
  EXPECT_TRUE(is_prepared(foreign));
}

TEST_F(Orphans, AreListedAsJson) {
  const preparation own = cluster_.new_preparation();
  stock_.prepare(own);
  const Json json = Json::parse(run_cli({"-o", "json"}).out);
  EXPECT_EQ(json.number("cluster_id"), cluster_.id());
  const Json entry = json.list("prepared").at(0);
  EXPECT_EQ(entry.text("name"), own.name());
  EXPECT_EQ(entry.text("outcome"), "open");
  EXPECT_FALSE(entry.boolean("orphaned"));
  EXPECT_FALSE(entry.boolean("rolled_back"));
}

}  // namespace
}  // namespace vow::cli
