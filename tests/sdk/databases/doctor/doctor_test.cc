// Tests the formatting of findings and the check of the vow_branch table.
#include "vow/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/databases/doctor/schema_check.h"

namespace vow {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(Doctor, SortsBySeverity) {
  EXPECT_EQ(to_text({{severity::tells, "VOW-1", "no table", "create it"},
                     {severity::blocks, "VOW-2", "fsync is off", "turn it on"},
                     {severity::warns, "VOW-3", "pool is small", "enlarge it"}}),
            "error VOW-2: fsync is off\n    turn it on\n"
            "warning VOW-3: pool is small\n    enlarge it\n"
            "info VOW-1: no table\n    create it\n");
}

TEST(Doctor, ReportsNoProblems) { EXPECT_EQ(to_text({}), "no problems found\n"); }

sdk::table_facts sound() {
  return {
      .exists = true,
      .columns = {"xid", "branch", "nonce", "kind", "action", "state", "payload", "created_at", "deadline"},
      .statement = "create table vow_branch (...)"};
}
auto is(severity how, const std::string& what, const std::string& remedy) {
  return ElementsAre(AllOf(Field(&finding::how, how), Field(&finding::code, "VOW-5122"),
                           Field(&finding::what, HasSubstr(what)),
                           Field(&finding::remedy, HasSubstr(remedy))));
}

TEST(TableCheck, AcceptsValidTable) {
  EXPECT_THAT(sdk::check_table(sound(), "VOW-5122"), IsEmpty());
}

TEST(TableCheck, MissingTableIsInformational) {
  auto seen = sound();
  seen.exists = false;
  seen.columns = {};
  EXPECT_THAT(sdk::check_table(seen, "VOW-5122"), is(severity::tells, "no table", "create table vow_branch"));
  seen.statement = {};
  EXPECT_THAT(sdk::check_table(seen, "VOW-5122"), is(severity::tells, "no table", "vow doctor --fix"));
}

TEST(TableCheck, WarnsIfTableCannotBeCreated) {
  auto seen = sound();
  seen.exists = seen.may_be_made = false;
  EXPECT_THAT(sdk::check_table(seen, "VOW-5122"), is(severity::warns, "cannot create it", "create table"));
}

TEST(TableCheck, RejectsTableWithMissingColumns) {
  auto seen = sound();
  seen.columns = {"id", "branch"};
  EXPECT_THAT(sdk::check_table(seen, "VOW-5122"), is(severity::blocks, "no xid, nonce, kind", "rename it"));
}

TEST(TableCheck, RejectsInaccessibleTable) {
  auto seen = sound();
  seen.may_be_used = false;
  EXPECT_THAT(sdk::check_table(seen, "VOW-5122"), is(severity::blocks, "cannot read and write", "grant"));
}

}  // namespace
}  // namespace vow
