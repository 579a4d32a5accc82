// Tests one-phase commit, whose outcome is recorded in vow_branch.
#include <cstdlib>
#include <thread>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/databases/sqlite/crashing_vfs.h"
#include "tests/sdk/databases/sqlite/databases.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sqlite {
namespace {

using namespace std::chrono_literals;

class OnePhaseOnSqlite : public OnSqlite {
 protected:
  OnePhaseOnSqlite() {
    make(
        "CREATE TABLE t(a PRIMARY KEY); INSERT INTO t VALUES (1);"
        "CREATE TABLE parent(id PRIMARY KEY);"
        "CREATE TABLE child(of REFERENCES parent(id) DEFERRABLE INITIALLY DEFERRED)");
    Database db(path_);
    RecordStore(db, 1h).create_table();
  }
  std::string rows() { return plain(path_).text("SELECT group_concat(a) FROM t"); }
  std::string record() {
    return plain(path_).text("SELECT group_concat(kind || ' ' || state) FROM vow_branch WHERE xid = '" +
                             id_.xid + "'");
  }
  void run_one_phase(const std::string& sql = "INSERT INTO t VALUES (2)") {
    Database db(path_, with_foreign_keys());
    XaBranch branch(db, id_, soon());
    run(branch.connection(), sql);
    branch.commit_one_phase(id_);
  }

  preparation id_ = new_preparation();
};

TEST_F(OnePhaseOnSqlite, CommitsWithRowAndReleasesDatabase) {
  Database db(path_, with_foreign_keys());
  XaBranch branch(db, id_, soon());
  run(branch.connection(), "INSERT INTO t VALUES (2)");
  branch.commit_one_phase(id_);
  EXPECT_EQ(rows(), "1,2");
  EXPECT_EQ(record(), "onephase committed");
  EXPECT_EQ(plain(path_).run("INSERT INTO t VALUES (3)"), "");
}

TEST_F(OnePhaseOnSqlite, ReadOnlyLeavesNoRow) {
  run_one_phase("SELECT * FROM t");
  EXPECT_EQ(record(), "");
}

TEST_F(OnePhaseOnSqlite, ForeignKeyViolationLeavesNothing) {
  EXPECT_THAT(thrown_text([&] { run_one_phase("INSERT INTO child VALUES (7)"); }),
              error_with("VOW-5216", "deferred foreign key"));
  EXPECT_EQ(plain(path_).text("SELECT count(*) FROM child"), "0");
  EXPECT_EQ(record(), "");
}

TEST_F(OnePhaseOnSqlite, RejectsCommitAfterDeadline) {
  Database db(path_);
  id_ = new_preparation({}, 2);
  XaBranch branch(db, id_, soon());
  run(branch.connection(), "INSERT INTO t VALUES (2)");
  std::this_thread::sleep_for(2'050ms);  // SQLite uses the system clock
  EXPECT_THAT(thrown_text([&] { branch.commit_one_phase(id_); }), error_with("VOW-5006", "database's clock"));
  EXPECT_EQ(rows(), "1");
  EXPECT_EQ(record(), "");
}

TEST_F(OnePhaseOnSqlite, RejectsDuplicateWork) {
  run_one_phase();
  EXPECT_THAT(thrown_text([&] { run_one_phase("INSERT INTO t VALUES (3)"); }),
              error_with("VOW-5012", "is already committed"));
  EXPECT_EQ(rows(), "1,2");
}

// Only recovery knows whether a row's cluster may still need it.
TEST_F(OnePhaseOnSqlite, KeepsExpiredRows) {
  run_one_phase();
  EXPECT_EQ(plain(path_).run("UPDATE vow_branch SET created_at = 0, deadline = 0"), "");
  const std::string first = id_.xid;
  id_ = new_preparation();
  run_one_phase("INSERT INTO t VALUES (3)");
  EXPECT_EQ(plain(path_).text("SELECT count(*) FROM vow_branch WHERE xid = '" + first + "'"), "1");
}

TEST_F(OnePhaseOnSqlite, OutcomeIsKnownAfterAnyCrash) {
  int committed = 0;
  int crashes = 0;
  for (int nth = 1; nth < 100; ++nth) {
    id_ = new_preparation();
    const std::string value = std::to_string(nth + 10);
    const pid_t child = ::fork();
    if (child == 0) {
      const vow::testing::CrashingVfs deadly(nth);
      options opts = with_foreign_keys();
      opts.vfs = deadly.name();
      Database db(path_, opts);
      XaBranch branch(db, id_, soon());
      run(branch.connection(), "INSERT INTO t VALUES (" + value + ")");
      branch.commit_one_phase(id_);
      ::_exit(0);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    const bool exists = plain(path_).text("SELECT count(*) FROM t WHERE a = " + value) == "1";
    {
      Database db(path_, with_foreign_keys());
      RecordStore store(db, 1h);
      EXPECT_EQ(record::resolve_one_phase(store, id_), exists ? outcome::committed : outcome::rolled_back)
          << nth;
    }
    committed += exists ? 1 : 0;
    if (WIFEXITED(status)) {
      EXPECT_TRUE(exists);
      break;
    }
    ++crashes;
  }
  EXPECT_GT(crashes, 2);
  EXPECT_GT(committed, 0);
}

}  // namespace
}  // namespace vow::sqlite
