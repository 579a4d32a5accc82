// Tests a database that cannot grow, as on a full disk.
#include <gtest/gtest.h>

#include "tests/sdk/databases/sqlite/databases.h"

namespace vow::sqlite {
namespace {

class FullSqlite : public OnSqlite {
 protected:
  FullSqlite() {
    make("CREATE TABLE t(a PRIMARY KEY, b); CREATE INDEX t_b ON t(b); INSERT INTO t VALUES (1, 'before')");
    Database db(path_);
    RecordStore(db, std::chrono::hours(1)).create_table();
  }
  // Limits growth to `pages` more pages.
  static void limit_growth(sqlite3* db, int pages) {
    run_script(db,
               "PRAGMA max_page_count = " + std::to_string(query_integer(db, "PRAGMA page_count") + pages));
  }
  static constexpr const char* work = "INSERT INTO t VALUES (2, zeroblob(200000))";

  std::string rows() { return plain(path_).text("SELECT group_concat(a) FROM t"); }
};

TEST_F(FullSqlite, FailedPrepareLeavesNothing) {
  for (const int pages : {0, 10, 30}) {
    Database full(path_, {.on_open = [pages](sqlite3* db) { limit_growth(db, pages); }});
    const auto try_prepare = [&] {
      XaBranch branch(full, new_preparation(), soon());
      run(branch.connection(), work);
      (void)branch.prepare();
    };
    EXPECT_THROW(try_prepare(), vow::error) << pages;
    EXPECT_TRUE(list_prepared(full).empty());
    EXPECT_EQ(rows(), "1");
  }
  EXPECT_EQ(plain(path_).run("INSERT INTO t VALUES (3, 0)"), "") << "the database must not be held";
}

TEST_F(FullSqlite, CommitSucceedsOnceSpaceIsFreed) {
  preparation id;
  {
    Database db(path_);
    id = prepare(db, work);
  }
  {
    Database full(path_, {.on_open = [](sqlite3* db) { limit_growth(db, 3); }});
    EXPECT_THROW(commit_prepared(full, id), vow::error);
    EXPECT_EQ(rows(), "1");
    EXPECT_EQ(list_prepared(full).size(), 1u);
  }
  Database db(path_);
  commit_prepared(db, id);
  EXPECT_EQ(rows(), "1,2");
}

}  // namespace
}  // namespace vow::sqlite
