// `vow doctor --orphans` attributes branches to clusters and finishes none of them.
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

TEST_F(Orphans, OfflineListingShowsTheClusterId) {
  stock_.prepare(TestCluster::foreign_preparation(77, 0));
  const CliResult result = run_cli({"--offline", "--endpoints", "127.0.0.1:1"});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, ContainsRegex(" 77 [^\n]*outcome not queried"));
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
}

}  // namespace
}  // namespace vow::cli
