// Tests the statements and configurations that the adapter rejects.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/databases/sqlite/databases.h"
#include "tests/sdk/support/error_text.h"

#include "vow/client.h"

namespace vow::sqlite {
namespace {

using ::testing::HasSubstr;

class PermissionsOnSqlite : public OnSqlite {
 protected:
  PermissionsOnSqlite() {
    make(
        "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO t(a) VALUES (1);"
        "CREATE VIRTUAL TABLE words USING fts5(w);"
        "CREATE TABLE indexed(w); CREATE TRIGGER i AFTER INSERT ON indexed BEGIN INSERT INTO words VALUES "
        "(new.w); END");
  }
};

TEST_F(PermissionsOnSqlite, RejectsUnsupportedStatements) {
  Database db(path_);
  const std::string before = content(path_);
  const std::pair<const char*, const char*> rejected[] = {
      {"CREATE TABLE x(a)", "schema"},
      {"DROP TABLE t", "schema"},
      {"ALTER TABLE t ADD COLUMN b", "schema"},
      {"CREATE INDEX x ON t(a)", "schema"},
      {"REINDEX", "schema"},
      {"ANALYZE", "schema"},
      {"CREATE TEMP TABLE x(a)", "schema"},
      {"CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "schema"},
      {"ATTACH ':memory:' AS x", "attaches"},
      {"CREATE VIRTUAL TABLE x USING fts5(a)", "schema"},
      {"INSERT INTO words VALUES ('x')", "virtual"},
      {"INSERT INTO indexed VALUES ('x')", "virtual"},
      {"DELETE FROM words_content", "belongs to a virtual table"},
      {"UPDATE vow_branch SET state='prepared'", "belongs to Vow"},
      {"UPDATE sqlite_sequence SET seq=9", "belongs to SQLite"},
      {"COMMIT", "Vow controls the transaction"},
      {"ROLLBACK", "Vow controls the transaction"},
      {"BEGIN", "Vow controls the transaction"},
      {"ROLLBACK TO vow_work", "are reserved"},
      {"PRAGMA synchronous = OFF", "changes settings"},
      {"PRAGMA journal_mode = DELETE", "changes settings"},
      {"PRAGMA user_version = 5", "changes settings"},
      {"PRAGMA wal_checkpoint", "changes settings"},
  };
  XaBranch branch(db, new_preparation(), soon());
  for (const auto& item : rejected) {
    const auto& [sql, reason] = item;
    EXPECT_EQ(code_of([&] { run(branch.connection(), item.first); }), "VOW-5161") << sql;
    EXPECT_THAT(db.rejection_reason(), HasSubstr(reason)) << sql;
  }
  EXPECT_EQ(branch.prepare(), prepare_result::read_only);
  EXPECT_EQ(content(path_), before);
}

TEST_F(PermissionsOnSqlite, AllowsReadsAndReadOnlyPragmas) {
  Database db(path_);
  XaBranch branch(db, new_preparation(), soon());
  for (const char* sql :
       {"SELECT * FROM words WHERE words MATCH 'x'", "PRAGMA table_info(t)", "PRAGMA user_version",
        "SELECT count(*) FROM vow_branch",
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION SELECT n+1 FROM c WHERE n<5) SELECT * FROM c",
        "INSERT INTO t(a) VALUES (5) RETURNING id"}) {
    EXPECT_EQ(code_of([&] { run(branch.connection(), sql); }), "") << sql;
  }
}

TEST_F(PermissionsOnSqlite, LeakedStatementCannotWrite) {
  Database db(path_);
  rollback_prepared(db, new_preparation());  // creates vow_branch, so that no later recompilation occurs
  XaBranch branch(db, new_preparation(), soon());
  sqlite3* const kept_connection = branch.connection();
  Statement kept(kept_connection, "UPDATE t SET a = 50");
  branch.rollback();
  EXPECT_THROW(kept.run(), EngineError);
  EXPECT_NE(sqlite3_exec(kept_connection, "DELETE FROM t", nullptr, nullptr, nullptr), SQLITE_OK);
  EXPECT_EQ(plain(path_).text("SELECT a FROM t"), "1");
}

TEST_F(PermissionsOnSqlite, RejectsNonDurableDatabase) {
  const auto weak = [](sqlite3* db) { run_script(db, "PRAGMA synchronous = NORMAL"); };
  EXPECT_EQ(code_of([&] { const Database db(path_, {.on_open = weak}); }), "VOW-5132");
  const Database allowed(path_, {.on_open = weak, .allow_non_durable = true});
}

TEST_F(PermissionsOnSqlite, RejectsSecondConnection) {
  const Database first(path_);
  EXPECT_EQ(code_of([&] { const Database second(path_); }), "VOW-5160");
}

TEST_F(PermissionsOnSqlite, RestoresApplicationConnection) {
  plain program(path_);
  const options opts{.connection = {program.connection(), [](sqlite3*) {}}};
  {
    Database db(path_, opts);
    EXPECT_NE(program.run("UPDATE t SET a = 2"), "") << "outside a branch";
    const preparation id = new_preparation();
    XaBranch branch(db, id, soon());
    EXPECT_EQ(program.run("UPDATE t SET a = 3"), "");
    ASSERT_EQ(branch.prepare(), prepare_result::prepared);
    branch.commit();
  }
  EXPECT_EQ(program.run("UPDATE t SET a = a + 10"), "");
  EXPECT_EQ(plain(path_).text("SELECT a FROM t"), "13");
}

TEST_F(PermissionsOnSqlite, RejectsSecondResourceOnConnection) {
  plain program(path_);
  const std::shared_ptr<sqlite3> connection(program.connection(), [](sqlite3*) {});
  client_options nowhere;
  nowhere.endpoints = {"127.0.0.1:1"};
  client client(nowhere);
  resource first(client, "first", connection);
  EXPECT_EQ(code_of([&] { resource(client, "second", connection); }), "VOW-5160");
  EXPECT_NE(program.run("UPDATE t SET a = 2"), "") << "the second resource removed the authorizer";
}

TEST_F(PermissionsOnSqlite, DetectsApplicationHook) {
  plain program(path_);
  const auto set_hook = [&] { sqlite3_commit_hook(program.connection(), [](void*) { return 0; }, &program); };
  const options opts{.connection = {program.connection(), [](sqlite3*) {}}};
  set_hook();
  EXPECT_THAT(thrown_text([&] { const Database db(path_, opts); }), error_with("VOW-5155", "commit hook"));
  Database db(path_, opts);
  for (const bool is_one_phase : {false, true}) {
    XaBranch branch(db, new_preparation(), soon());
    EXPECT_EQ(program.run("UPDATE t SET a = 3"), "");
    set_hook();
    EXPECT_THAT(thrown_text([&] {
                  is_one_phase ? branch.commit_one_phase(new_preparation()) : (void)branch.prepare();
                }),
                error_with("VOW-5155", "commit hook"));
    EXPECT_EQ(plain(path_).text("SELECT a FROM t"), "1");
  }
}

TEST_F(PermissionsOnSqlite, ReportsUnusableFile) {
  EXPECT_EQ(code_of([] { const Database none("/nonexistent/x.db"); }), "VOW-5151");
  EXPECT_EQ(code_of([] { const Database volatile_one(":memory:"); }), "VOW-5152");
  const std::string wide = directory_.path() + "/wide.db";
  plain(wide).run("PRAGMA encoding = 'UTF-16'; CREATE TABLE t(a)");
  EXPECT_EQ(code_of([&] { const Database db(wide); }), "VOW-5154");
  const auto temporary = [](sqlite3* db) { run_script(db, "CREATE TEMP TABLE x(a)"); };
  EXPECT_THAT(thrown_text([&] { const Database db(path_, {.on_open = temporary}); }),
              error_with("VOW-5155", "temporary tables"));
}

TEST_F(PermissionsOnSqlite, RejectsUseAfterFork) {
  Database db(path_);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(code_of([&] { (void)list_prepared(db); }) == "VOW-5003" ? 0 : 1);
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST_F(PermissionsOnSqlite, RejectsKeysThatHookMisreads) {
  make(
      "CREATE TABLE r(x REAL, id INTEGER PRIMARY KEY) WITHOUT ROWID;"
      "CREATE TABLE g(v AS (k||'x'), k TEXT PRIMARY KEY) WITHOUT ROWID; CREATE TABLE h(rowid, oid, _rowid_)");
  Database db(path_);
  XaBranch branch(db, new_preparation(), soon());
  for (const char* sql : {"INSERT INTO r VALUES (1.5, 9007199254740993)", "INSERT INTO g VALUES ('k')",
                          "INSERT INTO h VALUES (1,2,3)"}) {
    EXPECT_EQ(code_of([&] { run(branch.connection(), sql); }), "VOW-5161") << sql;
  }
}

}  // namespace
}  // namespace vow::sqlite
