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
  Said say(std::vector<std::string> more) {
    std::vector<std::string> words{"doctor", "--db", stock_.url(), "--orphans"};
    words.insert(words.end(), more.begin(), more.end());
    return vow_says(words, {{"VOW_ENDPOINTS", cell_.address()}});
  }
  [[nodiscard]] bool is_prepared(const preparation& which) {
    return stock_.ask("SELECT count(*) FROM vow_branch WHERE state = 'prepared' AND xid = '" + which.xid +
                      "'") == "1";
  }

  CellOfTests& cell_ = shared_cell();
  PlantedSqlite stock_;
};

TEST_F(Orphans, SucceedsWithoutBranches) {
  const Said said = say({});
  EXPECT_EQ(said.exit, Exit::ok) << said.err;
  EXPECT_THAT(said.out, HasSubstr("No prepared branches found."));
}

TEST_F(Orphans, BranchInFlightIsNotOrphaned) {
  const preparation mine = cell_.preparing();
  stock_.prepare(mine);
  const Said said = say({});
  EXPECT_EQ(said.exit, Exit::ok) << said.err;
  EXPECT_THAT(said.out, ContainsRegex(mine.name() + " +" + std::to_string(cell_.number()) +
                                      " +[0-9.]+m?s +xa +in flight: not decided yet +" + stock_.url()));
}

TEST_F(Orphans, DecidedBranchIsOrphanedAfterOneMinute) {
  const preparation mine = cell_.preparing();
  stock_.prepare(mine);
  cell_.roll_back(mine);
  EXPECT_THAT(say({}).out, HasSubstr("rolled back: finishing"));
  EXPECT_EQ(say({}).exit, Exit::ok);
  stock_.run("UPDATE vow_branch SET created_at = created_at - 120000");
  EXPECT_THAT(say({}).out, HasSubstr("rolled back: orphaned"));
  EXPECT_EQ(say({}).exit, Exit::degraded);
  EXPECT_TRUE(is_prepared(mine)) << "listing must not roll back";
}

TEST_F(Orphans, ListingLeavesForeignBranchesPrepared) {
  const preparation theirs = CellOfTests::of_cell(77);
  stock_.run("CREATE TABLE vow_none (a)");
  stock_.prepare(CellOfTests::of_cell(77, 0));
  EXPECT_THAT(say({}).out, AllOf(HasSubstr("belongs to cluster 77"), Not(HasSubstr("orphaned"))));
  EXPECT_EQ(say({}).exit, Exit::ok) << "its transaction may be in flight";
  stock_.run("UPDATE vow_branch SET xid = '" + theirs.xid + "'");
  EXPECT_THAT(say({}).out, HasSubstr("belongs to cluster 77: orphaned"));
  EXPECT_EQ(say({}).exit, Exit::degraded);
  EXPECT_TRUE(is_prepared(theirs));
}

TEST_F(Orphans, RollsBackExpiredBranchesOfLostCluster) {
  const preparation young = CellOfTests::of_cell(77, 0);
  stock_.prepare(young);
  const Said too_early = say({"--cluster-id", "77", "--reason", "lost"});
  EXPECT_EQ(too_early.exit, Exit::error);
  EXPECT_THAT(too_early.out, HasSubstr("skipped: the deadline has not passed"));
  EXPECT_TRUE(is_prepared(young));

  const preparation old = CellOfTests::of_cell(77);
  stock_.run("UPDATE vow_branch SET xid = '" + old.xid + "'");
  EXPECT_EQ(say({"--cluster-id", "78", "--reason", "lost"}).exit, Exit::ok) << "that cluster has no branches";
  EXPECT_TRUE(is_prepared(old));
  const Said said = say({"--cluster-id", "77", "--reason", "lost in the fire"});
  EXPECT_EQ(said.exit, Exit::ok) << said.out << said.err;
  EXPECT_THAT(said.out, HasSubstr("rolled back"));
  EXPECT_THAT(said.err, AllOf(HasSubstr("cluster 77"), HasSubstr(who_am_i()), HasSubstr("lost in the fire")));
  EXPECT_FALSE(is_prepared(old));
  stock_.run("INSERT INTO item VALUES (9)");  // writes are no longer blocked
}

TEST_F(Orphans, RejectsRollbackForRunningCluster) {
  const preparation mine = cell_.preparing();
  stock_.prepare(mine);
  const Said said = say({"--cluster-id", std::to_string(cell_.number()), "--reason", "mistaken"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.err, AllOf(HasSubstr("that cluster is running"), HasSubstr("VOW-4006")));
  EXPECT_TRUE(is_prepared(mine));
}

TEST_F(Orphans, RequiresOfflineFlagIfUnreachable) {
  const preparation theirs = CellOfTests::of_cell(77);
  const preparation young = CellOfTests::of_cell(77, 0);
  stock_.prepare(young);
  stock_.run("UPDATE vow_branch SET xid = '" + theirs.xid + "'");
  const Said refused = say({"--cluster-id", "77", "--reason", "lost", "--endpoints", "127.0.0.1:1"});
  EXPECT_EQ(refused.exit, Exit::error);
  EXPECT_THAT(refused.err, HasSubstr("--offline"));
  EXPECT_TRUE(is_prepared(theirs));
  EXPECT_EQ(say({"--cluster-id", "77", "--reason", "lost", "--offline"}).exit, Exit::ok);
  EXPECT_FALSE(is_prepared(theirs));
}

TEST_F(Orphans, SkipsTccBranches) {
  stock_.prepare(cell_.preparing());
  stock_.run("DELETE FROM vow_branch");
  const preparation theirs = CellOfTests::of_cell(77);
  stock_.record({theirs.xid, "-a", 3}, "tcc", "prepared");
  const Said said = say({"--cluster-id", "77", "--reason", "lost"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.out, HasSubstr("skipped: only the application can cancel it (tcc)"));
  EXPECT_TRUE(is_prepared(theirs));
}

TEST_F(Orphans, AreListedAsJson) {
  const preparation mine = cell_.preparing();
  stock_.prepare(mine);
  const Json json = Json::parse(say({"-o", "json"}).out);
  EXPECT_EQ(json.number("cluster_id"), cell_.number());
  const Json one = json.list("prepared").at(0);
  EXPECT_EQ(one.text("name"), mine.name());
  EXPECT_EQ(one.text("outcome"), "open");
  EXPECT_FALSE(one.truth("orphaned"));
  EXPECT_FALSE(one.truth("rolled_back"));
}

}  // namespace
}  // namespace vow::cli
