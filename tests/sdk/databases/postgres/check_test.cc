// Tests the findings of `vow doctor` for PostgreSQL.

#include "participant-sdk/cpp/databases/postgres/check.h"

#include "participant-sdk/cpp/databases/sql/schema.h"
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::postgres {
namespace {

using ::testing::HasSubstr;
class CheckOnPostgres : public OnPostgres {
 protected:
  ~CheckOnPostgres() override { server_.restart(default_settings()); }
  static testing::PostgresSettings valid() { return {.max_prepared = 100}; }
  [[nodiscard]] std::string found(const options& opts = {}) const {
    std::string text;
    for (const finding& item : check(connecting(), opts)) {
      text += (text.empty() ? "" : " ") + item.code;
      text += item.level == severity::error ? "!" : item.level == severity::warning ? "?" : "";
      EXPECT_FALSE(item.remedy.empty());
    }
    return text;
  }
};

TEST_F(CheckOnPostgres, FindsNothingOnValidServer) {
  server_.restart(valid());
  EXPECT_EQ(found(), "");
  EXPECT_NO_THROW(throw_if_unusable(check(connecting())));
}

TEST_F(CheckOnPostgres, RejectsDisabledPreparedTransactions) {
  auto settings = valid();
  settings.max_prepared = 0;
  server_.restart(settings);
  EXPECT_EQ(found(), "VOW-5114!");
  const error cause = error_of([&] { throw_if_unusable(check(connecting())); });
  EXPECT_EQ(cause.code(), "VOW-5110");
  EXPECT_THAT(cause.remedy(), HasSubstr("max_prepared_transactions = 100"));
  EXPECT_FALSE(cause.retryable());
}

TEST_F(CheckOnPostgres, WarnsOfLowPreparedLimit) {
  auto settings = valid();
  settings.max_prepared = 99;
  server_.restart(settings);
  EXPECT_EQ(found(), "VOW-5114?");
}

TEST_F(CheckOnPostgres, RejectsNonDurableServerUnlessAllowed) {
  auto settings = valid();
  settings.fsync = settings.full_page_writes = false;
  server_.restart(settings);
  EXPECT_EQ(found(), "VOW-5132! VOW-5143!");
  EXPECT_EQ(found({.allow_non_durable = true}), "VOW-5132? VOW-5143?");
}

TEST_F(CheckOnPostgres, ReportsOtherSettings) {
  auto settings = valid();
  settings.extra_settings = {{"synchronous_commit", "off"}, {"default_transaction_read_only", "on"}};
  server_.restart(settings);
  EXPECT_EQ(found(), "VOW-5118 VOW-5133!");
}

TEST_F(CheckOnPostgres, RejectsRoleThatCannotListPrepared) {
  server_.restart(valid());
  query("drop role if exists blind; create role blind login");
  query("revoke select on pg_catalog.pg_prepared_xacts from public");
  const auto blind = connecting_to(dsn_ + " options='-c role=blind'")();
  const auto all = check(*blind);
  query("grant select on pg_catalog.pg_prepared_xacts to public");
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].code, "VOW-5138");
  EXPECT_EQ(all[0].level, severity::error);
}

class ExamineOnPostgres : public OnPostgres {
 protected:
  [[nodiscard]] static std::vector<std::string> found_by(const std::string& dsn) {
    std::vector<std::string> all;
    for (const finding& item : diagnose(connecting_to(dsn), {.allow_non_durable = true})) {
      if (item.code == "VOW-5112" || item.code == "VOW-5122")
        all.push_back(item.code + (item.level == severity::error     ? "!"
                                   : item.level == severity::warning ? "?"
                                                                     : ""));
    }
    return all;
  }
  [[nodiscard]] std::string dsn_for(const std::string& role) const {
    return dsn_ + " options='-c role=" + role + "'";
  }
};

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST_F(ExamineOnPostgres, ReportsMissingTable) {
  EXPECT_THAT(found_by(dsn_), ElementsAre("VOW-5122"));
  adapter().records()->create_table();
  EXPECT_THAT(found_by(dsn_), IsEmpty());
}

TEST_F(ExamineOnPostgres, RejectsAutomaticRollbackOfPreparedTransactions) {
  const auto errors_with = [&](const std::string& seconds) {
    const std::string dsn =
        dsn_ + " options='-c adaptive_autovacuum.open_transaction_threshold=" + seconds + "'";
    std::vector<std::string> messages;
    for (const finding& item : diagnose(connecting_to(dsn), {.allow_non_durable = true})) {
      if (item.level == severity::error) messages.push_back(item.message);
    }
    return messages;
  };
  EXPECT_THAT(errors_with("0"), IsEmpty());
  EXPECT_THAT(errors_with("3600"), ElementsAre(HasSubstr("open_transaction_threshold is 3600")));
}

TEST_F(ExamineOnPostgres, ChecksTablePrivileges) {
  query("drop role if exists clerk; create role clerk login");
  EXPECT_THAT(found_by(dsn_for("clerk")), ElementsAre("VOW-5122?")) << "no CREATE privilege";
  adapter().records()->create_table();
  query("grant select, insert, update on vow_branch to clerk");
  EXPECT_THAT(found_by(dsn_for("clerk")), ElementsAre("VOW-5122!")) << "no DELETE privilege";
  query("grant select, insert, update, delete on vow_branch to clerk");
  EXPECT_THAT(found_by(dsn_for("clerk")), IsEmpty());
}

TEST_F(ExamineOnPostgres, TableCreationMayLoseARace) {
  pqxx::connection other(dsn_);
  pqxx::work migration(other);
  migration.exec(std::string(sql::branch_schema.postgres));
  auto created = std::async(std::launch::async, [&] { adapter().records()->create_table(); });
  EXPECT_TRUE(eventually([&] { return waits("transactionid"); }));
  migration.commit();
  EXPECT_NO_THROW(created.get());
  EXPECT_TRUE(adapter().records()->table_exists());
}

TEST_F(ExamineOnPostgres, AcceptsItsTableWhoseXidsSortBytewise) {
  adapter().records()->create_table();
  EXPECT_EQ(query("select collation_name from information_schema.columns "
                  "where table_name = 'vow_branch' and column_name = 'xid'"),
            "C");
  EXPECT_THAT(found_by(dsn_), IsEmpty());
}

TEST_F(ExamineOnPostgres, RejectsForeignTable) {
  query("create table vow_branch (id int)");
  EXPECT_THAT(found_by(dsn_), ElementsAre("VOW-5122!"));
}

TEST_F(ExamineOnPostgres, FindsBranchesOfOtherRoles) {
  query("drop role if exists other; create role other login");
  adapter().records()->create_table();
  query("grant select, insert, update, delete on vow_branch to other");
  const auto branch = prepare(preparation_of("a"), 1, 2);
  EXPECT_THAT(found_by(dsn_for("other")), ElementsAre("VOW-5112?"));
  EXPECT_THAT(found_by(dsn_), IsEmpty());
  branch->rollback();
  EXPECT_THAT(found_by(dsn_for("other")), IsEmpty());
}

}  // namespace
}  // namespace vow::postgres
