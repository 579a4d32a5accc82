#include "participant-sdk/cpp/databases/sqlite/adapter/check.h"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/sqlite/databases.h"

#include "vow/sqlite.h"

namespace vow::sqlite {
namespace {

class CheckOfSqlite : public OnSqlite {
 protected:
  static std::vector<std::string> messages(const std::vector<finding>& findings) {
    std::vector<std::string> all;
    for (const finding& item : findings) {
      EXPECT_NE(item.remedy, "");
      all.push_back(item.code + " " + item.message);
    }
    return all;
  }
};

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(CheckOfSqlite, ReportsUnsupportedTablesAndSettings) {
  make(
      "CREATE TABLE t(a); CREATE VIRTUAL TABLE words USING fts5(w); CREATE TABLE k(k PRIMARY KEY) WITHOUT "
      "ROWID");
  plain db(path_);
  db.run("PRAGMA synchronous = OFF; CREATE TEMP TABLE x(a)");
  const auto all = messages(check(db.connection()));
  EXPECT_THAT(all, Contains(HasSubstr("VOW-5132")));
  EXPECT_THAT(all, Contains(HasSubstr("VOW-5155")));
  EXPECT_THAT(all, Contains(HasSubstr("journal is in mode delete")));
  EXPECT_THAT(all, Contains(HasSubstr("may not write to words: it is virtual")));
  EXPECT_THAT(all, Contains(HasSubstr("k is WITHOUT ROWID")));
  EXPECT_THAT(all, Not(Contains(HasSubstr("VOW-5130"))));
}

TEST_F(CheckOfSqlite, WarnsOfVersionsWithWalBug) {
  Database db(path_);
  const bool is_old = sqlite3_libversion_number() < 3'051'003;
  const auto all = messages(check(db));
  EXPECT_EQ(std::any_of(all.begin(), all.end(), [](auto& item) { return item.starts_with("VOW-5160"); }),
            is_old);
}

TEST_F(CheckOfSqlite, FindsMissingGuardTriggers) {
  make("CREATE TABLE t(a)");
  Database db(path_);
  prepare(db, "INSERT INTO t VALUES (1)");
  EXPECT_THAT(messages(check(db)), Not(Contains(HasSubstr("VOW-5162"))));
  plain(path_).run("DROP TRIGGER vow_guard_1_INSERT");
  EXPECT_THAT(messages(check(db)), Contains(HasSubstr("t has 2 of its 3 guard triggers")));
}

}  // namespace
}  // namespace vow::sqlite
