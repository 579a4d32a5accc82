// Tests one-phase commit, whose outcome is recorded in vow_branch.
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::Not;
using vow::testing::CuttingProxy;
using Cut = CuttingProxy::Cut;
using Notice = CuttingProxy::Notice;

class Alone : public OnSharedServer {
 protected:
  Alone() { database_.served().records()->make(); }
  static preparation of_now(std::chrono::milliseconds timeout = 60s) {
    static std::uint32_t sequence = 0;
    txn::Xid xid;
    xid.cell = 1;
    xid.incarnation = 1;
    xid.term = 2;
    const auto now = std::chrono::system_clock::now().time_since_epoch() - 60s + timeout;
    xid.begin_ms = static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now).count());
    xid.timeout_s = 60;
    xid.session = 1;
    xid.sequence = ++sequence;
    return {to_string(xid), "payments", 7};
  }
  // Returns the state of the branch's row, or an empty string if there is none.
  [[nodiscard]] std::string row(const preparation& as) const {
    const rows found = database_.sql("SELECT state FROM vow_branch WHERE xid='" + as.xid + "'");
    return found.empty() ? std::string() : found[0][0];
  }
};

TEST_F(Alone, CommitsWithRowAndWithoutPrepare) {
  const preparation as = of_now();
  const auto branch = database_.paid(as);
  branch->commit_alone(as);
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(row(as), "committed");
  EXPECT_THAT(database_.prepared(), Not(Contains(as)));
  EXPECT_EQ(database_.served().idle(), 1u) << "the connection must be reusable";
  EXPECT_EQ(error_of([&] { (void)db(*branch); }).code(), "VOW-5247");
}

TEST_F(Alone, ReadOnlyLeavesNoRow) {
  const preparation as = of_now();
  const auto branch = database_.work(as);
  run(db(*branch), "SELECT * FROM accounts");
  std::this_thread::sleep_for(view_age);
  branch->commit_alone(as);
  EXPECT_EQ(row(as), "");
}

TEST_F(Alone, FallsBackToPrepareWithoutTable) {
  if (!sessions_keep_what_is_prepared()) GTEST_SKIP() << "the table always exists on MySQL";
  const Database without(shared_server());
  without.served().records()->look_for_table();
  const auto branch = without.paid(of_now());
  EXPECT_FALSE(branch->can_commit_alone());
  EXPECT_EQ(branch->prepare(), ballot::prepared);
  branch->commit();
  EXPECT_EQ(without.cents(1), "99");
}

TEST_F(Alone, NewProcessDetectsTable) {
  const auto later = database_.serve({});
  EXPECT_FALSE(later->records()->is_there());
  later->records()->look_for_table();
  EXPECT_TRUE(later->records()->is_there());
}

TEST_F(Alone, FindsTableAfterUseStatement) {
  const preparation as = of_now();
  const auto branch = database_.paid(as);
  run(db(*branch), "USE mysql");
  branch->commit_alone(as);
  EXPECT_EQ(row(as), "committed");
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(Alone, RejectsCommitAfterDeadline) {
  const preparation as = of_now(-1ms);
  const auto branch = database_.paid(as);
  EXPECT_EQ(error_of([&] { branch->commit_alone(as); }).code(), "VOW-5272");
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(as), "");
}

TEST_F(Alone, RejectsCommitAfterResolvedAsRolledBack) {
  const preparation as = of_now();
  const auto branch = database_.paid(as);
  EXPECT_EQ(record::settle_alone(*database_.served().records(), as), outcome::rolled_back);
  EXPECT_THROW(branch->commit_alone(as), rolled_back);
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(as), "cancelled");
}

TEST_F(Alone, DeadlockIsRetryable) {
  const preparation one = of_now();
  const auto branch = database_.paid(one, 1);
  const auto other = database_.paid(of_now(), 2);
  std::thread waiting([&] { (void)try_run(db(*other), "UPDATE accounts SET cents=0 WHERE id=1"); });
  std::this_thread::sleep_for(100ms);
  const bool is_victim = try_run(db(*branch), "UPDATE accounts SET cents=0 WHERE id=2") != 0;
  waiting.join();
  vow::branch& victim = is_victim ? *branch : *other;
  EXPECT_TRUE(error_of([&] { victim.commit_alone(of_now()); }).retryable());
  vow::branch& winner = is_victim ? *other : *branch;
  winner.commit_alone(of_now());
}

class AloneOverACutConnection : public Alone {
 protected:
  AloneOverACutConnection() { pool_->records()->look_for_table(); }
  [[nodiscard]] std::unique_ptr<branch> paid(const preparation& as) {
    auto begun = begin(pool_, as);
    run(db(*begun), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
    return begun;
  }
  [[nodiscard]] connector through_proxy() const {
    parameters where = database_.where();
    where.socket.clear();
    where.port = proxy_.port();
    return connect_to(where);
  }

  CuttingProxy proxy_{shared_server().socket()};
  const std::unique_ptr<server> pool_ = std::make_unique<server>(
      connections(through_proxy()), options{.lock_wait = 1s, .release_wait = 3s, .accept = {}});
};

TEST_F(AloneOverACutConnection, CommitsWhenResponseIsLost) {
  const preparation as = of_now();
  const auto branch = paid(as);
  proxy_.cut_at("XA COMMIT", Cut::after_the_server, Notice::at_once);
  branch->commit_alone(as);
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(row(as), "committed");
}

TEST_F(AloneOverACutConnection, RollsBackWhenRequestIsLost) {
  const preparation as = of_now();
  const auto branch = paid(as);
  proxy_.cut_at("XA COMMIT", Cut::before_the_server, Notice::at_once);
  const error why = error_of([&] { branch->commit_alone(as); });
  EXPECT_EQ(why.code(), "VOW-5230");
  EXPECT_TRUE(why.retryable());
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(row(as), "cancelled") << "the row must prevent a later commit";
}

// The server still has the session, which could yet commit.
TEST_F(AloneOverACutConnection, InDoubtUntilServerNoticesDisconnect) {
  const preparation as = of_now();
  const auto branch = paid(as);
  proxy_.cut_at("XA COMMIT", Cut::before_the_server, Notice::when_told);
  EXPECT_THROW(branch->commit_alone(as), outcome_unknown);
  proxy_.let_the_server_notice();
  EXPECT_EQ(record::settle_alone(*database_.served().records(), as), outcome::rolled_back);
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(AloneOverACutConnection, LeavesNothingWhenCutBeforeCommit) {
  const preparation as = of_now();
  const auto branch = paid(as);
  proxy_.cut_at("insert into `", Cut::before_the_server, Notice::at_once);
  EXPECT_EQ(error_of([&] { branch->commit_alone(as); }).code(), "VOW-5230");
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
  EXPECT_EQ(row(as), "");
}

}  // namespace
}  // namespace vow::mysql
