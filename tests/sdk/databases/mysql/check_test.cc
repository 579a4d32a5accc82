// Tests the server configuration checks, the recovery lock and branch ages.

#include "participant-sdk/cpp/databases/mysql/check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/fixture.h"

#include "vow/mysql.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::vector<std::string> codes(const std::vector<finding>& found) {
  std::vector<std::string> all;
  for (const finding& item : found) all.push_back(item.code);
  return all;
}

const Settings valid = {{"innodb_flush_log_at_trx_commit", "1"}, {"log_bin", "OFF"},   {"sync_binlog", "0"},
                        {"default_storage_engine", "InnoDB"},    {"read_only", "OFF"}, {"wsrep_on", "OFF"}};
constexpr const char* recent = "10.11.19-MariaDB-0+deb12u1";

std::vector<std::string> codes_with(const std::string& name, const std::string& value) {
  Settings changed = valid;
  changed[name] = value;
  return codes(check_settings(changed, recent));
}

std::vector<finding> findings_for(const Database& database) {
  Session conn = database.connect();
  return check(conn);
}

class Check : public OnSharedServer {};

TEST_F(Check, FindsNothingOnValidServer) {
  EXPECT_THAT(codes(findings_for(database_)), IsEmpty());
  throw_if_unusable(findings_for(database_), {}, "shop");
}

TEST_F(Check, FindsNonTransactionalTables) {
  database_.sql("CREATE TABLE notes (k INT) ENGINE=MyISAM");
  Session conn = database_.connect();
  const auto found = diagnose(conn);
  ASSERT_THAT(codes(found), Contains("VOW-5144"));
  EXPECT_THAT(found[0].message, HasSubstr("notes (MyISAM)"));
  throw_if_unusable(found, {}, "shop");
}

TEST_F(Check, RejectsBranchesThatMysqlWouldNotDetach) {
  if (prepared_stays_attached()) GTEST_SKIP();
  const auto connect = [&] {
    MYSQL* const conn = connect_to(database_.connection_params())();
    run(conn, "SET xa_detach_on_prepare = OFF");
    return conn;
  };
  Server attached(adapt(connect), {});
  EXPECT_EQ(error_of([&] { (void)begin(attached, new_preparation()); }).code(), "VOW-5061");
}

TEST(ServerCheck, RejectsNonDurableServerUnlessIgnored) {
  vow::testing::MysqlServer server(
      {.innodb_flush_log_at_trx_commit = 2,
       .arguments = {"--log-bin=log", "--sync-binlog=0", "--default-storage-engine=MyISAM"}});
  const Database database(server);
  const auto found = findings_for(database);
  EXPECT_THAT(codes(found), ElementsAre("VOW-5132", "VOW-5146", "VOW-5144"));
  const error cause = error_of([&] { throw_if_unusable(found, {}, "shop"); });
  EXPECT_EQ(cause.code(), "VOW-5132");
  EXPECT_THAT(cause.what(), HasSubstr("the database shop"));
  throw_if_unusable(found, {.ignored_findings = {"VOW-5132"}}, "shop");
}

TEST(ServerCheck, FindsUnsafeSettingsAndVersions) {
  EXPECT_THAT(codes(check_settings(valid, recent)), IsEmpty());
  EXPECT_THAT(codes_with("wsrep_on", "ON"), ElementsAre("VOW-5131"));
  EXPECT_THAT(codes_with("innodb_flush_log_at_trx_commit", "0"), ElementsAre("VOW-5132"));
  EXPECT_THAT(codes_with("read_only", "ON"), ElementsAre("VOW-5133"));
  EXPECT_THAT(codes_with("super_read_only", "1"), ElementsAre("VOW-5133"));
  EXPECT_THAT(codes_with("log_bin", "ON"), ElementsAre("VOW-5146"));
  EXPECT_THAT(codes_with("default_storage_engine", "MyISAM"), ElementsAre("VOW-5144"));
  for (const char* old : {"10.4.34-MariaDB", "5.5.68-MariaDB", "5.7.6", "5.6.51-log"}) {
    EXPECT_THAT(codes(check_settings(valid, old)), ElementsAre("VOW-5130")) << old;
  }
  for (const char* supported : {"10.5.0-MariaDB-1", "11.4.2-MariaDB", "5.7.7", "8.0.36", "8.4.0"}) {
    EXPECT_THAT(codes(check_settings(valid, supported)), IsEmpty()) << supported;
  }
}

TEST(ServerCheck, FindsLossyReplication) {
  EXPECT_THAT(codes_with("replicas", "1"), ElementsAre("VOW-5146"));

  Settings lossless = valid;
  lossless.insert({{"replicas", "1"},
                   {"rpl_semi_sync_source_enabled", "ON"},
                   {"rpl_semi_sync_source_timeout", "4294967295"},
                   {"rpl_semi_sync_source_wait_point", "AFTER_SYNC"},
                   {"rpl_semi_sync_source_wait_no_replica", "ON"}});
  EXPECT_THAT(codes(check_settings(lossless, "8.4.0")), IsEmpty());

  for (const auto& [name, value] :
       Settings{{"timeout", "10000"}, {"wait_point", "AFTER_COMMIT"}, {"wait_no_replica", "OFF"}}) {
    Settings lossy = lossless;
    lossy["rpl_semi_sync_source_" + name] = value;
    EXPECT_THAT(check_settings(lossy, "8.4.0").at(0).remedy, HasSubstr(name));
  }
}

TEST_F(Check, RemediesFixTheDefaultsOfSemiSynchronousReplication) {
  if (!prepared_stays_attached()) GTEST_SKIP() << "MySQL needs a plugin";
  database_.sql("SET GLOBAL rpl_semi_sync_master_enabled = ON");
  const auto before = findings_for(database_);
  for (const finding& item : before) {
    if (item.level == severity::warning) database_.sql(item.remedy.substr(0, item.remedy.find(',')));
  }
  const auto after = findings_for(database_);
  database_.sql("SET GLOBAL rpl_semi_sync_master_enabled = OFF");

  EXPECT_EQ(before.size(), 3u);
  ASSERT_EQ(after.size(), 1u);
  EXPECT_EQ(after[0].level, severity::info);
}

class Recovery : public OnSharedServer {};

TEST_F(Recovery, LockIsExclusivePerDatabase) {
  const Database other(shared_server());
  const auto again = database_.open_adapter({.ignored_findings = {}});
  int ran = 0;
  EXPECT_TRUE(database_.adapter().try_run_exclusive([&] {
    ++ran;
    EXPECT_FALSE(again->try_run_exclusive([&] { ++ran; }));
    EXPECT_TRUE(other.adapter().try_run_exclusive([&] { ++ran; }));
  }));
  EXPECT_EQ(ran, 2);
  EXPECT_TRUE(again->try_run_exclusive([&] { ++ran; }));
  EXPECT_THROW((void)again->try_run_exclusive([] { throw std::runtime_error("mine"); }), std::runtime_error);
  EXPECT_TRUE(again->try_run_exclusive([&] { ++ran; }));
  EXPECT_EQ(ran, 4);
}

TEST(BranchAges, AgeCountsFromFirstObservation) {
  BranchAges seen;
  const preparation one = new_preparation();
  const preparation other = new_preparation();
  const BranchAges::Instant now{};
  EXPECT_EQ(seen.observe({one}, now).at(0).age, 0ms);
  const auto second = seen.observe({one, other}, now + 3s);
  EXPECT_EQ(second.at(0).id, one);
  EXPECT_EQ(second.at(0).age, 3s);
  EXPECT_EQ(second.at(1).age, 0ms);
  EXPECT_THAT(seen.observe({}, now + 4s), IsEmpty());
  EXPECT_EQ(seen.observe({one}, now + 5s).at(0).age, 0ms) << "it was forgotten";
}

}  // namespace
}  // namespace vow::mysql
