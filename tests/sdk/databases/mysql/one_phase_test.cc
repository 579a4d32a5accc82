// Tests one-phase commit, whose outcome is recorded in vow_branch.
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/mysql/fixture.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/new_xid.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::Not;
using vow::testing::CuttingProxy;
using Cut = CuttingProxy::Cut;
using Notice = CuttingProxy::Notice;

class MysqlOnePhase : public OnSharedServer {
 protected:
  MysqlOnePhase() { database_.adapter().records()->create_table(); }
  static preparation current_preparation(std::chrono::milliseconds timeout = 60s) {
    return {to_string(new_xid(/*cluster_id=*/1, 60s - timeout)), "payments", 7};
  }
  // Returns the state of the branch's row, or an empty string if there is none.
  [[nodiscard]] std::string row(const preparation& id) const {
    const rows found = database_.sql("SELECT state FROM vow_branch WHERE xid='" + id.xid + "'");
    return found.empty() ? std::string() : found[0][0];
  }
};

TEST_F(MysqlOnePhase, CommitsWithRowAndWithoutPrepare) {
  const preparation id = current_preparation();
  const auto branch = database_.begin_payment(id);
  branch->commit_one_phase(id);
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(row(id), "committed");
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 1u) << "the connection must be reusable";
  EXPECT_EQ(error_of([&] { (void)db(*branch); }).code(), "VOW-5005");
}

TEST_F(MysqlOnePhase, ReadOnlyLeavesNoRow) {
  const preparation id = current_preparation();
  const auto branch = database_.reader(id);
  run(db(*branch), "SELECT * FROM accounts");
  branch->commit_one_phase(id);
  EXPECT_EQ(row(id), "");
}

TEST_F(MysqlOnePhase, FallsBackToPrepareWithoutTable) {
  const Database without(shared_server());
  without.adapter().records()->detect_table();
  const auto branch = without.begin_payment(current_preparation());
  EXPECT_FALSE(branch->can_commit_one_phase());
  EXPECT_EQ(branch->prepare(), prepare_result::prepared);
  branch->commit();
  EXPECT_EQ(without.cents(1), "99");
}

TEST_F(MysqlOnePhase, NewProcessDetectsTable) {
  const auto later = database_.open_adapter({});
  EXPECT_FALSE(later->records()->table_exists());
  later->records()->detect_table();
  EXPECT_TRUE(later->records()->table_exists());
}

TEST_F(MysqlOnePhase, FindsTableAfterUseStatement) {
  const preparation id = current_preparation();
  const auto branch = database_.begin_payment(id);
  run(db(*branch), "USE mysql");
  branch->commit_one_phase(id);
  EXPECT_EQ(row(id), "committed");
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(MysqlOnePhase, RejectsCommitAfterDeadline) {
  const preparation id = current_preparation(-1ms);
  const auto branch = database_.begin_payment(id);
  EXPECT_THAT(thrown_text([&] { branch->commit_one_phase(id); }), error_with("VOW-5006", "database's clock"));
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(id), "");
}

TEST_F(MysqlOnePhase, RejectsCommitAfterResolvedAsRolledBack) {
  const preparation id = current_preparation();
  const auto branch = database_.begin_payment(id);
  EXPECT_EQ(record::resolve_one_phase(*database_.adapter().records(), id), outcome::rolled_back);
  EXPECT_THROW(branch->commit_one_phase(id), rolled_back);
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(id), "cancelled");
}

TEST_F(MysqlOnePhase, DeadlockIsRetryable) {
  const preparation one = current_preparation();
  const auto branch = database_.begin_payment(one, 1);
  const auto other = database_.begin_payment(current_preparation(), 2);
  std::thread waiting([&] { (void)try_run(db(*other), "UPDATE accounts SET cents=0 WHERE id=1"); });
  std::this_thread::sleep_for(100ms);
  const bool is_victim = try_run(db(*branch), "UPDATE accounts SET cents=0 WHERE id=2") != 0;
  waiting.join();
  vow::branch& victim = is_victim ? *branch : *other;
  EXPECT_TRUE(error_of([&] { victim.commit_one_phase(current_preparation()); }).retryable());
  vow::branch& winner = is_victim ? *other : *branch;
  winner.commit_one_phase(current_preparation());
}

TEST(MysqlOnePhaseWithBinaryLog, SurvivesCrash) {
  vow::testing::MysqlServer server({.arguments = {"--log-bin=binlog", "--sync-binlog=1", "--server-id=1"}});
  const Database database(server);
  database.adapter().records()->create_table();

  const preparation id{to_string(new_xid(/*cluster_id=*/1)), "payments", 7};
  database.begin_payment(id)->commit_one_phase(id);
  EXPECT_EQ(database.sql("SELECT IS_FREE_LOCK('" + lock_name(id) + "')")[0][0], "1");

  // Commit again just before the crash, because InnoDB also writes its log once per second.
  const preparation last{to_string(new_xid(/*cluster_id=*/1)), "payments", 8};
  database.begin_payment(last)->commit_one_phase(last);
  server.restart();

  EXPECT_EQ(database.cents(1), "98");
  EXPECT_THAT(database.prepared(), ::testing::IsEmpty());
}

class OnePhaseCutConnection : public MysqlOnePhase {
 protected:
  OnePhaseCutConnection() { pool_->records()->detect_table(); }
  [[nodiscard]] std::unique_ptr<branch> paid(const preparation& id) {
    auto started = begin(pool_, id);
    run(db(*started), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
    return started;
  }
  [[nodiscard]] connect_function through_proxy() const {
    parameters params = database_.connection_params();
    params.socket.clear();
    params.port = proxy_.port();
    return connect_to(params);
  }

  CuttingProxy proxy_{shared_server().socket()};
  const std::unique_ptr<Server> pool_ = std::make_unique<Server>(
      adapt(through_proxy()), options{.lock_timeout = 1s, .release_timeout = 3s, .ignored_findings = {}});
};

TEST_F(OnePhaseCutConnection, CommitsWhenResponseIsLost) {
  const preparation id = current_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA COMMIT", Cut::before_response, Notice::immediately);
  branch->commit_one_phase(id);
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(row(id), "committed");
}

TEST_F(OnePhaseCutConnection, RollsBackWhenRequestIsLost) {
  const preparation id = current_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA COMMIT", Cut::before_request, Notice::immediately);
  const error cause = error_of([&] { branch->commit_one_phase(id); });
  EXPECT_EQ(cause.code(), "VOW-5230");
  EXPECT_TRUE(cause.retryable());
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(id), "cancelled") << "the row must prevent a later commit";
}

// The server still has the session, which could yet commit.
TEST_F(OnePhaseCutConnection, InDoubtUntilServerNoticesDisconnect) {
  const preparation id = current_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA COMMIT", Cut::before_request, Notice::on_demand);
  EXPECT_THROW(branch->commit_one_phase(id), outcome_unknown);
  proxy_.close_held_connections();
  EXPECT_EQ(record::resolve_one_phase(*database_.adapter().records(), id), outcome::rolled_back);
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(OnePhaseCutConnection, LeavesNothingWhenCutBeforeCommit) {
  const preparation id = current_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("insert into `", Cut::before_request, Notice::immediately);
  EXPECT_EQ(error_of([&] { branch->commit_one_phase(id); }).code(), "VOW-5230");
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
  EXPECT_EQ(row(id), "");
}

}  // namespace
}  // namespace vow::mysql
