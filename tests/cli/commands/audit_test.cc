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
  Said say(std::vector<std::string> more = {}, const std::string& pause = "10ms") {
    std::vector<std::string> words{"audit", "--db", stock_.url(), "--grace-period", pause};
    words.insert(words.end(), more.begin(), more.end());
    return vow_says(words, {{"VOW_ENDPOINTS", cell_.address()}});
  }
  std::vector<std::string> kinds(std::vector<std::string> more = {}) {
    more.insert(more.end(), {"-o", "json"});
    std::vector<std::string> all;
    for (const Json& each : Json::parse(say(std::move(more)).out).list("violations"))
      all.push_back(each.text("kind"));
    return all;
  }

  CellOfTests& cell_ = shared_cell();
  PlantedSqlite stock_;
};

TEST_F(Auditing, PassesWhenCommittedEverywhere) {
  const preparation which = cell_.preparing();
  stock_.commit(which);
  cell_.commit({which});
  const Said said = say();
  EXPECT_EQ(said.exit, Exit::ok) << said.out << said.err;
  EXPECT_THAT(
      said.out,
      AllOf(HasSubstr("databases 1, transactions 1, prepared branches 0 (in flight 0), finished branches 1."),
            HasSubstr("Audit passed.")));
}

TEST_F(Auditing, EmptyAuditIsInconclusive) {
  const Said said = say();
  EXPECT_EQ(said.exit, Exit::degraded);
  EXPECT_THAT(said.out, AllOf(HasSubstr("Nothing to audit"), Not(HasSubstr("passed"))));
  EXPECT_FALSE(Json::parse(say({"-o", "json"}).out).truth("passed"));
}

TEST_F(Auditing, IgnoresBranchInFlight) {
  stock_.prepare(cell_.preparing());
  EXPECT_EQ(say().exit, Exit::ok) << say().out;
}

TEST_F(Auditing, FindsAnOrphan) {
  const preparation which = cell_.preparing();
  stock_.prepare(which);
  cell_.roll_back(which);
  const Said said = say();
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.out, AllOf(HasSubstr("FAIL orphan " + which.name() + " in " + stock_.url() +
                                        ": still prepared, but the transaction is rolled back"),
                              HasSubstr("vow explain VOW-4010"), HasSubstr("Violations: 1.")));
}

TEST_F(Auditing, FindsOrphanOfAnotherCluster) {
  const preparation theirs = CellOfTests::of_cell(77);
  stock_.prepare(CellOfTests::of_cell(77, 0));
  EXPECT_THAT(kinds(), IsEmpty());
  stock_.run("UPDATE vow_branch SET xid = '" + theirs.xid + "'");
  EXPECT_THAT(kinds(), ElementsAre("orphan"));
}

TEST_F(Auditing, FindsPartialCommit) {
  const preparation here = cell_.preparing();
  const preparation there = cell_.beside(here, "b");
  PlantedSqlite other;
  stock_.prepare(here);
  other.commit(there);
  cell_.commit({here, there});
  EXPECT_THAT(kinds({"--db", other.url()}), ElementsAre("partial_commit"));
  EXPECT_THAT(kinds(), ElementsAre("orphan")) << "a partial commit is visible only with both databases";
}

TEST_F(Auditing, FindsLeakedGuardTriggers) {
  const preparation which = cell_.preparing();
  stock_.prepare(which);
  stock_.run("UPDATE vow_branch SET state = 'cancelled'");
  EXPECT_THAT(kinds(), IsEmpty()) << "the triggers are inactive while the table exists";
  stock_.run("DROP TABLE vow_branch");
  EXPECT_THAT(kinds(), ElementsAre("leaked_lock"));
}

TEST_F(Auditing, FindsOutcomeMismatch) {
  const preparation committed = cell_.preparing();
  const preparation rolled_back = cell_.preparing();
  stock_.commit(rolled_back);
  stock_.record(committed, "tcc", "cancelled");
  cell_.commit({committed});
  cell_.roll_back(rolled_back);
  EXPECT_THAT(kinds(), ElementsAre("outcome_mismatch", "outcome_mismatch"));
  EXPECT_EQ(say().exit, Exit::error);
}

TEST_F(Auditing, FindsCommitBeforeDecision) {
  stock_.commit(cell_.preparing());
  EXPECT_THAT(kinds(), ElementsAre("outcome_mismatch"));
}

TEST_F(Auditing, DoesNotDecideTransactions) {
  const preparation which = cell_.preparing();
  stock_.prepare(which);
  EXPECT_EQ(say().exit, Exit::ok);
  cell_.commit({which});
}

TEST_F(Auditing, IgnoresTransientMismatch) {
  const preparation which = cell_.preparing();
  stock_.prepare(which);
  cell_.roll_back(which);
  std::thread ending([&] {
    sqlite::database in(stock_.url().substr(7));
    sqlite::rollback_prepared(in, which);
  });
  // In any interleaving, the branch is rolled back before the grace period ends.
  const Said said = say({}, "30s");
  EXPECT_NE(said.exit, Exit::error) << said.out << said.err;
  ending.join();
}

TEST_F(Auditing, RequiresCoordinator) {
  const Said said = vow_says({"audit", "--db", stock_.url(), "--endpoints", "127.0.0.1:1"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.err, AllOf(HasSubstr("cannot query transaction outcomes"), HasSubstr("VOW-4001")));
}

TEST_F(Auditing, FailsOnUnreadableDatabase) {
  const Said said = say({"--db", "sqlite:/no/such/file"});
  EXPECT_EQ(said.exit, Exit::error);
  EXPECT_THAT(said.err, AllOf(HasSubstr("/no/such/file"), HasSubstr("VOW-5151")));
}

}  // namespace
}  // namespace vow::cli
