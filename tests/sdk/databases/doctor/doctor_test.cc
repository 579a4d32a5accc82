// Tests the formatting of findings and the check of the vow_branch table.
#include "vow/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/cpp/databases/doctor/schema_check.h"

namespace vow {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(Doctor, SortsBySeverity) {
  EXPECT_EQ(to_string({{severity::info, "VOW-1", "no table", "create it"},
                       {severity::error, "VOW-2", "fsync is off", "turn it on"},
                       {severity::warning, "VOW-3", "pool is small", "enlarge it"}}),
            "error VOW-2: fsync is off\n    turn it on\n"
            "warning VOW-3: pool is small\n    enlarge it\n"
            "info VOW-1: no table\n    create it\n");
}

TEST(Doctor, ReportsNoProblems) { EXPECT_EQ(to_string(std::vector<finding>()), "no problems found\n"); }

sdk::TableInfo valid_table() {
  return {
      .exists = true,
      .columns = {"xid", "branch", "nonce", "kind", "action", "state", "payload", "created_at", "deadline"},
      .statement = "create table vow_branch (...)"};
}
auto has_finding(severity level, const std::string& message, const std::string& remedy) {
  return ElementsAre(AllOf(Field(&finding::level, level), Field(&finding::code, "VOW-5122"),
                           Field(&finding::message, HasSubstr(message)),
                           Field(&finding::remedy, HasSubstr(remedy))));
}

TEST(TableCheck, AcceptsValidTable) { EXPECT_THAT(sdk::check_table(valid_table()), IsEmpty()); }

TEST(TableCheck, MissingTableIsInformational) {
  auto table = valid_table();
  table.exists = false;
  table.columns = {};
  EXPECT_THAT(sdk::check_table(table), has_finding(severity::info, "no table", "create table vow_branch"));
  table.statement = {};
  EXPECT_THAT(sdk::check_table(table), has_finding(severity::info, "no table", "vow doctor --fix"));
}

TEST(TableCheck, WarnsIfTableCannotBeCreated) {
  auto table = valid_table();
  table.exists = table.can_create = false;
  EXPECT_THAT(sdk::check_table(table), has_finding(severity::warning, "cannot create it", "create table"));
}

TEST(TableCheck, RejectsTableWithMissingColumns) {
  auto table = valid_table();
  table.columns = {"id", "branch"};
  EXPECT_THAT(sdk::check_table(table), has_finding(severity::error, "no xid, nonce, kind", "rename it"));
}

TEST(TableCheck, RejectsInaccessibleTable) {
  auto table = valid_table();
  table.can_access = false;
  EXPECT_THAT(sdk::check_table(table), has_finding(severity::error, "cannot read and write", "grant"));
}

}  // namespace
}  // namespace vow
