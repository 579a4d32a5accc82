// Tests XA branches on a healthy MariaDB or MySQL server.
#include "participant-sdk/cpp/databases/mysql/xa_branch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class MysqlXa : public OnSharedServer {};

TEST_F(MysqlXa, WorkIsInvisibleUntilCommit) {
  const preparation id = new_preparation();
  const auto branch = database_.begin_payment(id);
  EXPECT_EQ(branch->prepare(), prepare_result::prepared);
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_THAT(database_.prepared(), Contains(id));
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_THAT(database_.prepared(), Not(Contains(id)));
}

TEST_F(MysqlXa, RollbackLeavesNothing) {
  database_.begin_payment(new_preparation(), 1)->rollback();
  database_.prepared_payment(new_preparation(), 2)->rollback();
  {
    const auto forgotten = database_.begin_payment(new_preparation(), 3);
  }
  EXPECT_EQ(database_.cents(1), "100");
  EXPECT_EQ(database_.cents(2), "100");
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 3 FOR UPDATE")[0][0], "100");
}

TEST_F(MysqlXa, CommitAndRollbackAreIdempotent) {
  const auto committed = database_.prepared_payment(new_preparation(), 1);
  committed->commit();
  committed->commit();
  const auto aborted = database_.prepared_payment(new_preparation(), 2);
  aborted->rollback();
  aborted->rollback();
  EXPECT_EQ(database_.cents(1), "99");
  EXPECT_EQ(database_.cents(2), "100");
}

TEST_F(MysqlXa, RejectsCommitBeforePrepare) {
  const auto branch = database_.begin_payment(new_preparation());
  EXPECT_EQ(error_of([&] { branch->commit(); }).code(), "VOW-5005");
  branch->rollback();
  EXPECT_EQ(error_of([&] { branch->commit(); }).code(), "VOW-5005");
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(MysqlXa, RejectsStatementsAfterPrepare) {
  if (!prepared_stays_attached()) GTEST_SKIP();
  const auto branch = database_.begin_payment(new_preparation());
  MYSQL* const kept = db(*branch);
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  EXPECT_EQ(error_of([&] { (void)db(*branch); }).code(), "VOW-5005");
  EXPECT_EQ(error_of([&] { run(kept, "UPDATE accounts SET cents = 0"); }).code(), "VOW-5161");
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(MysqlXa, ReaderVotesReadOnly) {
  const auto branch = database_.reader(new_preparation());
  EXPECT_EQ(run(db(*branch), "SELECT * FROM accounts").size(), 3u);
  EXPECT_FALSE(error_of([&] { run(db(*branch), "DELETE FROM accounts"); }).retryable());
  EXPECT_EQ(branch->prepare(), prepare_result::read_only);

  // The next branch of the session can write.
  ASSERT_EQ(database_.adapter().connections().work_pool().idle(), 1u);
  database_.prepared_payment(new_preparation())->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(MysqlXa, KeepsReadLockUntilCommit) {
  const auto reader = database_.work(new_preparation());
  run(db(*reader), "SELECT * FROM accounts WHERE id = 1 FOR UPDATE");
  ASSERT_EQ(reader->prepare(), prepare_result::prepared);
  const auto writer = database_.connect();
  run(db(writer), "SET innodb_lock_wait_timeout = 0");
  EXPECT_EQ(try_run(db(writer), "UPDATE accounts SET cents = 0 WHERE id = 1"), code::lock_wait_timeout);
  reader->commit();
  EXPECT_EQ(try_run(db(writer), "UPDATE accounts SET cents = 0 WHERE id = 1"), 0u);
}

TEST_F(MysqlXa, RowLockTimeoutIsRetryable) {
  const auto pool = database_.open_adapter({.lock_timeout = 1s, .ignored_findings = {}});
  const auto holder = database_.prepared_payment(new_preparation());
  const auto second = begin(pool, new_preparation());
  const auto before = std::chrono::steady_clock::now();
  const error cause = error_of([&] { run(db(*second), "UPDATE accounts SET cents = 0 WHERE id = 1"); });
  EXPECT_LT(std::chrono::steady_clock::now() - before, 10s);
  EXPECT_EQ(cause.code(), "VOW-5231");
  EXPECT_TRUE(cause.retryable());
  // Also if the application throws its own exception.
  EXPECT_TRUE(second->is_transient(std::runtime_error("too late")));
  second->rollback();
  holder->commit();
}

TEST_F(MysqlXa, TableLockWaitIsBounded) {
  const auto holder = database_.connect();
  run(db(holder), "LOCK TABLES accounts WRITE");
  const auto pool = database_.open_adapter({.lock_timeout = 1s, .ignored_findings = {}});
  const auto waiting = begin(pool, new_preparation());
  const auto before = std::chrono::steady_clock::now();
  EXPECT_EQ(error_of([&] { run(db(*waiting), "SELECT * FROM accounts"); }).code(), "VOW-5231");
  EXPECT_LT(std::chrono::steady_clock::now() - before, 10s);
}

TEST_F(MysqlXa, WorkEndsAtTheDeadline) {
  const auto branch = begin(database_.adapter(), new_preparation(), std::chrono::steady_clock::now() + 2s);
  EXPECT_EQ(error_of([&] { run(db(*branch), "DO SLEEP(15)"); }).code(), "VOW-5230");
}

TEST_F(MysqlXa, DeadlockVictimCannotPrepare) {
  const auto one = database_.begin_payment(new_preparation(), 1);
  const auto other = database_.begin_payment(new_preparation(), 2);
  // The server picks one victim and rolls it back immediately.
  unsigned error_of_one = 0;
  std::thread crossing(
      [&] { error_of_one = try_run(db(*one), "UPDATE accounts SET cents = 0 WHERE id = 2"); });
  const unsigned error_of_other = try_run(db(*other), "UPDATE accounts SET cents = 0 WHERE id = 1");
  crossing.join();
  ASSERT_TRUE((error_of_one == code::deadlock) != (error_of_other == code::deadlock));
  auto& victim = error_of_one == code::deadlock ? *one : *other;
  auto& survivor = error_of_one == code::deadlock ? *other : *one;
  EXPECT_TRUE(victim.is_transient(std::runtime_error("deadlock")));
  const error cause = error_of([&] { (void)victim.prepare(); });
  EXPECT_THAT(cause.code(), ::testing::AnyOf("VOW-5023", "VOW-5216")) << "MySQL reports the deadlock itself";
  EXPECT_TRUE(cause.retryable());
  EXPECT_EQ(survivor.prepare(), prepare_result::prepared);
  survivor.commit();
}

TEST_F(MysqlXa, RejectsStatementsThatEndTransaction) {
  const auto branch = database_.begin_payment(new_preparation());
  for (const char* statement :
       {"CREATE TABLE other (k INT)", "ALTER TABLE accounts ADD COLUMN x INT", "TRUNCATE accounts", "BEGIN",
        "COMMIT", "ROLLBACK", "LOCK TABLES accounts WRITE", "XA START 'mine'", "SET autocommit = 1"}) {
    const error cause = error_of([&] { run(db(*branch), statement); });
    EXPECT_EQ(cause.code(), "VOW-5161") << statement;
    EXPECT_THAT(cause.what(), HasSubstr("cannot be part of a branch")) << statement;
    EXPECT_FALSE(cause.retryable());
  }
  EXPECT_EQ(run(db(*branch), "SELECT 0 + @@autocommit")[0][0], "0");
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  branch->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(MysqlXa, UnfetchedRowsFailPrepare) {
  const auto branch = database_.begin_payment(new_preparation());
  ASSERT_EQ(::mysql_query(db(*branch), "SELECT * FROM accounts"), 0);
  EXPECT_THAT(thrown_text([&] { (void)branch->prepare(); }), error_with("VOW-5249", "unfetched rows"));
  ASSERT_TRUE(eventually([&] { return database_.adapter().connections().work_pool().leased() == 0; }));
  EXPECT_EQ(database_.sql("SELECT cents FROM accounts WHERE id = 1 FOR UPDATE")[0][0], "100");
}

TEST_F(MysqlXa, RejectsMalformedNames) {
  preparation evil = new_preparation();
  evil.branch = "x'; DROP";
  EXPECT_THAT(thrown_text([&] { (void)begin(database_.adapter(), evil); }),
              error_with("VOW-5004", "invalid prepared branch name"));
  EXPECT_THAT(thrown_text([&] { database_.adapter().rollback_prepared(evil); }),
              error_with("VOW-5004", "invalid prepared branch name"));
}

}  // namespace
}  // namespace vow::mysql
