// Tests server crashes and lost connections at each stage of a branch.
#include <atomic>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;
using ::testing::Not;
using vow::testing::CuttingProxy;
using Cut = CuttingProxy::Cut;
using Notice = CuttingProxy::Notice;

class KilledServer : public ::testing::Test {
 protected:
  // Shared by these tests, because initializing a data directory is slow.
  static vow::testing::MysqlServer& running() {
    static vow::testing::MysqlServer server;
    if (!server.is_running()) server.start();
    return server;
  }

  vow::testing::MysqlServer& server_ = running();
  Database database_{server_};
};

TEST_F(KilledServer, PreparedBranchSurvives) {
  const preparation first = new_preparation();
  const preparation second = new_preparation();
  const auto committed = database_.prepared_payment(first, 1);
  const auto aborted = database_.prepared_payment(second, 2);
  server_.restart();
  EXPECT_THAT(database_.prepared(), ::testing::UnorderedElementsAre(first, second));
  committed->commit();
  committed->commit();
  aborted->rollback();
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(database_.cents(2), "100");
  EXPECT_EQ(database_.adapter().connections().work_pool().leased(), 0u);
}

TEST_F(KilledServer, ExpectedVersionStaysLocked) {
  database_.sql(
      "CREATE TABLE prices (id INT PRIMARY KEY, version TINYINT) ENGINE=InnoDB SELECT 1 id, 127 version");
  const auto branch = database_.work(new_preparation());
  EXPECT_FALSE(branch->access_row({row_request::kind::expect, "prices", {{"id", 1}}, 126}));
  ASSERT_TRUE(branch->access_row({row_request::kind::expect, "prices", {{"id", 1}}, 127}));
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);

  server_.restart();
  EXPECT_EQ(try_run(db(database_.connect()), "UPDATE prices SET version = 0 WHERE id = 1"),
            code::lock_wait_timeout);
  branch->commit();
  EXPECT_EQ(database_.sql("SELECT version FROM prices")[0][0], "127");
}

TEST_F(KilledServer, CommitIsDurable) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->commit();
  server_.restart();
  database_.adapter().commit_prepared(id);
  EXPECT_NO_THROW(database_.open_adapter({})->commit_prepared(id)) << "a restart is not a failover";
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(KilledServer, UnpreparedWorkIsLost) {
  const auto branch = database_.begin_payment(new_preparation());
  server_.restart();
  const error cause = error_of([&] { (void)branch->prepare(); });
  EXPECT_EQ(cause.code(), "VOW-5219");
  EXPECT_TRUE(cause.retryable());
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(KilledServer, CommitIsRetryableUntilRestart) {
  const auto branch = database_.prepared_payment(new_preparation());
  server_.kill();
  EXPECT_TRUE(error_of([&] { branch->commit(); }).retryable());
  EXPECT_TRUE(error_of([&] { branch->commit(); }).retryable());
  server_.start();
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(KilledServer, TimedOutConnectionIsNotReused) {
  const parameters params = database_.connection_params();
  const auto impatient = std::make_unique<Server>(adapt(connect_to(params)),
                                                  options{.release_timeout = 3s, .ignored_findings = {}});
  const auto started = begin(impatient, new_preparation());
  run(db(*started), "UPDATE accounts SET cents = 1 WHERE id = 1");
  ASSERT_EQ(started->prepare(), prepare_result::prepared);
  server_.freeze();
  EXPECT_TRUE(error_of([&] { started->commit(); }).retryable());
  EXPECT_EQ(impatient->connections().work_pool().leased(), 0u);
  EXPECT_EQ(impatient->connections().work_pool().idle(), prepared_stays_attached() ? 0u : 1u);
  server_.thaw();
  ASSERT_TRUE(eventually([&] {
    try {
      started->commit();
      return true;
    } catch (const error& cause) {
      EXPECT_TRUE(cause.retryable());
      return false;
    }
  }));
  EXPECT_EQ(database_.cents(1), "1");
}

// Kills the server while many branches prepare and commit. Every acknowledged result must hold.
TEST_F(KilledServer, HonorsVotesAfterCrashInPrepareOrCommit) {
  constexpr int branches = 8;
  const Session setup = database_.connect();
  for (int id = 11; id < 11 + branches; ++id) {
    run(db(setup), "INSERT INTO accounts VALUES (" + std::to_string(id) + ",100)");
  }
  for (int round = 0; round < 6; ++round) {
    struct attempt {
      preparation id = new_preparation();
      std::unique_ptr<vow::branch> branch;
      bool has_voted = false;
      bool is_committed = false;
    };
    std::vector<attempt> attempts(branches);
    for (int i = 0; i < branches; ++i) attempts[i].branch = database_.begin_payment(attempts[i].id, 11 + i);
    std::atomic<int> voted = 0;
    std::vector<std::thread> threads;
    for (attempt& item : attempts) {
      threads.emplace_back([&] {
        try {
          item.has_voted = item.branch->prepare() == prepare_result::prepared;
          ++voted;
          item.branch->commit();
          item.is_committed = true;
        } catch (const error&) {  // checked below
        }
      });
    }
    while (voted < round && voted < branches) std::this_thread::yield();
    server_.kill();
    for (std::thread& item : threads) item.join();
    server_.start();
    const auto listed = database_.prepared();
    for (int i = 0; i < branches; ++i) {
      attempt& item = attempts[i];
      if (item.is_committed) {
        EXPECT_THAT(listed, Not(Contains(item.id)));
      }
      if (item.has_voted) {
        item.branch->commit();
      } else {
        database_.adapter().rollback_prepared(item.id);
      }
      EXPECT_EQ(database_.cents(11 + i), item.has_voted ? "99" : "100");
      database_.sql("UPDATE accounts SET cents = 100 WHERE id = " + std::to_string(11 + i));
    }
    EXPECT_THAT(database_.prepared(), IsEmpty());
  }
}

class CutConnection : public OnSharedServer {
 protected:
  [[nodiscard]] std::unique_ptr<branch> paid(const preparation& id) {
    auto started = begin(pool_, id);
    run(db(*started), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
    return started;
  }

  CuttingProxy proxy_{shared_server().socket()};
  const std::unique_ptr<Server> pool_ =
      std::make_unique<Server>(adapt(connect_to([&] {
                                 parameters params = database_.connection_params();
                                 params.socket.clear();
                                 params.port = proxy_.port();
                                 return params;
                               }())),
                               options{.release_timeout = 3s, .ignored_findings = {}});
};

TEST_F(CutConnection, BeforePrepareLeavesNothing) {
  const preparation id = new_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA PREPARE", Cut::before_request, Notice::immediately);
  const error cause = error_of([&] { (void)branch->prepare(); });
  EXPECT_EQ(cause.code(), "VOW-5219");
  EXPECT_TRUE(cause.retryable());
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
  branch->rollback();
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
}

TEST_F(CutConnection, AfterPrepareDoesNotVote) {
  const preparation id = new_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA PREPARE", Cut::before_response, Notice::immediately);
  EXPECT_EQ(error_of([&] { (void)branch->prepare(); }).code(), "VOW-5219");
  EXPECT_THAT(database_.prepared(), Contains(id));
  EXPECT_TRUE(pool_->finish_listed(id, false));
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
  EXPECT_EQ(database_.cents(1), "100");
}

// XA RECOVER does not list the branch, but it could still become prepared, so it must not vote.
TEST_F(CutConnection, UnnoticedBeforePrepareIsInDoubt) {
  const preparation id = new_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA PREPARE", Cut::before_request, Notice::on_demand);
  const error cause = error_of([&] { (void)branch->prepare(); });
  EXPECT_EQ(cause.code(), "VOW-5219");
  EXPECT_EQ(error_of([&] { branch->commit(); }).code(), "VOW-5005");
  proxy_.close_held_connections();
  branch->rollback();
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(CutConnection, UnnoticedAfterPrepareRollsBackLater) {
  const preparation id = new_preparation();
  const auto branch = paid(id);
  proxy_.cut_at("XA PREPARE", Cut::before_response, Notice::on_demand);
  EXPECT_EQ(error_of([&] { (void)branch->prepare(); }).code(), "VOW-5219");
  EXPECT_THAT(database_.prepared(), Contains(id));
  proxy_.close_held_connections();
  EXPECT_TRUE(pool_->finish_listed(id, false));
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(CutConnection, DuringCommitStillCommits) {
  for (const Cut point : {Cut::before_request, Cut::before_response}) {
    const preparation id = new_preparation();
    const auto branch = paid(id);
    ASSERT_EQ(branch->prepare(), prepare_result::prepared);
    proxy_.cut_at("XA COMMIT", point, Notice::immediately);
    branch->commit();
    EXPECT_THAT(database_.prepared(), Not(Contains(id)));
    EXPECT_EQ(pool_->connections().work_pool().leased(), 0u);
  }
  EXPECT_EQ(database_.cents(1), "98");
}

TEST_F(CutConnection, UnnoticedDuringCommitIsRetryable) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  const auto branch = paid(new_preparation());
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  proxy_.cut_at("XA COMMIT", Cut::before_request, Notice::on_demand);
  const error cause = error_of([&] { branch->commit(); });
  EXPECT_EQ(cause.code(), "VOW-5221");
  EXPECT_TRUE(cause.retryable());
  proxy_.close_held_connections();
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

// The request that commits also releases the branch's lock.
TEST_F(CutConnection, UnnoticedAfterCommitSucceeds) {
  const auto branch = paid(new_preparation());
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  proxy_.cut_at("XA COMMIT", Cut::before_response, Notice::on_demand);
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(CutConnection, NeverReconnectsSilently) {
  const auto branch = paid(new_preparation());
  proxy_.cut_at("UPDATE accounts SET cents = 1", Cut::before_request, Notice::immediately);
  EXPECT_EQ(error_of([&] { run(db(*branch), "UPDATE accounts SET cents = 1"); }).code(), "VOW-5230");
  EXPECT_EQ(error_of([&] { run(db(*branch), "UPDATE accounts SET cents = 2"); }).code(), "VOW-5230");
  EXPECT_TRUE(error_of([&] { (void)branch->prepare(); }).retryable());
  EXPECT_EQ(database_.cents(1), "100");
}

}  // namespace
}  // namespace vow::mysql
