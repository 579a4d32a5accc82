// Tests the server configuration checks, the recovery lock and branch ages.

#include "participant-sdk/databases/mysql/check.h"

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
  for (const finding& each : found) all.push_back(each.code);
  return all;
}

const settings sound = {{"innodb_flush_log_at_trx_commit", "1"}, {"log_bin", "OFF"},   {"sync_binlog", "0"},
                        {"default_storage_engine", "InnoDB"},    {"read_only", "OFF"}, {"wsrep_on", "OFF"}};
constexpr const char* recent = "10.11.19-MariaDB-0+deb12u1";

std::vector<std::string> judged(const std::string& name, const std::string& value) {
  settings changed = sound;
  changed[name] = value;
  return codes(judge(changed, recent));
}

std::vector<finding> found_in(const Database& database) {
  session on = database.connect();
  return check(on);
}

class Check : public OnSharedServer {};

TEST_F(Check, FindsNothingOnValidServer) {
  EXPECT_THAT(codes(found_in(database_)), IsEmpty());
  refuse_unusable(found_in(database_), {}, "shop");
}

TEST_F(Check, FindsNonTransactionalTables) {
  database_.sql("CREATE TABLE notes (k INT) ENGINE=MyISAM");
  const auto found = found_in(database_);
  ASSERT_THAT(codes(found), ElementsAre("VOW-5136"));
  EXPECT_THAT(found[0].what, HasSubstr("notes (MyISAM)"));
  refuse_unusable(found, {}, "shop");
}

TEST_F(Check, FindsMissingProcessPrivilege) {
  database_.sql("CREATE USER IF NOT EXISTS clerk");
  database_.sql("GRANT ALL ON *.* TO clerk");
  database_.sql("REVOKE PROCESS ON *.* FROM clerk");
  parameters where = database_.where();
  where.user = "clerk";
  session clerk(connections(connect_to(where))());
  EXPECT_THAT(codes(check(clerk)), ElementsAre("VOW-5139"));
  const auto pool = std::make_unique<server>(connections(connect_to(where)), options{.accept = {}});
  const auto begun = begin(pool, new_preparation());
  EXPECT_EQ(run(db(*begun), "SELECT * FROM accounts").size(), 3u);
  EXPECT_EQ(begun->prepare(), ballot::prepared);
  begun->rollback();
}

TEST(ServerCheck, RejectsNonDurableServerUnlessIgnored) {
  vow::testing::MysqlServer server(
      {.innodb_flush_log_at_trx_commit = 2,
       .arguments = {"--log-bin=log", "--sync-binlog=0", "--default-storage-engine=MyISAM"}});
  const Database database(server);
  const auto found = found_in(database);
  EXPECT_THAT(codes(found), ElementsAre("VOW-5132", "VOW-5134", "VOW-5135"));
  const error why = error_of([&] { refuse_unusable(found, {}, "shop"); });
  EXPECT_EQ(why.code(), "VOW-5132");
  EXPECT_THAT(why.what(), HasSubstr("the database shop"));
  refuse_unusable(found, {.accept = {"VOW-5132"}}, "shop");
}

TEST(ServerCheck, FindsUnsafeSettingsAndVersions) {
  EXPECT_THAT(codes(judge(sound, recent)), IsEmpty());
  EXPECT_THAT(judged("wsrep_on", "ON"), ElementsAre("VOW-5131"));
  EXPECT_THAT(judged("innodb_flush_log_at_trx_commit", "0"), ElementsAre("VOW-5132"));
  EXPECT_THAT(judged("read_only", "ON"), ElementsAre("VOW-5133"));
  EXPECT_THAT(judged("super_read_only", "1"), ElementsAre("VOW-5133"));
  EXPECT_THAT(judged("log_bin", "ON"), ElementsAre("VOW-5134"));
  EXPECT_THAT(judged("default_storage_engine", "MyISAM"), ElementsAre("VOW-5135"));
  for (const char* old : {"10.4.34-MariaDB", "5.5.68-MariaDB", "5.7.6", "5.6.51-log"}) {
    EXPECT_THAT(codes(judge(sound, old)), ElementsAre("VOW-5130")) << old;
  }
  for (const char* kept : {"10.5.0-MariaDB-1", "11.4.2-MariaDB", "5.7.7", "8.0.36", "8.4.0"}) {
    EXPECT_THAT(codes(judge(sound, kept)), IsEmpty()) << kept;
  }
}

class Recovery : public OnSharedServer {};

TEST_F(Recovery, LockIsExclusivePerDatabase) {
  const Database other(shared_server());
  const auto again = database_.serve({.accept = {}});
  int ran = 0;
  EXPECT_TRUE(database_.served().alone([&] {
    ++ran;
    EXPECT_FALSE(again->alone([&] { ++ran; }));
    EXPECT_TRUE(other.served().alone([&] { ++ran; }));
  }));
  EXPECT_EQ(ran, 2);
  EXPECT_TRUE(again->alone([&] { ++ran; }));
  EXPECT_THROW((void)again->alone([] { throw std::runtime_error("mine"); }), std::runtime_error);
  EXPECT_TRUE(again->alone([&] { ++ran; }));
  EXPECT_EQ(ran, 4);
}

TEST(BranchAges, AgeCountsFromFirstObservation) {
  sightings seen;
  const preparation one = new_preparation();
  const preparation other = new_preparation();
  const sightings::instant now{};
  EXPECT_EQ(seen.see({one}, now).at(0).age, 0ms);
  const auto second = seen.see({one, other}, now + 3s);
  EXPECT_EQ(second.at(0).which, one);
  EXPECT_EQ(second.at(0).age, 3s);
  EXPECT_EQ(second.at(1).age, 0ms);
  EXPECT_THAT(seen.see({}, now + 4s), IsEmpty());
  EXPECT_EQ(seen.see({one}, now + 5s).at(0).age, 0ms) << "it was forgotten";
}

}  // namespace
}  // namespace vow::mysql
