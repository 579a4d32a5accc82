// Tests that a branch runs and finishes once despite duplicate, late or reordered calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"
#include "tests/sdk/databases/sqlite/databases.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sqlite {
namespace {

class RepeatsOnSqlite : public OnSqlite {
 protected:
  RepeatsOnSqlite() { make("CREATE TABLE t(a); INSERT INTO t VALUES (1)"); }
  std::string begin(const preparation& id) {
    return thrown_text([&] { const XaBranch branch(db_, id, soon()); });
  }
  std::string sum() { return plain(path_).text("SELECT sum(a) FROM t"); }

  Database db_{path_, with_foreign_keys()};
};

TEST_F(RepeatsOnSqlite, DuplicateFindsPreparedBranch) {
  const preparation id = prepare(db_, "INSERT INTO t VALUES (10)");
  preparation again = id;
  again.nonce += 1;
  const auto cause = error_of<already_prepared>([&] { const XaBranch branch(db_, again, soon()); });
  EXPECT_EQ(cause.code(), "VOW-5012");
  EXPECT_EQ(cause.existing(), id);
  commit_prepared(db_, id);
  EXPECT_EQ(sum(), "11");
}

TEST_F(RepeatsOnSqlite, CommitIsIdempotent) {
  const preparation id = prepare(db_, "INSERT INTO t VALUES (10)");
  commit_prepared(db_, id);
  plain(path_).run("INSERT INTO t VALUES (100)");
  commit_prepared(db_, id);
  EXPECT_EQ(sum(), "111");
  EXPECT_THAT(begin(id), error_with("VOW-5012", "is already committed"));
  EXPECT_THAT(thrown_text([&] { rollback_prepared(db_, id); }),
              error_with("VOW-5259", "cannot be rolled back"));
  EXPECT_EQ(sum(), "111");
}

TEST_F(RepeatsOnSqlite, RollbackIsIdempotent) {
  const preparation id = prepare(db_, "INSERT INTO t VALUES (10)");
  rollback_prepared(db_, id);
  rollback_prepared(db_, id);
  EXPECT_EQ(sum(), "1");
  EXPECT_THAT(begin(id), error_with("VOW-5012", "before its work began"));
  EXPECT_THAT(thrown_text([&] { commit_prepared(db_, id); }), error_with("VOW-5259", "cannot be committed"));
}

TEST_F(RepeatsOnSqlite, RejectsWorkAfterRollback) {
  const preparation id = new_preparation();
  rollback_prepared(db_, id);
  EXPECT_THAT(begin(id), error_with("VOW-5012", "before its work began"));
  EXPECT_TRUE(list_prepared(db_).empty());
  EXPECT_EQ(plain(path_).text("SELECT payload IS NULL FROM vow_branch"), "1");
}

TEST_F(RepeatsOnSqlite, FinishesOnlyNamedPreparation) {
  const preparation id = prepare(db_, "INSERT INTO t VALUES (10)");
  preparation other = id;
  other.nonce += 1;
  EXPECT_THAT(thrown_text([&] { commit_prepared(db_, other); }),
              error_with("VOW-5259", "cannot be committed"));
  rollback_prepared(db_, other);
  ASSERT_EQ(list_prepared(db_).size(), 1u);
  EXPECT_EQ(list_prepared(db_)[0].id, id);
  rollback_prepared(db_, id);
  EXPECT_TRUE(list_prepared(db_).empty());
}

TEST_F(RepeatsOnSqlite, CommitOfUnknownBranchFails) {
  EXPECT_EQ(code_of([&] { commit_prepared(db_, new_preparation()); }), "VOW-5258");
  rollback_prepared(db_, new_preparation());  // creates the table
  EXPECT_EQ(code_of([&] { commit_prepared(db_, new_preparation()); }), "VOW-5258");
}

TEST_F(RepeatsOnSqlite, RejectsWorkAfterDeadline) {
  const preparation late = new_preparation(std::chrono::seconds(61), 60);
  EXPECT_THAT(begin(late), error_with("VOW-5006", "database's clock"));
  rollback_prepared(db_, late);  // needs no tombstone: the deadline rejects the work
  EXPECT_EQ(plain(path_).text("SELECT count(*) FROM vow_branch"), "0");
}

TEST_F(RepeatsOnSqlite, OnlyRecoveryRemovesExpiredTombstones) {
  rollback_prepared(db_, prepare(db_, "INSERT INTO t VALUES (10)"));
  plain(path_).run(
      "UPDATE vow_branch SET deadline = deadline - 2*86400000, created_at = created_at - 2*86400000");
  rollback_prepared(db_, prepare(db_, "INSERT INTO t VALUES (10)"));
  EXPECT_EQ(plain(path_).text("SELECT count(*) FROM vow_branch"), "2");
  RecordStore(db_, db_.config().retention).remove_expired({7}, nullptr);
  EXPECT_EQ(plain(path_).text("SELECT count(*) FROM vow_branch"), "1");
}

TEST_F(RepeatsOnSqlite, UnmodifiedBranchVotesReadOnly) {
  XaBranch branch(db_, new_preparation(), soon());
  run(branch.connection(), "SELECT * FROM t; DELETE FROM t WHERE a = 77");
  EXPECT_EQ(branch.prepare(), prepare_result::read_only);
  EXPECT_EQ(plain(path_).run("INSERT INTO t VALUES (3)"), "");
}

TEST_F(RepeatsOnSqlite, ListsPreparedBranchWithAge) {
  const preparation id = prepare(db_, "INSERT INTO t VALUES (10)");
  plain(path_).run("UPDATE vow_branch SET created_at = created_at - 5000");
  const auto all = list_prepared(db_);
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].id, id);
  EXPECT_GE(all[0].age.count(), 5'000);
  EXPECT_LT(all[0].age.count(), 25'000);
}

TEST_F(RepeatsOnSqlite, RecoveryLockIsExclusive) {
  int runs = 0;
  run_with_file_lock(db_, [&] {
    ++runs;
    run_with_file_lock(db_, [&] { runs += 10; });
  });
  run_with_file_lock(db_, [&] { ++runs; });
  EXPECT_EQ(runs, 2);
}

}  // namespace
}  // namespace vow::sqlite
