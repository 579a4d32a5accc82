// `vow doctor --orphans`, `vow audit` and `vow recover` with the branches that Seata's clients leave in real servers.
#include "database-tools/seata_branches.h"

#include <cstdlib>

#include <fmt/format.h>

#include "cli/databases/orphans.h"
#include "participant-sdk/cpp/databases/sql/seata.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

TEST(SeataGid, MatchesTheNameOfTheJdbcDriver) {
  const preparation id{"0p3k2e00001g8002nq4v6s1f00g000001000000a", "9223372036854775807", 0};
  const std::string gid =
      "9752_MHAzazJlMDAwMDFnODAwMm5xNHY2czFmMDBnMDAwMDAxMDAwMDAwYQ==_LTkyMjMzNzIwMzY4NTQ3NzU4MDc=";
  EXPECT_TRUE(sql::parse_seata_gid(gid) == id);
  EXPECT_EQ(seata_xa_statement(DatabaseUrl::Kind::postgres, id, true), "COMMIT PREPARED '" + gid + "'");
  EXPECT_FALSE(sql::parse_seata_gid("1" + gid).has_value()) << "another format id";
  for (const char* other : {"", "9752", "9752_", "9752_!_!", "9752_MTAuMC4wLjE6ODA5MTo3_LTg="})
    EXPECT_FALSE(sql::parse_seata_gid(other).has_value()) << other;
}

class SeataBranches : public DatabaseServersTest {
 protected:
  SeataBranches() {
    query_postgres(
        "create table undo_log (xid text, branch_id bigint, log_status int, log_created timestamp)");
    query_mysql(
        "CREATE TABLE tcc_fence_log (xid VARCHAR(128), branch_id BIGINT, status TINYINT, gmt_modified "
        "DATETIME)");
  }
  ~SeataBranches() override {
    for (const std::string& name : mysql_names_) (void)mysql_session().try_run("XA ROLLBACK " + name);
  }

  CliResult run_cli(std::vector<std::string> words) {
    words.insert(words.end(), {"--db", "jdbc:orders=" + postgres_url(), "--db", "jdbc:money=" + mysql_url()});
    return run_vow(words, {{"VOW_ENDPOINTS", seata_cluster_.address()}});
  }
  std::vector<std::string> violations() {
    std::vector<std::string> found;
    const CliResult result = run_cli({"audit", "--grace-period", "10ms", "-o", "json"});
    for (const Json& item : Json::parse(result.out).list("violations"))
      found.push_back(item.text("kind") + " " + item.text("branch"));
    return found;
  }

  void prepare_postgres_xa(const std::string& transaction, const std::string& branch) {
    const std::string rollback =
        seata_xa_statement(DatabaseUrl::Kind::postgres, {transaction, branch, 0}, false);
    query_postgres("begin; insert into purchase values (1); prepare transaction " +
                   rollback.substr(rollback.find('\'')));
  }
  // The server keeps the branch after its connection has closed.
  void prepare_mysql_xa(const std::string& transaction, const std::string& branch) {
    const std::string& name = mysql_names_.emplace_back("'" + transaction + "','-" + branch + "',9752");
    const mysql::connection on(mysql_.connect(mysql_database_));
    for (const std::string& statement : {"XA START " + name, std::string("INSERT INTO account VALUES (1)"),
                                         "XA END " + name, "XA PREPARE " + name})
      mysql::run(on.get(), statement);
  }
  void add_undo_record(const std::string& transaction, int branch, int status = 0) {
    query_postgres(
        fmt::format("insert into undo_log values ('{}', {}, {}, now())", transaction, branch, status));
  }
  void add_fence_row(const std::string& transaction, int branch, int status) {
    query_mysql(
        fmt::format("INSERT INTO tcc_fence_log VALUES ('{}', {}, {}, NOW())", transaction, branch, status));
  }

  TestCluster seata_cluster_;
  std::vector<std::string> mysql_names_;
};

TEST_F(SeataBranches, DoctorShowsTheOutcomeOfPreparedXaBranches) {
  const std::string undecided = seata_cluster_.begin_registered();
  const std::string committed = seata_cluster_.begin_registered();
  seata_cluster_.conclude(committed, true);
  prepare_postgres_xa(undecided, "11");
  prepare_postgres_xa(committed, "12");
  prepare_mysql_xa(committed, "13");
  prepare_mysql_xa("10.0.0.1:8091:7", "14");
  add_undo_record(committed, 15);

  const CliResult listed = run_cli({"doctor", "--orphans"});
  EXPECT_THAT(listed.out,
              AllOf(ContainsRegex(undecided + "-11 [^\n]* xa +in flight"),
                    ContainsRegex(committed + "-12 [^\n]* xa +committed: finishing"),
                    ContainsRegex(committed + "-13 [^\n]* xa +committed: finishing"),
                    Not(HasSubstr(":8091:")), Not(HasSubstr(committed + "-15")), Not(HasSubstr("COMMIT"))))
      << listed.err;
}

TEST_F(SeataBranches, DoctorExcludesAWithdrawnXaBranchFromTheCommit) {
  const std::string committed = seata_cluster_.begin_registered();
  seata_cluster_.add_xa_branch(committed, 31, false);
  seata_cluster_.add_xa_branch(committed, 32, true);
  seata_cluster_.conclude(committed, true);
  prepare_postgres_xa(committed, "31");
  prepare_mysql_xa(committed, "32");
  const CliResult listed = run_cli({"doctor", "--orphans"});
  EXPECT_THAT(listed.out, AllOf(ContainsRegex(committed + "-31 [^\n]* xa +committed"),
                                ContainsRegex(committed + "-32 [^\n]* xa +rolled back")))
      << listed.err;
}

TEST(SeataXaBranch, IsCommittedOnlyIfTheDetailsShowNoWithdrawal) {
  wire::TransactionInfo details;
  EXPECT_EQ(xa_branch_outcome(details, "7"), Outcome::transaction_committed);
  details.reason = "forced";
  EXPECT_EQ(xa_branch_outcome(details, "7"), Outcome::committed) << "registered after the backup";
  details.branches.emplace_back().branch = "7";
  EXPECT_EQ(xa_branch_outcome(details, "7"), Outcome::transaction_committed) << "only the id is retained";
  details.branches[0].protocol = "xa";
  details.branches[0].state = "of_a_later_version";
  EXPECT_EQ(xa_branch_outcome(details, "7"), Outcome::transaction_committed);
  details.branches[0].state = "finished";
  EXPECT_EQ(xa_branch_outcome(details, "7"), Outcome::committed);
}

// The rows have no xid of Vow, so the listing is empty although the query has reached its limit.
TEST_F(SeataBranches, TruncatedReadOfUndoRecordsIsInconclusive) {
  if (std::getenv("VOW_HEAVY") == nullptr) GTEST_SKIP() << "reads a million rows; run by cli_million_rows";

  query_postgres(fmt::format("insert into undo_log select 'x', 1, 0, now() from generate_series(1, {})",
                             max_listed_branches));
  for (const CliResult& result : {run_cli({"doctor", "--orphans"}), run_cli({"audit"})}) {
    EXPECT_EQ(result.exit, Exit::degraded) << result.out;
    EXPECT_THAT(result.err, HasSubstr("prepared rows of undo_log were read"));
  }
  EXPECT_THAT(run_cli({"recover", "finish", "--all-resources", "--reason", "test"}).err,
              HasSubstr("prepared rows of undo_log were read"));
}

TEST_F(SeataBranches, AuditOfOneClusterSpendsNoRowsOnOthers) {
  ASSERT_EQ(run_cli({"doctor", "--fix"}).exit, Exit::ok);
  const auto add_finished_rows = [&](const std::string& xid, int day) {
    const std::string row = fmt::format(
        "insert into vow_branch values ('{}', 'b', 1, 'tcc', '', 'cancelled', null, {}, 0)", xid, day);
    query_postgres(row);
    query_mysql(row);
    query_postgres(fmt::format("insert into undo_log values ('{}', 1, 1, '2020-01-0{}')", xid, day));
    query_mysql(fmt::format("INSERT INTO tcc_fence_log VALUES ('{}', 2, 3, '2020-01-0{}')", xid, day));
  };
  add_finished_rows(seata_cluster_.begin_registered(), 1);
  // The xids of the first three clusters have the same first six digits.
  for (const std::uint32_t bits : {1u, 2u, 3u, 4u})
    add_finished_rows(TestCluster::foreign_preparation(seata_cluster_.id() ^ bits).xid, 2);
  EXPECT_THAT(run_cli({"audit", "--endpoints", "a=" + seata_cluster_.address(), "--cluster", "a",
                       "--max-rows", "1", "--grace-period", "10ms"})
                  .out,
              HasSubstr("finished branches 4."));
}

TEST_F(SeataBranches, OnlyADecidedOrphanGetsAStatement) {
  const auto database = participant_database(*parse_database_url(mysql_url()));
  PreparedBranchInfo orphan{.database = database.get(), .branch = {{"x", "7", 0}, BranchMode::xa}};
  orphan.outcome = Outcome::committed;
  EXPECT_EQ(manual_statement(orphan), "");
  orphan.is_orphaned = true;
  EXPECT_EQ(manual_statement(orphan), "XA COMMIT 'x','-7',9752");
  orphan.outcome = Outcome::history_lost;
  EXPECT_EQ(manual_statement(orphan), "");
}

TEST_F(SeataBranches, AuditComparesUndoRecordsAndFenceRowsWithTheOutcome) {
  const std::string committed = seata_cluster_.begin_registered();
  const std::string rolled_back = seata_cluster_.begin_registered();
  query_mysql("CREATE TABLE undo_log (id INT)");  // not Seata's
  add_undo_record(committed, 1);
  add_undo_record(rolled_back, 2);
  prepare_postgres_xa(rolled_back, "3");
  EXPECT_THAT(violations(), IsEmpty());

  seata_cluster_.conclude(committed, true);
  seata_cluster_.conclude(rolled_back, false);
  add_undo_record(rolled_back, 4, 1);
  add_fence_row(committed, 5, 2);
  add_fence_row(committed, 6, 3);
  EXPECT_THAT(violations(), UnorderedElementsAre("orphan 2", "orphan 3", "outcome_mismatch 6"));
}

TEST_F(SeataBranches, RecoverResolvesFrozenAndLostTransactions) {
  const vow::testing::TemporaryDirectory directory{vow::testing::TemporaryDirectory::Location::memory};
  const std::string backup = directory.path() + "/backup";
  const std::string frozen = seata_cluster_.begin_registered();
  const std::string proven = seata_cluster_.begin_registered();
  ASSERT_EQ(run_vow({"backup", "save", backup}, {{"VOW_ENDPOINTS", seata_cluster_.address()}}).exit,
            Exit::ok);
  const std::string lost = seata_cluster_.begin_registered();
  add_fence_row(proven, 1, 2);
  add_fence_row(lost, 2, 3);
  add_undo_record(lost, 3);
  seata_cluster_.replace_data([&](const std::string& data, const std::string& peer) {
    const CliResult restored = run_vow({"backup", "restore", "--from", backup, "--node.data", data,
                                        "--peer.listen", peer, "--reason", "test"});
    EXPECT_EQ(restored.exit, Exit::ok) << restored.err;
  });

  EXPECT_THAT(run_vow({"status"}, {{"VOW_ENDPOINTS", seata_cluster_.address()}}).out,
              HasSubstr("2 registered transactions were open in the restored backup"));
  const auto recover = [&](std::vector<std::string> words) {
    words.insert(words.begin(), "recover");
    words.insert(words.end(), {"--all-resources", "--participants-restarted", "--reason", "test"});
    return run_cli(words);
  };
  EXPECT_THAT(recover({"force-outcome", proven, "--rollback"}).err, HasSubstr("branch 1 has committed"));
  EXPECT_THAT(recover({"force-outcome", lost, "--commit"}).err, HasSubstr("branch 2 has rolled back"));

  const CliResult applied = recover({"resolve", "--apply", "--timeout", "1s", "--output=json"});
  EXPECT_EQ(applied.exit, Exit::degraded) << applied.err;
  std::vector<std::string> plans;
  for (const Json& item : Json::parse(applied.out).list("transactions"))
    plans.push_back(item.text("xid") + " " + item.text("plan"));
  EXPECT_THAT(plans, UnorderedElementsAre(frozen + " in_doubt", proven + " commit", lost + " rollback"));

  const std::vector<std::string> finish{"recover",           "finish",   "--all-resources",
                                        "--holders-stopped", "--reason", "test"};
  EXPECT_THAT(run_cli(finish).err, HasSubstr("still in doubt: 1"));
  EXPECT_THAT(recover({"force-outcome", frozen, "--rollback"}).err,
              HasSubstr("can commit without leaving a row"));
  EXPECT_EQ(recover({"force-outcome", frozen, "--rollback", "--without-proof"}).exit, Exit::ok);
  EXPECT_THAT(run_cli(finish).err, HasSubstr(lost + "-3 must roll back"));
  query_postgres("delete from undo_log");
  EXPECT_EQ(run_cli(finish).exit, Exit::ok);
}

}  // namespace
}  // namespace vow::cli
