// Tests phase two by name. XAER_NOTA alone must never be taken to mean that a branch is finished.
#include <csignal>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

class PhaseTwoByName : public OnSharedServer {
 protected:
  void end(const preparation& id, bool is_commit) { database_.adapter().finish(id, is_commit); }
  // Retries like the client's workers, for as long as the preparing session may still exist.
  bool commit_with_retries(const preparation& id) {
    return eventually([&] {
      try {
        database_.adapter().commit_prepared(id);
        return true;
      } catch (const error& cause) {
        EXPECT_TRUE(cause.retryable()) << cause.what();
        return false;
      }
    });
  }
};

// Uses an unprivileged user, because read_only does not apply to administrators.
TEST_F(PhaseTwoByName, ReadOnlyServerKeepsPreparedBranch) {
  database_.sql("CREATE USER IF NOT EXISTS shop@localhost");
  database_.sql("GRANT CREATE, SELECT, INSERT, UPDATE, DELETE, PROCESS ON *.* TO shop@localhost");
  if (!prepared_stays_attached()) database_.sql("GRANT XA_RECOVER_ADMIN ON *.* TO shop@localhost");
  parameters as_shop = database_.connection_params();
  as_shop.user = "shop";
  const auto served = std::make_unique<Server>(adapt(connect_to(as_shop)),
                                               options{.release_timeout = 5s, .ignored_findings = {}});
  const auto pay = [&](const preparation& id) {
    auto started = begin(served, id);
    run(db(*started), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
    return started;
  };
  const auto prepared_branch = pay(new_preparation());
  EXPECT_EQ(prepared_branch->prepare(), prepare_result::prepared);
  database_.sql("SET GLOBAL read_only = 1");
  const error cause = error_of([&] { (void)pay(new_preparation()); });
  EXPECT_THAT(cause.what(), HasSubstr("read-only"));
  EXPECT_TRUE(cause.retryable()) << "a retry may reach the new primary";
  try {
    prepared_branch->commit();
  } catch (const error& later) {
    EXPECT_TRUE(later.retryable()) << later.what();
    EXPECT_EQ(later.outcome(), outcome::unknown);
  }
  database_.sql("SET GLOBAL read_only = 0");
  prepared_branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(PhaseTwoByName, AttachedBranchIsNotFinished) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  const preparation id = new_preparation();
  const auto held = database_.prepared_payment(id);
  for (const bool is_commit : {true, false}) {
    const error cause = error_of([&] { end(id, is_commit); });
    EXPECT_EQ(cause.code(), "VOW-5221");
    EXPECT_TRUE(cause.retryable());
    EXPECT_EQ(cause.outcome(), outcome::unknown);
    EXPECT_THAT(cause.what(), HasSubstr("session "));
  }
  EXPECT_THAT(database_.prepared(), Contains(id));
  held->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

// Without the named lock, only XA RECOVER reveals the branch.
TEST_F(PhaseTwoByName, AttachedBranchWithoutLockIsNotFinished) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  const preparation id = new_preparation();
  const Session other = database_.connect();
  run(db(other), "XA START " + xa_name(id));
  run(db(other), "UPDATE accounts SET cents = 7 WHERE id = 1");
  run(db(other), database_.adapter().records()->insert_marker_sql(id, std::to_string(id.nonce)));
  run(db(other), "XA END " + xa_name(id));
  run(db(other), "XA PREPARE " + xa_name(id));
  for (const bool is_commit : {true, false}) {
    EXPECT_EQ(error_of([&] { end(id, is_commit); }).code(), "VOW-5221");
  }
  run(db(other), "XA COMMIT " + xa_name(id));
  database_.adapter().commit_prepared(id);
  EXPECT_EQ(database_.cents(1), "7");
}

TEST_F(PhaseTwoByName, CommitIsIdempotent) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->commit();
  database_.adapter().commit_prepared(id);
  database_.adapter().commit_prepared(id);
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(PhaseTwoByName, RollbackOfUnknownBranchSucceeds) {
  database_.adapter().rollback_prepared(new_preparation());
}

TEST_F(PhaseTwoByName, MissingOnOtherServerIsUnknown) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->commit();
  const error cause = error_of([&] { Database(shared_server()).adapter().commit_prepared(id); });
  EXPECT_EQ(cause.code(), "VOW-5223");
  EXPECT_FALSE(cause.retryable());
}

TEST_F(PhaseTwoByName, DetectsManualRollbackAndCommit) {
  const preparation lost = new_preparation();
  database_.prepared_payment(lost)->rollback();
  const preparation committed = new_preparation();
  database_.prepared_payment(committed)->commit();

  // The second round meets the rows that the first has written, on the same connection.
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(error_of([&] { database_.adapter().rollback_prepared(committed); }).code(), "VOW-5222");
    EXPECT_EQ(error_of([&] { database_.adapter().commit_prepared(lost); }).code(), "VOW-5223");
  }
}

TEST_F(PhaseTwoByName, MarkerExpiresBesidePreparedOne) {
  const preparation id = new_preparation();
  database_.prepared_payment(id)->commit();
  const auto next = database_.prepared_payment(new_preparation());

  database_.adapter().records()->remove_expired_markers({.cluster_id = 1});
  EXPECT_NO_THROW(database_.adapter().commit_prepared(id)) << "a restored coordinator repeats the commit";
  EXPECT_EQ(database_.sql("SELECT COUNT(*) FROM vow_xa")[0][0], "0");
  next->rollback();
}

TEST_F(PhaseTwoByName, FinishesAfterBranchObjectIsDestroyed) {
  for (const bool is_commit : {false, true}) {
    const preparation id = new_preparation();
    {
      const auto left = database_.prepared_payment(id);
    }
    EXPECT_THAT(database_.prepared(), Contains(id));
    end(id, is_commit);
    EXPECT_THAT(database_.prepared(), Not(Contains(id)));
    end(id, is_commit);
  }
  EXPECT_EQ(database_.cents(1), "99");
}

// When a session ends, the server releases its branch slightly before InnoDB does.
TEST_F(PhaseTwoByName, WaitsForInnodbToReleaseBranch) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  constexpr int all = 60;
  const auto wide =
      database_.open_adapter({.max_connections = 2 * all, .release_timeout = 30s, .ignored_findings = {}});
  database_.sql("CREATE TABLE paid (id INT PRIMARY KEY) ENGINE=InnoDB");
  std::vector<std::unique_ptr<Session>> sessions;
  std::vector<std::thread> committers;
  for (int i = 0; i < all; ++i) {
    const preparation id = new_preparation();
    Session& held = *sessions.emplace_back(wide->connections().open(sql::Role::control, true));
    MYSQL* const conn = db(held);
    ASSERT_TRUE(acquire_lock(held, lock_name(id), 0s));
    run(conn, "XA START " + xa_name(id));
    run(conn, "INSERT INTO paid VALUES (" + std::to_string(i) + ")");
    run(conn, "XA END " + xa_name(id));
    run(conn, "XA PREPARE " + xa_name(id));
    committers.emplace_back([&, id] { EXPECT_NO_THROW(wide->commit_prepared(id)); });
  }
  const std::string wait_for_locks =
      "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User lock'";
  ASSERT_TRUE(eventually([&] { return database_.sql(wait_for_locks)[0][0] == std::to_string(all); }));
  for (const auto& item : sessions) item->shut_down();
  for (std::thread& item : committers) item.join();
  EXPECT_EQ(database_.sql("SELECT COUNT(*) FROM paid")[0][0], std::to_string(all));
}

TEST_F(PhaseTwoByName, FinishesLockOnlyBranchAfterSessionEnds) {
  const preparation id = new_preparation();
  {
    const auto reader = database_.work(id);
    run(db(*reader), "SELECT * FROM accounts WHERE id = 1 FOR UPDATE");
    ASSERT_EQ(reader->prepare(), prepare_result::prepared);
  }
  database_.adapter().commit_prepared(id);
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
}

// A child process prepares and is killed; the parent commits once the server releases the branch.
TEST_F(PhaseTwoByName, PreparedBranchSurvivesProcess) {
  const preparation id = new_preparation();
  const pid_t child = ::fork();
  if (child == 0) {
    const auto pool = database_.open_adapter({.ignored_findings = {}});
    const auto started = begin(pool, id);
    run(db(*started), "UPDATE accounts SET cents = 42 WHERE id = 1");
    (void)started->prepare();
    for (;;) ::pause();
  }
  ASSERT_TRUE(eventually([&] { return ::testing::Value(database_.prepared(), Contains(id)); }));
  if (prepared_stays_attached()) {
    EXPECT_EQ(error_of([&] { database_.adapter().commit_prepared(id); }).code(), "VOW-5221");
  }
  ASSERT_EQ(::kill(child, SIGKILL), 0);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  ASSERT_TRUE(commit_with_retries(id));
  EXPECT_EQ(database_.cents(1), "42");
}

TEST_F(PhaseTwoByName, ForkedChildKeepsParentSessions) {
  auto branch = database_.prepared_payment(new_preparation());
  const pid_t child = ::fork();
  if (child == 0) {
    branch.reset();
    ::_exit(0);
  }
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  branch->commit();
  EXPECT_EQ(database_.adapter().connections().work_pool().idle(), 1u) << "the session was closed";
}

TEST_F(PhaseTwoByName, IgnoresForeignTransactions) {
  const preparation as = new_preparation();
  const std::vector<std::string> others = {"'" + as.name() + "','',1",  // another format
                                           "'" + as.name().substr(0, 9) + "','" + as.name().substr(9) + "'," +
                                               std::to_string(format_id),  // a qualifier
                                           "'order-7',''," + std::to_string(format_id)};
  std::vector<std::unique_ptr<Session>> sessions;
  for (const std::string& name : others) {
    sessions.push_back(database_.adapter().connections().open(sql::Role::control, true));
    MYSQL* const conn = db(*sessions.back());
    run(conn, "XA START " + name);
    run(conn, "UPDATE accounts SET cents = 0 WHERE id = " + std::to_string(sessions.size()));
    run(conn, "XA END " + name);
    run(conn, "XA PREPARE " + name);
  }
  EXPECT_THAT(database_.prepared(), ::testing::AllOf(Not(Contains(as)), Not(Contains(preparation{}))));
  database_.adapter().rollback_prepared(as);
  for (std::size_t i = 0; i < others.size(); ++i) run(db(*sessions[i]), "XA COMMIT " + others[i]);
  for (const int id : {1, 2, 3}) EXPECT_EQ(database_.cents(id), "0");
}

TEST_F(PhaseTwoByName, NeedsNoPooledConnection) {
  const auto pool = database_.open_adapter(
      {.max_connections = 1, .pool_timeout = 1ms, .release_timeout = 5s, .ignored_findings = {}});
  const preparation left = new_preparation();
  {
    const auto gone = database_.prepared_payment(left, 2);
  }
  const auto holding = begin(pool, new_preparation());
  EXPECT_EQ(error_of([&] { (void)begin(pool, new_preparation()); }).code(), "VOW-5210");
  pool->commit_prepared(left);
  EXPECT_EQ(database_.cents(2), "99");
}

}  // namespace
}  // namespace vow::mysql
