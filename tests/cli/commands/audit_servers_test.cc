// `vow doctor --orphans` and `vow audit` on real servers.
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/sdk/databases/mixed/buyer_process.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

class ServerAudit : public DatabaseServersTest {
 protected:
  CliResult run_cli(std::vector<std::string> words) {
    words.insert(words.end(), {"--db", postgres_url(), "--db", "money=" + mysql_url()});
    return run_vow(words, {{"VOW_ENDPOINTS", cluster_.address()}});
  }
  std::vector<std::string> kinds() {
    std::vector<std::string> values;
    const CliResult result = run_cli({"audit", "--grace-period", "10ms", "-o", "json"});
    for (const Json& item : Json::parse(result.out).list("violations")) values.push_back(item.text("kind"));
    return values;
  }
  // Prepares transactions that do not belong to Vow.
  void prepare_unrelated() {
    query_postgres("begin; insert into purchase values (2); prepare transaction 'vow.mine'");
    const mysql::connection on(mysql_.connect(mysql_database_));
    for (const char* sql : {"XA START 'vow.mine'", "INSERT INTO account VALUES (2)", "XA END 'vow.mine'",
                            "XA PREPARE 'vow.mine'"})
      mysql::run(on.get(), sql);
  }

  TestCluster cluster_;  // not shared, because the audit reads its history
};

TEST_F(ServerAudit, ListsOnlyTheBranchesOfVow) {
  preparation postgres_orphan = TestCluster::foreign_preparation(77);
  preparation mysql_orphan = TestCluster::foreign_preparation(77);
  preparation other_cluster = TestCluster::foreign_preparation(78);
  preparation in_flight = cluster_.new_preparation();
  prepare_in_postgres(postgres_orphan);
  prepare_in_postgres(other_cluster);
  prepare_in_postgres(in_flight);
  prepare_in_mysql(mysql_orphan);
  prepare_unrelated();

  const CliResult listed = run_cli({"doctor", "--orphans"});
  EXPECT_EQ(listed.exit, Exit::degraded) << listed.err;
  for (const preparation& item : {postgres_orphan, mysql_orphan, other_cluster, in_flight})
    EXPECT_THAT(listed.out, HasSubstr(item.name()));
  EXPECT_THAT(listed.out, AllOf(HasSubstr("in flight"), HasSubstr("belongs to cluster 78: orphaned"),
                                Not(HasSubstr("mine"))));
  EXPECT_EQ(postgres_prepared_names().size(), 4u) << "listing must not roll back";
  EXPECT_EQ(mysql_prepared_count(), 2u);

  query_postgres("rollback prepared 'vow.mine'");
  query_mysql("XA ROLLBACK 'vow.mine'");
}

TEST_F(ServerAudit, PassesAndSaysWhatItCannotCheck) {
  preparation finished = cluster_.new_preparation();
  prepare_in_postgres(finished);
  EXPECT_THAT(run_cli({"audit"}).out,
              AllOf(HasSubstr("prepared branches 1"), HasSubstr("Not checked: the loss of one-phase")));
  cluster_.commit({finished});
  query_postgres("commit prepared '" + finished.name() + "'");
  const CliResult result = run_cli({"audit"});
  EXPECT_EQ(result.exit, Exit::ok) << result.out << result.err;
  EXPECT_THAT(result.out, AllOf(HasSubstr("Checked: databases 2"),
                                HasSubstr("Not checked: the loss of one-phase"), HasSubstr("Audit passed.")));
  EXPECT_THAT(result.out, HasSubstr("Checked for loss: 1 branches and steps in unserved"));
  EXPECT_THAT(result.out,
              AllOf(HasSubstr("Not checked: any work of money"), Not(HasSubstr("any work of unserved"))));
}

TEST_F(ServerAudit, NamesExactlyTheLostBranches) {
  const preparation kept = cluster_.new_preparation();
  const preparation lost = cluster_.new_preparation();
  for (const preparation& id : {kept, lost}) {
    prepare_in_postgres(id);
    cluster_.commit({id});
  }
  query_postgres("commit prepared '" + kept.name() + "'");
  EXPECT_THAT(kinds(), ElementsAre("orphan")) << "a prepared branch is not lost";

  query_postgres("rollback prepared '" + lost.name() + "'");
  const CliResult result = run_cli({"audit"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.out, AllOf(HasSubstr("FAIL lost_branch " + lost.name()), Not(HasSubstr(kept.xid))));
  EXPECT_EQ(run_cli({"audit", "--since", "1ms"}).exit, Exit::ok);

  query_postgres(std::string(sql::expiry_schema.postgres));
  query_postgres(fmt::format("insert into vow_expiry values ({}, {})",
                             sql::scope_of(cluster_.id(), "unserved"),
                             txn::parse_xid(lost.xid)->deadline_ms() + 1));
  EXPECT_THAT(kinds(), IsEmpty()) << "the marker may have expired";
}

// There are more commits than fit in one page of the history.
TEST_F(ServerAudit, ADatabaseThatHasLostEverythingNeedsItsResourceName) {
  constexpr std::size_t commits = 2'100;
  for (std::size_t i = 0; i < commits; ++i) cluster_.commit({cluster_.new_preparation()});

  const CliResult unnamed = run_cli({"audit"});
  EXPECT_EQ(unnamed.exit, Exit::degraded);
  EXPECT_THAT(unnamed.out, AllOf(HasSubstr("pass --db RESOURCE=URL"), Not(HasSubstr("passed"))));
  EXPECT_THAT(unnamed.err, HasSubstr("2100 commits and sagas checked"));

  const CliResult named = run_cli({"audit", "-o", "json", "--db", "unserved=" + postgres_url()});
  EXPECT_EQ(Json::parse(named.out).list("violations").size(), commits);
}

TEST_F(ServerAudit, ReportsOrphansButNotBranchesInFlight) {
  preparation in_flight = cluster_.new_preparation();
  preparation rolled_back = cluster_.new_preparation();
  preparation committed = cluster_.new_preparation();
  prepare_in_postgres(in_flight);
  prepare_in_postgres(rolled_back);
  prepare_in_mysql(committed);
  EXPECT_THAT(kinds(), IsEmpty());
  cluster_.roll_back(rolled_back);
  cluster_.commit({committed});
  EXPECT_THAT(kinds(), ElementsAre("orphan", "orphan"));
}

TEST_F(ServerAudit, ReportsMismatchAndPartialCommit) {
  EXPECT_EQ(run_cli({"doctor", "--fix"}).exit, Exit::ok);
  preparation here = cluster_.new_preparation();
  const preparation there = cluster_.sibling(here, "b");
  const preparation cancelled = cluster_.new_preparation();
  const auto record = [](const preparation& id, const std::string& state) {
    return "insert into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) values "
           "('" +
           id.xid + "', '" + id.branch + "', " + std::to_string(id.nonce) + ", 'tcc', 'x', '" + state +
           "', 0, 0)";
  };
  prepare_in_postgres(here);
  query_mysql(record(there, "committed"));
  query_postgres(record(cancelled, "cancelled"));
  cluster_.commit({here, there});
  cluster_.roll_back(cancelled);
  EXPECT_THAT(kinds(), ElementsAre("partial_commit"));
  query_postgres("update vow_branch set state = 'committed'");
  query_mysql("UPDATE vow_branch SET state = 'cancelled'");
  EXPECT_THAT(kinds(), UnorderedElementsAre("orphan", "outcome_mismatch", "outcome_mismatch"));
}

TEST_F(ServerAudit, PassesAfterPurchasesAndCrashes) {
  TestSqlite stock;
  query_postgres("drop table purchase; create table purchase (id serial primary key, price_cents int)");
  query_mysql("DROP TABLE account");
  query_mysql("CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL) ENGINE=InnoDB");
  for (int id = 0; id < 8; ++id)
    query_mysql("INSERT INTO account VALUES (" + std::to_string(id) + ", 1000000)");
  stock.run(
      "CREATE TABLE shelf (id INTEGER PRIMARY KEY, quantity INTEGER); INSERT INTO shelf VALUES (1, 1000000)");
  const sdk::ShopAddresses places{cluster_.address(), postgres_dsn_, mysql_.socket(), mysql_database_,
                                  stock.url().substr(7)};
  const auto audit = [&] { return run_cli({"audit", "--grace-period", "30s", "--db", stock.url()}); };
  for (int round = 0; round < 4; ++round) {
    sdk::Buyer buyer(VOW_BUYER, places);
    EXPECT_TRUE(buyer.wait_for(50));
    const CliResult during = audit();
    EXPECT_EQ(during.exit, Exit::ok) << during.out << during.err;
  }
  // The next process recovers the branches of the last one. Until then the audit may report them.
  {
    sdk::Buyer last(VOW_BUYER, places);
    EXPECT_TRUE(last.wait_for(10));
  }
  const sdk::Shop next(places);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  CliResult result = audit();
  while (result.exit != Exit::ok && std::chrono::steady_clock::now() < deadline) result = audit();
  EXPECT_EQ(result.exit, Exit::ok) << result.out << result.err;
  EXPECT_THAT(result.out, HasSubstr("Audit passed."));
  EXPECT_GE(std::stoi(stock.query("SELECT count(*) FROM vow_branch WHERE state = 'committed'")), 200);
}

}  // namespace
}  // namespace vow::cli
