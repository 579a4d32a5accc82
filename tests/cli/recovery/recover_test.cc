// `vow recover` on real database servers. tests/clients/conformance/recovery_test.py has the schedule of each rule.
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "database-tools/participant_database.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/sdk/databases/mixed/shop.h"
#include "tests/support/eventually.h"

namespace vow::cli {
namespace {

using ::testing::HasSubstr;

class Recovering : public DatabaseServersTest {
 protected:
  Recovering() { EXPECT_EQ(run_with({"backup", "save", backup_}, {}).exit, Exit::ok); }

  CliResult run_with(std::vector<std::string> words, const std::vector<std::string>& urls) {
    for (const std::string& url : urls) words.insert(words.end(), {"--db", url});
    return run_vow(words, {{"VOW_ENDPOINTS", cluster_.address()}});
  }
  CliResult run_with_all(std::vector<std::string> words) { return run_with(std::move(words), all_urls()); }
  // The fixture prepares all branches under the name "unserved".
  [[nodiscard]] std::vector<std::string> all_urls() const {
    return {"orders-db=" + postgres_url(), "unserved=" + postgres_url(), "money-db=" + mysql_url()};
  }
  // Runs a subcommand of `vow recover` with all confirmations.
  CliResult recover(std::vector<std::string> words, const std::vector<std::string>& urls) {
    if (words.at(0) == "finish") {
      words.emplace_back("--holders-stopped");
    } else {
      words.emplace_back("--participants-restarted");
    }
    words.insert(words.begin(), "recover");
    words.insert(words.end(), {"--all-resources", "--reason", "test"});
    for (const char* resource_name : {"orders-db", "money-db", "unserved"})
      words.insert(words.end(), {"--confirm-resource", resource_name});
    return run_with(std::move(words), urls);
  }
  CliResult recover(std::vector<std::string> words) { return recover(std::move(words), all_urls()); }

  void restore() { restore_with({"--from", backup_}); }
  void restore_with(const std::vector<std::string>& source) {
    old_data_ = cluster_.replace_data([&](const std::string& data, const std::string& peer) {
      std::vector<std::string> words{"backup",        "restore", "--node.data", data,
                                     "--peer.listen", peer,      "--reason",    "test"};
      words.insert(words.end(), source.begin(), source.end());
      const CliResult restored = run_vow(words);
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

  const CliResult planned = recover({"resolve"});
  EXPECT_EQ(planned.exit, Exit::ok) << planned.out << planned.err;
  EXPECT_THAT(planned.out,
              ::testing::AllOf(HasSubstr(in_postgres.name()), HasSubstr(in_mysql.name()),
                               HasSubstr("Commit: branch " + finished.branch + " has committed")));
  EXPECT_THAT(recover({"finish"}).err, HasSubstr("still in doubt: 1")) << "a plan forces no outcome";

  // A commit needs no complete search.
  const CliResult partial = recover({"resolve", "--apply"},
                                    {"unserved=" + postgres_url(), "money-db=mysql://root@127.0.0.1:1/down"});
  EXPECT_EQ(partial.exit, Exit::degraded) << partial.err;
  EXPECT_THAT(partial.out, HasSubstr("it cannot be read"));
  EXPECT_EQ(query_postgres("select count(*) from purchase"), "2");
  EXPECT_EQ(mysql_prepared_count(), 1u);
  EXPECT_EQ(run_with_all({"audit", "--grace-period", "10ms"}).exit, Exit::error);
  EXPECT_THAT(recover({"finish"}).err, HasSubstr("still in doubt: 1"));

  EXPECT_EQ(recover({"resolve", "--apply"}).exit, Exit::ok);
  EXPECT_EQ(query_mysql("SELECT COUNT(*) FROM account"), "1");
  EXPECT_EQ(recover({"finish"}).exit, Exit::ok);
  EXPECT_EQ(run_with_all({"audit"}).exit, Exit::ok);
  EXPECT_EQ(run_with({"recover", "status"}, {}).exit, Exit::ok);
}

TEST_F(Recovering, EmptyRestoreResolvesTheBranchesOfALostCluster) {
  const preparation finished = TestCluster::foreign_preparation(77, 0);
  const preparation undecided = TestCluster::foreign_preparation(77, 0);
  const preparation unvoted = cluster_.sibling(finished, "-h");
  prepare_in_postgres(finished);
  prepare_in_postgres(undecided);
  prepare_in_mysql(cluster_.sibling(finished, "b"));
  query_postgres("commit prepared '" + finished.name() + "'");
  EXPECT_THAT(recover({"resolve"}).out, HasSubstr("prepared branches of cluster 77"));

  restore_with({"--empty", "--cluster-id", "77"});
  start_participant();
  const CliResult applied = recover({"resolve", "--apply"});
  EXPECT_EQ(applied.exit, Exit::ok) << applied.out << applied.err;
  EXPECT_THAT(applied.out, HasSubstr("a caller may have seen a commit:\n  " + undecided.xid));
  EXPECT_EQ(query_postgres("select count(*) from purchase"), "1");
  EXPECT_EQ(query_mysql("SELECT COUNT(*) FROM account"), "1");

  // A row that appears later is settled by repeating the command.
  TestSqlite stock;
  stock.commit(TestCluster::foreign_preparation(77, 0));
  stock.record(unvoted, "hooks", "attempting");
  std::vector<std::string> urls = all_urls();
  urls.push_back("stock-db=" + stock.url());
  EXPECT_THAT(recover({"resolve", "--apply", "--timeout", "1s"}, urls).out,
              HasSubstr(unvoted.name() + " must roll back"));
}

TEST_F(Recovering, OldHistoryProvesACommitAndItsBranches) {
  ASSERT_EQ(run_with_all({"doctor", "--fix"}).exit, Exit::ok);
  preparation committed = cluster_.new_preparation();
  preparation unlisted = cluster_.sibling(committed, "b");
  preparation undecided = cluster_.new_preparation();
  prepare_in_postgres(committed);
  prepare_in_postgres(unlisted);
  prepare_in_mysql(undecided);
  cluster_.commit({committed});
  restore();
  const auto resolve = [&](const preparation& id, const char* outcome) {
    return recover({"force-outcome", id.xid, outcome, "--history", old_data_});
  };
  const std::string damaged = old_data_ + "/history/commits-0000000099";
  std::ofstream(damaged) << "not a block";
  EXPECT_THAT(resolve(committed, "--rollback").err,
              ::testing::AllOf(HasSubstr("history has the commit"), HasSubstr(damaged + " is damaged")));
  EXPECT_TRUE(std::filesystem::exists(damaged));
  EXPECT_THAT(resolve(committed, "--commit").out, HasSubstr("excluded  branch b"));
  EXPECT_EQ(resolve(undecided, "--rollback").exit, Exit::ok);
  EXPECT_THAT(recover({"finish"}).err, HasSubstr("must commit"));

  // A second restore from the same backup loses the forced outcomes.
  restore();
  EXPECT_THAT(resolve(committed, "--rollback").err, HasSubstr("already forced"));
  EXPECT_THAT(resolve(committed, "--commit").out, HasSubstr("excluded  branch b"));
  const CliResult rolled_back = resolve(undecided, "--rollback");
  ASSERT_EQ(rolled_back.exit, Exit::ok) << rolled_back.err;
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

TEST_F(Recovering, ListsNoSagaOfAnEarlierRestore) {
  TestSqlite stock;
  stock.commit(cluster_.new_preparation());
  stock.record({TestCluster::foreign_preparation(cluster_.id()).xid, "-0_1", 1}, "step", "committed");
  cluster_.commit({cluster_.new_preparation()});  // gives the backup a time
  std::filesystem::remove_all(backup_);
  ASSERT_EQ(run_with({"backup", "save", backup_}, {}).exit, Exit::ok);
  const std::string saga = cluster_.begin();
  stock.record({saga, "-0_1", 1}, "step", "committed");
  restore();

  EXPECT_THAT(run_with({"recover", "list"}, {stock.url()}).out,
              ::testing::AllOf(HasSubstr("Saga " + saga), HasSubstr("Lost sagas: at least 1."),
                               HasSubstr("Every saga that started between"),
                               HasSubstr("Do not act on this list yet")));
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
      recover({"force-outcome", prepared.xid, "--rollback", "--without-proof"}, {stock.url()});
  EXPECT_THAT(forced.err, HasSubstr("because branch b has committed"));
}

TEST_F(Recovering, ReportsATruncatedListOfSteps) {
  if (std::getenv("VOW_HEAVY") == nullptr) GTEST_SKIP() << "reads a million rows; run by cli_million_rows";
  TestSqlite stock;
  stock.commit(cluster_.new_preparation());
  fill(stock, cluster_.id(), "step");
  restore();
  const CliResult listed = run_with({"recover", "list"}, {stock.url()});
  EXPECT_THAT(listed.err, HasSubstr("the list of saga steps is incomplete"));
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

}  // namespace
}  // namespace vow::cli
