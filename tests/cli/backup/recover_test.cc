// `vow recover` on real database servers.
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "coordinator/cli/backup/evidence.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/sdk/databases/mixed/shop.h"
#include "tests/support/eventually.h"

namespace vow::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Recovering : public DatabaseServersTest {
 protected:
  Recovering() { EXPECT_EQ(run_with({"backup", "save", backup_}, {}).exit, Exit::ok); }

  CliResult run_with(std::vector<std::string> words, const std::vector<std::string>& urls) {
    for (const std::string& url : urls) words.insert(words.end(), {"--db", url});
    return run_vow(words, {{"VOW_ENDPOINTS", cluster_.address()}});
  }
  CliResult run_with_all(std::vector<std::string> words) {
    return run_with(std::move(words), {postgres_url(), mysql_url()});
  }
  void restore() {
    old_data_ = cluster_.replace_data([&](const std::string& data, const std::string& peer) {
      const CliResult restored = run_vow({"backup", "restore", "--from", backup_, "--node.data", data,
                                          "--peer.listen", peer, "--reason", "test"});
      EXPECT_EQ(restored.exit, Exit::ok) << restored.err;
    });
  }
  // Starts a process whose recovery serves both databases.
  void start_participant() {
    client_.emplace(sdk::client_options_for({.coordinators = cluster_.address(),
                                             .orders = {},
                                             .money_socket = {},
                                             .money_database = {},
                                             .stock = {}}));
    orders_.emplace(*client_, "orders-db",
                    [dsn = postgres_dsn_] { return std::make_unique<pqxx::connection>(dsn); });
    money_.emplace(*client_, "money-db",
                   mysql::connect_to(sdk::money_parameters({{}, {}, mysql_.socket(), mysql_database_, {}})));
  }

  // Adds as many committed rows of a cluster as a listing reads. They are newer than those of TestSqlite::record().
  // Their branch names are invalid, so that no outcome is queried for them.
  static void fill(TestSqlite& database, std::uint32_t cluster_id, const char* kind) {
    database.run(fmt::format(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {}) INSERT INTO vow_branch "
        "SELECT printf('%.33s%07d', '{}', i), '?', 1, '{}', '', 'committed', NULL, 1, 1 FROM n",
        max_listed_branches, txn::to_string({.cluster_id = cluster_id}), kind));
  }

  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
  const std::string backup_ = directory_.path() + "/backup";
  std::string old_data_;
  TestCluster cluster_;
  std::optional<client> client_;
  std::optional<postgres::resource> orders_;
  std::optional<mysql::resource> money_;
};

TEST_F(Recovering, OmittedDatabaseStaysPreparedUntilItIsAdded) {
  preparation finished = cluster_.new_preparation();
  preparation in_postgres = cluster_.sibling(finished, "b");
  preparation in_mysql = cluster_.sibling(finished, "c");
  prepare_in_postgres(finished);
  prepare_in_postgres(in_postgres);
  prepare_in_mysql(in_mysql);
  cluster_.commit({finished, in_postgres, in_mysql});
  query_postgres("commit prepared '" + finished.name() + "'");
  restore();
  start_participant();

  const CliResult listed = run_with_all({"recover", "list"});
  EXPECT_EQ(listed.exit, Exit::degraded) << listed.err;
  EXPECT_THAT(listed.out,
              ::testing::AllOf(HasSubstr(in_postgres.name()), HasSubstr(in_mysql.name()),
                               HasSubstr("Commit it: branch " + finished.branch + " has committed")));
  const std::vector<std::string> resolve{"recover",  "force-outcome", finished.xid,
                                         "--commit", "--reason",      "has a marker"};
  const CliResult resolved = run_with(resolve, {postgres_url()});
  ASSERT_EQ(resolved.exit, Exit::ok) << resolved.err;
  ASSERT_TRUE(eventually([&] { return query_postgres("select count(*) from purchase") == "2"; }));

  EXPECT_EQ(run_with_all({"audit", "--grace-period", "1s"}).exit, Exit::error);
  EXPECT_EQ(mysql_prepared_count(), 1u);
  EXPECT_THAT(run_with_all({"recover", "list"}).out, HasSubstr("Commit it"));
  const std::vector<std::string> finish{"recover", "finish", "--holders-stopped", "--reason", "test"};
  EXPECT_THAT(run_with_all(finish).err, HasSubstr("still in doubt: 1"));

  ASSERT_EQ(run_with_all(resolve).exit, Exit::ok);
  ASSERT_TRUE(eventually([&] { return query_mysql("SELECT COUNT(*) FROM account") == "1"; }));
  EXPECT_EQ(run_with_all(finish).exit, Exit::ok);
  EXPECT_EQ(run_with_all({"audit"}).exit, Exit::ok);
  EXPECT_EQ(run_with({"recover", "status"}, {}).exit, Exit::ok);
}

TEST_F(Recovering, OldHistoryProvesACommitAndItsBranches) {
  preparation committed = cluster_.new_preparation();
  preparation unlisted = cluster_.sibling(committed, "b");
  preparation undecided = cluster_.new_preparation();
  prepare_in_postgres(committed);
  prepare_in_postgres(unlisted);
  prepare_in_mysql(undecided);
  cluster_.commit({committed});
  restore();
  const auto resolve = [&](const preparation& id, const char* outcome) {
    return run_with_all(
        {"recover", "force-outcome", id.xid, outcome, "--history", old_data_, "--reason", "test"});
  };
  const std::string damaged = old_data_ + "/history/commits-0000000099";
  std::ofstream(damaged) << "not a block";
  EXPECT_THAT(resolve(committed, "--rollback").err,
              ::testing::AllOf(HasSubstr("history has the commit"), HasSubstr(damaged + " is damaged")));
  EXPECT_TRUE(std::filesystem::exists(damaged));
  EXPECT_THAT(resolve(committed, "--commit").out, HasSubstr("excluded  branch b"));
  EXPECT_EQ(resolve(undecided, "--rollback").exit, Exit::ok);
  EXPECT_THAT(run_with_all({"recover", "finish", "--holders-stopped", "--reason", "test"}).err,
              HasSubstr("must commit"));

  // A second restore from the same backup loses the forced outcomes.
  restore();
  EXPECT_THAT(resolve(committed, "--rollback").err, HasSubstr("already forced"));
  EXPECT_THAT(resolve(committed, "--commit").out, HasSubstr("excluded  branch b"));
  EXPECT_EQ(resolve(undecided, "--rollback").exit, Exit::ok);
  start_participant();
  ASSERT_TRUE(eventually([&] { return postgres_prepared_names().empty() && mysql_prepared_count() == 0; }));
  EXPECT_EQ(query_postgres("select count(*) from purchase"), "1");
  EXPECT_EQ(query_mysql("SELECT COUNT(*) FROM account"), "0");
}

TEST_F(Recovering, ListsTheStepsOfLostSagas) {
  ASSERT_EQ(run_with_all({"doctor", "--fix"}).exit, Exit::ok);
  const std::string saga = cluster_.begin();
  query_postgres(
      "insert into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) values ('" +
      saga + "', '-0_1', 1, 'step', 'x', 'committed', 0, 0)");
  restore();
  const std::vector<Json> sagas =
      Json::parse(run_with_all({"recover", "list", "-o", "json"}).out).list("sagas");
  ASSERT_EQ(sagas.size(), 1u);
  EXPECT_EQ(sagas[0].text("saga"), saga);
  EXPECT_EQ(sagas[0].list("steps").at(0).text("name"), "step 1");
}

TEST_F(Recovering, StepsOfOtherClustersDisplaceNoLostSaga) {
  TestSqlite stock;
  stock.commit(cluster_.new_preparation());
  stock.record({cluster_.begin(), "-0_1", 1}, "step", "committed");
  fill(stock, cluster_.id() ^ 1, "step");
  restore();
  const CliResult listed = run_with({"recover", "list", "-o", "json"}, {stock.url()});
  EXPECT_EQ(Json::parse(listed.out).list("sagas").size(), 1u);
  EXPECT_THAT(listed.err, ::testing::Not(HasSubstr("incomplete")));
}

TEST_F(Recovering, NewerRowsDisplaceNoProofOfACommit) {
  const preparation prepared = cluster_.new_preparation();
  TestSqlite stock;
  stock.prepare(prepared);
  stock.record(cluster_.sibling(prepared, "b"), "tcc", "committed");
  fill(stock, cluster_.id(), "tcc");
  restore();
  const CliResult forced =
      run_with({"recover", "force-outcome", prepared.xid, "--rollback", "--reason", "test"}, {stock.url()});
  EXPECT_THAT(forced.err, HasSubstr("because branch b has committed"));
}

TEST_F(Recovering, ReportsAGapWithoutAnyTransactionInDoubt) {
  TestSqlite stock;
  stock.commit(cluster_.new_preparation());
  fill(stock, cluster_.id(), "step");
  restore();
  const CliResult listed = run_with({"recover", "list"}, {stock.url()});
  EXPECT_THAT(listed.err, HasSubstr("the evidence is incomplete"));
  EXPECT_EQ(listed.exit, Exit::degraded);
}

TEST_F(Recovering, IdentifiesASuspendedSaga) {
  const std::string file = directory_.path() + "/order.json";
  std::ofstream(file) << R"({"name": "order", "steps": [{"name": "a", "wait_for": {"signal": "approval"}}]})";
  ASSERT_EQ(run_with({"saga", "start", file, "--key", "o-1", "--label", "order=4711"}, {}).exit, Exit::ok);
  std::filesystem::remove_all(backup_);
  ASSERT_EQ(run_with({"backup", "save", backup_}, {}).exit, Exit::ok);
  restore();
  EXPECT_THAT(run_with_all({"recover", "list"}).out,
              HasSubstr("  Key: o-1\n  Label: order=4711\n  Waits for the signal approval."));
}

TEST(InDoubtTransaction, OperatorChoosesBetweenTwoPreparationsUnlessOneHasCommitted) {
  const preparation first{"x", "a", 1};
  const preparation second{"x", "a", 2};
  InDoubt transaction{.branches = {{first, "prepared", "db"}, {second, "prepared", "db"}}};
  EXPECT_THROW((void)transaction.preparations_to_commit({}), CommandFailed);
  EXPECT_THAT(transaction.preparations_to_commit({second}), ElementsAre(second));
  transaction.branches[1].state = "cancelled";
  EXPECT_EQ(transaction.commit_evidence(), "");
  transaction.branches[1].state = "committed";
  EXPECT_THAT(transaction.preparations_to_commit({}), ElementsAre(second));
  EXPECT_EQ(transaction.commit_evidence(), "branch a has committed");
}

}  // namespace
}  // namespace vow::cli
