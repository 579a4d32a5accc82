// Tests how an active or prepared branch affects other users of the database.
#include <array>
#include <cstdio>
#include <memory>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/sqlite/databases.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sqlite {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

// Runs SQL in the sqlite3 shell and returns its output.
std::string shell(const std::string& path, const std::string& sql) {
  const std::string command = "sqlite3 '" + path + "' \"" + sql + "\" 2>&1";
  const std::unique_ptr<FILE, int (*)(FILE*)> from(::popen(command.c_str(), "r"), ::pclose);
  std::string output;
  std::array<char, 256> part{};
  while (from && ::fgets(part.data(), part.size(), from.get()) != nullptr) output += part.data();
  return output;
}

class HoldOnSqlite : public OnSqlite {
 protected:
  HoldOnSqlite() {
    make(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1,1),(2,2); CREATE TABLE other(a);"
        "INSERT INTO other VALUES (1); CREATE TABLE k(k PRIMARY KEY) WITHOUT ROWID; INSERT INTO k VALUES "
        "(1)");
  }
  Database db_{path_, {.on_open = with_foreign_keys().on_open, .lock_timeout = milliseconds(100)}};
};

TEST_F(HoldOnSqlite, GuardsRejectAllWrites) {
  const preparation id = prepare(db_, "UPDATE t SET a=10 WHERE id=1");
  plain writer(path_);
  for (const char* write :
       {"INSERT INTO other VALUES (5)", "UPDATE t SET a=3 WHERE id=2", "DELETE FROM t", "DELETE FROM other",
        "INSERT OR REPLACE INTO t VALUES (1,1)", "INSERT OR IGNORE INTO t VALUES (1,1)", "UPDATE k SET k=2",
        "INSERT INTO t VALUES (1,5) ON CONFLICT DO NOTHING", "DELETE FROM k"}) {
    EXPECT_THAT(writer.run(write), HasSubstr("VOW-5250")) << write;
  }
  EXPECT_EQ(writer.text("SELECT xid FROM vow_branch WHERE state = 'prepared'"), id.xid);
  rollback_prepared(db_, id);
  EXPECT_EQ(writer.run("INSERT INTO other VALUES (5)"), "");
}

TEST_F(HoldOnSqlite, ShellIsRejectedWhilePrepared) {
  const preparation id = prepare(db_, "UPDATE t SET a=10 WHERE id=1");
  EXPECT_THAT(shell(path_, "INSERT INTO other VALUES (7)"), HasSubstr("held by a prepared branch"));
  EXPECT_EQ(shell(path_, "SELECT a FROM t WHERE id=1"), "1\n");
  commit_prepared(db_, id);
  EXPECT_EQ(shell(path_, "INSERT INTO other VALUES (7); SELECT a FROM t WHERE id=1"), "10\n");
}

TEST_F(HoldOnSqlite, GuardsNewTables) {
  commit_prepared(db_, prepare(db_, "UPDATE t SET a=10 WHERE id=1"));
  make("ALTER TABLE other RENAME TO more; CREATE TABLE other(a); DROP TABLE k; CREATE TABLE k(k)");
  const preparation id = prepare(db_, "UPDATE t SET a=11 WHERE id=1");
  plain writer(path_);
  for (const char* table : {"t", "more", "other", "k"}) {
    EXPECT_THAT(writer.run(std::string("INSERT INTO ") + table + " DEFAULT VALUES"), HasSubstr("VOW-5250"))
        << table;
  }
  EXPECT_EQ(writer.text("SELECT count(*) FROM sqlite_schema WHERE type = 'trigger'"), "12");
  rollback_prepared(db_, id);
  EXPECT_EQ(writer.run("INSERT INTO more DEFAULT VALUES; INSERT INTO k DEFAULT VALUES"), "");
}

TEST_F(HoldOnSqlite, SchemaIsStableAcrossBranches) {
  commit_prepared(db_, prepare(db_, "UPDATE t SET a=10 WHERE id=1"));
  const std::string before = plain(path_).text("PRAGMA schema_version");
  commit_prepared(db_, prepare(db_, "UPDATE t SET a=11 WHERE id=1"));
  rollback_prepared(db_, prepare(db_, "UPDATE t SET a=12 WHERE id=1"));
  EXPECT_EQ(plain(path_).text("PRAGMA schema_version"), before)
      << "other connections would have to reload the schema";
}

TEST_F(HoldOnSqlite, SecondBranchTimesOut) {
  const preparation id = prepare(db_, "UPDATE t SET a=10");
  const error cause = error_of([&] { const XaBranch second(db_, new_preparation(), soon()); });
  EXPECT_EQ(cause.code(), "VOW-5250");
  EXPECT_TRUE(cause.retryable());
  EXPECT_THAT(cause.what(), HasSubstr(id.name()));
  commit_prepared(db_, id);
  commit_prepared(db_, prepare(db_, "UPDATE t SET a=11"));
}

TEST_F(HoldOnSqlite, SecondBranchProceedsAfterCommit) {
  Database long_timeout(directory_.path() + "/second.db", {.lock_timeout = milliseconds(10'000)});
  plain(long_timeout.path()).run("CREATE TABLE t(a)");
  const preparation id = prepare(long_timeout, "INSERT INTO t VALUES (1)");
  std::jthread second(
      [&] { commit_prepared(long_timeout, prepare(long_timeout, "INSERT INTO t VALUES (2)")); });
  commit_prepared(long_timeout, id);
  second.join();
  EXPECT_EQ(plain(long_timeout.path()).text("SELECT sum(a) FROM t"), "3");
}

TEST_F(HoldOnSqlite, ActiveBranchBlocksSameProcess) {
  XaBranch first(db_, new_preparation(), soon());
  const auto begun = Database::Clock::now();
  EXPECT_EQ(code_of([&] { const XaBranch second(db_, new_preparation(), from_now(milliseconds(20))); }),
            "VOW-5250");
  EXPECT_GE(Database::Clock::now() - begun, milliseconds(20));
}

TEST_F(HoldOnSqlite, WaitIsCappedByDeadline) {
  Database long_timeout(directory_.path() + "/second.db", {.lock_timeout = std::chrono::seconds(30)});
  plain writer(long_timeout.path());
  writer.run("CREATE TABLE t(a)");
  const auto expect_quick_timeout = [&](const char* blocker) {
    const auto begun = Database::Clock::now();
    EXPECT_EQ(
        code_of([&] { const XaBranch late(long_timeout, new_preparation(), from_now(milliseconds(20))); }),
        "VOW-5250")
        << blocker;
    EXPECT_LT(Database::Clock::now() - begun, std::chrono::seconds(10)) << blocker;
  };
  ASSERT_EQ(writer.run("BEGIN IMMEDIATE"), "");
  expect_quick_timeout("another program");
  ASSERT_EQ(writer.run("COMMIT"), "");
  const preparation id = prepare(long_timeout, "INSERT INTO t VALUES (1)");
  expect_quick_timeout("a prepared branch");
  commit_prepared(long_timeout, id);
  const XaBranch active(long_timeout, new_preparation(), soon());
  expect_quick_timeout("an active branch");
}

TEST_F(HoldOnSqlite, TimesOutOnExternalWriter) {
  plain writer(path_);
  ASSERT_EQ(writer.run("BEGIN IMMEDIATE"), "");
  EXPECT_EQ(code_of([&] { const XaBranch branch(db_, new_preparation(), soon()); }), "VOW-5250");
  ASSERT_EQ(writer.run("COMMIT"), "");
  prepare(db_, "UPDATE t SET a=10");
}

TEST_F(HoldOnSqlite, BlockedPhaseTwoHasUnknownOutcome) {
  const preparation id = prepare(db_, "UPDATE t SET a=10");
  plain writer(path_);
  ASSERT_EQ(writer.run("BEGIN IMMEDIATE"), "");
  const error cause = error_of([&] { commit_prepared(db_, id); });
  EXPECT_EQ(cause.code(), "VOW-5263");
  EXPECT_TRUE(cause.retryable());
  EXPECT_EQ(cause.outcome(), outcome::unknown);
  ASSERT_EQ(writer.run("COMMIT"), "");
  commit_prepared(db_, id);
  const XaBranch active(db_, new_preparation(), soon());
  EXPECT_EQ(code_of([&] { rollback_prepared(db_, new_preparation()); }), "VOW-5263");
}

TEST_F(HoldOnSqlite, ListingFailsWhileBranchIsActive) {
  const XaBranch active(db_, new_preparation(), soon());
  const error cause = error_of([&] { (void)list_prepared(db_); });
  EXPECT_EQ(cause.code(), "VOW-5263");
  EXPECT_THAT(cause.what(), ::testing::HasSubstr("cannot list prepared branches in " + path_ +
                                                 ": a branch of this process is active in it"));
}

TEST_F(HoldOnSqlite, LeakedStatementCannotWrite) {
  auto db = std::make_unique<Database>(directory_.path() + "/short.db");
  plain(db->path()).run("CREATE TABLE t(a)");
  rollback_prepared(*db, new_preparation());  // creates vow_branch, so that no later recompilation occurs
  auto branch = std::make_unique<XaBranch>(*db, new_preparation(), soon());
  const std::string path = db->path();
  Statement kept(branch->connection(), "INSERT INTO t VALUES (1)");
  branch.reset();
  db.reset();
  EXPECT_THROW(kept.run(), EngineError);
  EXPECT_EQ(plain(path).text("SELECT count(*) FROM t"), "0");
}

TEST_F(HoldOnSqlite, DetectsWriterThatBypassedGuards) {
  const preparation id = prepare(db_, "UPDATE t SET a=10 WHERE id=1");
  plain(path_).run(
      "DROP TRIGGER vow_guard_3_UPDATE; DROP TRIGGER vow_guard_2_UPDATE; DROP TRIGGER vow_guard_1_UPDATE");
  ASSERT_EQ(plain(path_).run("UPDATE t SET a=99 WHERE id=1"), "");
  EXPECT_EQ(code_of([&] { commit_prepared(db_, id); }), "VOW-5260");
  EXPECT_EQ(plain(path_).text("SELECT a FROM t WHERE id=1"), "99");
  ASSERT_EQ(plain(path_).run("UPDATE t SET a=1 WHERE id=1"), "");
  commit_prepared(db_, id);
  EXPECT_EQ(plain(path_).text("SELECT a FROM t WHERE id=1"), "10");
}

TEST_F(HoldOnSqlite, UniqueConflictStopsCommit) {
  make("CREATE UNIQUE INDEX u ON t(a)");
  const preparation id = prepare(db_, "INSERT INTO t VALUES (5,50)");
  ASSERT_EQ(plain(path_).run("DROP TRIGGER vow_guard_3_INSERT; INSERT INTO t VALUES (6,50)"), "");
  EXPECT_EQ(code_of([&] { commit_prepared(db_, id); }), "VOW-5260");
  ASSERT_EQ(plain(path_).run("DROP TRIGGER vow_guard_3_DELETE; DELETE FROM t WHERE id=6"), "");
  commit_prepared(db_, id);
  EXPECT_EQ(plain(path_).text("SELECT a FROM t WHERE id=5"), "50");
}

TEST_F(HoldOnSqlite, AlteredTableStopsCommit) {
  const preparation id = prepare(db_, "UPDATE t SET a=10 WHERE id=1");
  ASSERT_EQ(plain(path_).run("ALTER TABLE t ADD COLUMN b DEFAULT 5"), "");
  EXPECT_EQ(code_of([&] { commit_prepared(db_, id); }), "VOW-5260");
  ASSERT_EQ(plain(path_).run("ALTER TABLE t DROP COLUMN b"), "");
  commit_prepared(db_, id);
}

TEST_F(HoldOnSqlite, DeletedParentStopsCommit) {
  make("CREATE TABLE child(p REFERENCES t)");
  const preparation id = prepare(db_, "INSERT INTO child VALUES (2)");
  ASSERT_EQ(
      plain(path_).run("PRAGMA foreign_keys=OFF; DROP TABLE t; CREATE TABLE t(id INTEGER PRIMARY KEY, a)"),
      "");
  EXPECT_EQ(code_of([&] { commit_prepared(db_, id); }), "VOW-5260");
  ASSERT_EQ(plain(path_).run("INSERT INTO t VALUES (2,2)"), "");
  commit_prepared(db_, id);
}

// Such rows predate the constraint, or were written with checks disabled.
TEST_F(HoldOnSqlite, CommitsRowsWithExistingCheckViolation) {
  const std::string path = directory_.path() + "/checked.db";
  plain(path).run(
      "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b check (b > 0)); PRAGMA ignore_check_constraints = ON; "
      "INSERT INTO t VALUES (1, 1, -5)");
  Database db(path, {.on_open = [](sqlite3* conn) { run_script(conn, "PRAGMA case_sensitive_like = ON"); }});
  commit_prepared(db, prepare(db, "UPDATE t SET a = 2"));
  EXPECT_EQ(plain(path).text("SELECT a || ' ' || b FROM t"), "2 -5");
}

TEST_F(HoldOnSqlite, ForeignKeyViolationFailsPrepare) {
  make("CREATE TABLE child(p REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
  const std::string before = content(path_);
  XaBranch branch(db_, new_preparation(), soon());
  run(branch.connection(), "INSERT INTO child VALUES (77)");
  EXPECT_THAT(thrown_text([&] { (void)branch.prepare(); }), error_with("VOW-5216", "deferred foreign key"));
  EXPECT_EQ(content(path_), before);
  EXPECT_EQ(plain(path_).run("INSERT INTO other VALUES (1)"), "");
}

TEST_F(HoldOnSqlite, DisabledForeignKeysStayDisabled) {
  make("CREATE TABLE child(p REFERENCES t)");
  Database off(directory_.path() + "/off.db");
  plain(off.path()).run("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p)");
  commit_prepared(off, prepare(off, "INSERT INTO c VALUES (5)"));
  commit_prepared(off, prepare(off, "INSERT INTO c VALUES (6)"));
  EXPECT_EQ(plain(off.path()).text("SELECT sum(p) FROM c"), "11");
  EXPECT_THAT(thrown_text([&] { prepare(db_, "INSERT INTO child VALUES (5)"); }),
              error_with("VOW-5249", "a statement in"));
}

TEST_F(HoldOnSqlite, WorkRolledBackBySqliteIsNotPrepared) {
  XaBranch branch(db_, new_preparation(), soon());
  run(branch.connection(), "UPDATE t SET a=50");
  EXPECT_THAT(thrown_text([&] { run(branch.connection(), "INSERT OR ROLLBACK INTO t VALUES (1,1)"); }),
              error_with("VOW-5249", "a statement in"));
  EXPECT_NE(sqlite3_exec(branch.connection(), "UPDATE t SET a=60", nullptr, nullptr, nullptr), SQLITE_OK);
  EXPECT_THAT(thrown_text([&] { (void)branch.prepare(); }), error_with("VOW-5216", "SQLite rolled back"));
  EXPECT_EQ(plain(path_).text("SELECT sum(a) FROM t"), "3");
}

TEST_F(HoldOnSqlite, DroppedBranchLeavesNothing) {
  const std::string before = content(path_);
  {
    XaBranch dropped(db_, new_preparation(), soon());
    run(dropped.connection(), "DELETE FROM t");
  }
  XaBranch second(db_, new_preparation(), soon());
  run(second.connection(), "DELETE FROM t");
  second.rollback();
  EXPECT_EQ(content(path_), before);
}

TEST_F(HoldOnSqlite, PreparedBranchOutlivesObject) {
  const preparation id = new_preparation();
  {
    XaBranch branch(db_, id, soon());
    run(branch.connection(), "UPDATE t SET a=10");
    ASSERT_EQ(branch.prepare(), prepare_result::prepared);
  }
  EXPECT_EQ(list_prepared(db_).size(), 1u);
}

TEST_F(HoldOnSqlite, OpenStatementDoesNotBlockPrepare) {
  XaBranch branch(db_, new_preparation(), soon());
  Statement left(branch.connection(), "UPDATE t SET a=a+1 RETURNING id");
  ASSERT_TRUE(left.step());
  EXPECT_EQ(branch.prepare(), prepare_result::prepared);
  branch.commit();
  EXPECT_EQ(plain(path_).text("SELECT sum(a) FROM t"), "5");
}

}  // namespace
}  // namespace vow::sqlite
