// Adding, draining, inspecting and auditing with two real clusters. `a` is the home of `b`.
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

class SeveralClusters : public ::testing::Test {
 protected:
  CliResult run_cli(std::vector<std::string> arguments) {
    return run_vow(std::move(arguments),
                   {{"VOW_ENDPOINTS", "a=" + a_.address() + ";b=" + b_.address()}, {"VOW_DB", stock_.url()}});
  }
  std::string status(const std::string& name) {
    return run_cli({"cluster", "status", "--cluster", name}).out;
  }

  TestCluster a_;
  TestCluster b_{a_.id()};
  TestSqlite stock_;
  const std::string without_b_ = "a=" + a_.address() + ";b=http://127.0.0.1:1";
};

TEST_F(SeveralClusters, NewClusterIsActivatedOnceItServesTheResourcesOfItsHome) {
  EXPECT_THAT(status("a"), AllOf(HasSubstr("Cluster ID: " + std::to_string(a_.id())), Not(HasSubstr("Home")),
                                 Not(HasSubstr("Drained"))));
  EXPECT_THAT(status("b"),
              AllOf(HasSubstr("Home cluster: " + std::to_string(a_.id())), HasSubstr("Drained")));

  const std::vector<std::string> activate{"cluster", "activate", "--cluster", "b", "--reason", "x"};
  a_.serve("stock-db", "hotels/book");
  EXPECT_THAT(run_cli(activate).err, AllOf(HasSubstr(": hotels/book, stock-db\n"), HasSubstr("VOW-4008")));
  b_.serve("stock-db", "flights/book");
  EXPECT_THAT(run_cli(activate).err, HasSubstr(": hotels/book\n"));
  EXPECT_THAT(status("b"), HasSubstr("Drained"));
  b_.serve("stock-db", "hotels/book");
  EXPECT_EQ(run_cli(activate).exit, Exit::ok);
  EXPECT_THAT(status("b"), AllOf(HasSubstr("Home cluster"), Not(HasSubstr("Drained"))));

  EXPECT_EQ(run_cli({"cluster", "drain", "--cluster", "b", "--reason", "x"}).exit, Exit::ok);
  EXPECT_THAT(status("b"), HasSubstr("Drained"));
  EXPECT_THAT(run_cli({"cluster", "activate", "--endpoints", b_.address(), "--reason", "x"}).err,
              HasSubstr("without --force"));
  EXPECT_EQ(run_cli({"cluster", "activate", "--endpoints", b_.address(), "--reason", "x", "--force"}).exit,
            Exit::ok);
  EXPECT_THAT(status("b"), AllOf(HasSubstr("Home cluster"), Not(HasSubstr("Drained"))));
}

TEST_F(SeveralClusters, QueriesCoverBothClusters) {
  const std::string xid = b_.begin();
  a_.serve("stock-db", "hotels/book");
  EXPECT_THAT(run_cli({"tx", "rollback", xid, "--reason", "x"}).out, HasSubstr("is rolled back"));
  EXPECT_THAT(run_cli({"tx", "list"}).out, ContainsRegex("\nb +" + xid));
  EXPECT_THAT(run_cli({"participants"}).out, ContainsRegex("\na +stock-db +1"));
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"history"}, {"search", "order=1"}, {"saga", "list"}, {"lock", "list"}}) {
    const CliResult result = run_cli(arguments);
    EXPECT_EQ(result.exit, Exit::ok) << arguments[0] << result.err;
  }
  EXPECT_THAT(run_cli({"saga", "start", "trip", "--key", "t-1", "--cluster", "b"}).err,
              HasSubstr("VOW-3011"));
}

TEST_F(SeveralClusters, BranchesAreAttributedToTheirCluster) {
  const preparation id = b_.new_preparation();
  stock_.prepare(id);
  const CliResult result = run_cli({"doctor", "--orphans"});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out, AllOf(ContainsRegex("\na +[0-9]+ +0\nb +[0-9]+ +1\n"),
                                ContainsRegex(id.name() + " +b +[^\n]*in flight")));
  const Json json = Json::parse(run_cli({"doctor", "--orphans", "-o", "json"}).out);
  EXPECT_EQ(json.list("clusters").at(1).number("branches"), 1u);
  EXPECT_EQ(json.list("prepared").at(0).text("cluster"), "b");
  EXPECT_THAT(run_cli({"doctor", "--orphans", "--cluster", "b"}).out, HasSubstr(id.name()));
  EXPECT_THAT(run_cli({"doctor", "--orphans", "--cluster", "a"}).out,
              HasSubstr("No prepared branches found."));
  EXPECT_THAT(run_cli({"doctor", "--orphans", "--offline", "--cluster", "a"}).err,
              HasSubstr("--cluster excludes"));
}

TEST_F(SeveralClusters, BranchIsNoOrphanWhileAClusterIsUnreachable) {
  stock_.prepare(TestCluster::foreign_preparation(77, 0));
  stock_.run("UPDATE vow_branch SET xid = '" + TestCluster::foreign_preparation(77).xid + "'");
  EXPECT_THAT(run_cli({"doctor", "--orphans"}).out, HasSubstr("belongs to cluster 77: orphaned"));
  EXPECT_EQ(run_cli({"audit", "--grace-period", "10ms"}).exit, Exit::error);

  const CliResult listed = run_cli({"doctor", "--orphans", "--endpoints", without_b_});
  EXPECT_EQ(listed.exit, Exit::degraded);
  EXPECT_THAT(listed.out, AllOf(ContainsRegex("\nb +unknown +unknown\n"), HasSubstr("outcome not queried")));
  EXPECT_EQ(run_cli({"audit", "--grace-period", "10ms", "--endpoints", without_b_}).exit, Exit::degraded);
  EXPECT_EQ(stock_.query("SELECT count(*) FROM vow_branch WHERE state = 'prepared'"), "1");
}

TEST_F(SeveralClusters, AuditChecksEachBranchAgainstItsCluster) {
  EXPECT_EQ(run_cli({"audit", "--endpoints", without_b_}).exit, Exit::degraded);
  const preparation of_a = a_.new_preparation(), of_b = b_.new_preparation();
  stock_.commit(of_a);
  a_.commit({of_a});
  stock_.commit(of_b);
  b_.roll_back(of_b);
  const CliResult result = run_cli({"audit", "--grace-period", "10ms"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.out, AllOf(ContainsRegex("\na +[0-9]+ +1\nb +[0-9]+ +1\n"),
                                HasSubstr("FAIL outcome_mismatch " + of_b.name() + " of cluster b"),
                                HasSubstr("Violations: 1.")));
  EXPECT_THAT(run_cli({"audit", "--cluster", "a"}).out,
              AllOf(HasSubstr("finished branches 1."), HasSubstr("Audit passed.")));
}

}  // namespace
}  // namespace vow::cli
