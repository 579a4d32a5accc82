// `vow audit` with a SQLite file and a real cluster. Each kind of violation is injected and detected.
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/cluster_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/cli/terminal.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class Auditing : public ::testing::Test {
 protected:
  CliResult run_cli(std::vector<std::string> more = {}, const std::string& grace_period = "10ms") {
    std::vector<std::string> words{"audit", "--db", stock_.url(), "--grace-period", grace_period};
    words.insert(words.end(), more.begin(), more.end());
    return run_vow(words, {{"VOW_ENDPOINTS", cluster_.address()}});
  }
  std::vector<std::string> kinds(std::vector<std::string> more = {}) {
    more.insert(more.end(), {"-o", "json"});
    std::vector<std::string> values;
    for (const Json& item : Json::parse(run_cli(std::move(more)).out).list("violations"))
      values.push_back(item.text("kind"));
    return values;
  }

  TestCluster cluster_;  // not shared, because the audit reads its history
  TestSqlite stock_;
};

TEST_F(Auditing, PassesWhenCommittedEverywhere) {
  const preparation id = cluster_.new_preparation();
  stock_.commit(id);
  cluster_.commit({id});
  const CliResult result = run_cli();
  EXPECT_EQ(result.exit, Exit::ok) << result.out << result.err;
  EXPECT_THAT(
      result.out,
      AllOf(HasSubstr("databases 1, transactions 1, prepared branches 0 (in flight 0), finished branches 1."),
            HasSubstr("Audit passed.")));
}

TEST_F(Auditing, EmptyAuditSaysWhatItCannotCheck) {
  const CliResult result = run_cli();
  EXPECT_EQ(result.exit, Exit::ok);
  EXPECT_THAT(result.out, AllOf(HasSubstr("No branch is left prepared"),
                                HasSubstr("Not checked: the loss of one-phase")));
  EXPECT_TRUE(Json::parse(run_cli({"-o", "json"}).out).boolean("passed"));
}

TEST_F(Auditing, IgnoresBranchInFlight) {
  stock_.prepare(cluster_.new_preparation());
  EXPECT_EQ(run_cli().exit, Exit::ok) << run_cli().out;
}

TEST_F(Auditing, FindsAnOrphan) {
  const preparation id = cluster_.new_preparation();
  stock_.prepare(id);
  cluster_.roll_back(id);
  const CliResult result = run_cli();
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.out, AllOf(HasSubstr("FAIL orphan " + id.name() + " in " + stock_.url() +
                                          ": still prepared, but the transaction is rolled back"),
                                HasSubstr("vow explain VOW-4010"), HasSubstr("Violations: 1.")));
}

TEST_F(Auditing, FindsOrphanOfAnotherCluster) {
  const preparation foreign = TestCluster::foreign_preparation(77);
  stock_.prepare(TestCluster::foreign_preparation(77, 0));
  EXPECT_THAT(kinds(), IsEmpty());
  stock_.run("UPDATE vow_branch SET xid = '" + foreign.xid + "'");
  EXPECT_THAT(kinds(), ElementsAre("orphan"));
}

TEST_F(Auditing, FindsPartialCommit) {
  const preparation here = cluster_.new_preparation();
  const preparation there = cluster_.sibling(here, "b");
  TestSqlite other;
  stock_.prepare(here);
  other.commit(there);
  cluster_.commit({here, there});
  EXPECT_THAT(kinds({"--db", other.url()}), ElementsAre("partial_commit"));
  EXPECT_THAT(kinds(), ElementsAre("orphan")) << "a partial commit is visible only with both databases";
}

TEST_F(Auditing, FindsLeakedGuardTriggers) {
  const preparation id = cluster_.new_preparation();
  stock_.prepare(id);
  stock_.run("UPDATE vow_branch SET state = 'cancelled'");
  EXPECT_THAT(kinds(), IsEmpty()) << "the triggers are inactive while the table exists";
  stock_.run("DROP TABLE vow_branch");
  EXPECT_THAT(kinds(), ElementsAre("leaked_lock"));
}

TEST_F(Auditing, FindsOutcomeMismatch) {
  const preparation committed = cluster_.new_preparation();
  const preparation rolled_back = cluster_.new_preparation();
  stock_.commit(rolled_back);
  stock_.record(committed, "tcc", "cancelled");
  cluster_.commit({committed});
  cluster_.roll_back(rolled_back);
  EXPECT_THAT(kinds(), ElementsAre("outcome_mismatch", "outcome_mismatch"));
  EXPECT_EQ(run_cli().exit, Exit::error);
}

TEST_F(Auditing, FindsCommitBeforeDecision) {
  stock_.commit(cluster_.new_preparation());
  EXPECT_THAT(kinds(), ElementsAre("outcome_mismatch"));
}

TEST_F(Auditing, DoesNotDecideTransactions) {
  const preparation id = cluster_.new_preparation();
  stock_.prepare(id);
  EXPECT_EQ(run_cli().exit, Exit::ok);
  cluster_.commit({id});
}

TEST_F(Auditing, IgnoresTransientMismatch) {
  const preparation id = cluster_.new_preparation();
  stock_.prepare(id);
  cluster_.roll_back(id);
  std::thread rollback_thread([&] {
    sqlite::Database db(stock_.url().substr(7));
    sqlite::rollback_prepared(db, id);
  });
  // In any interleaving, the branch is rolled back before the grace period ends.
  const CliResult result = run_cli({}, "30s");
  EXPECT_NE(result.exit, Exit::error) << result.out << result.err;
  rollback_thread.join();
}

TEST_F(Auditing, RequiresCoordinator) {
  const CliResult result = run_vow({"audit", "--db", stock_.url(), "--endpoints", "127.0.0.1:1"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, AllOf(HasSubstr("cannot query transaction outcomes"), HasSubstr("VOW-4001")));
}

TEST_F(Auditing, FailsOnUnreadableDatabase) {
  const CliResult result = run_cli({"--db", "sqlite:/no/such/file"});
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err, AllOf(HasSubstr("/no/such/file"), HasSubstr("VOW-5151")));
}

}  // namespace
}  // namespace vow::cli
