// `vow outbox` against real databases.
#include <fmt/format.h>

#include "cli/format/time.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class OutboxCommand : public DatabaseServersTest {
 protected:
  // `error_sql` is a literal or null. The message is two minutes old.
  static std::string insertion(const std::string& id, const std::string& error_sql = "null") {
    return fmt::format(
        "insert into vow_outbox (id, topic, message_key, payload, created_at, error) "
        "values ('{}', 'order-placed', 'order-7', 'abc', {}, {})",
        id, now_ms() - 120'000, error_sql);
  }
  static std::vector<std::string> listed_ids(const std::string& url, const std::string& limit = "100") {
    const Json printed =
        Json::parse(run_vow({"outbox", "list", "--db", url, "--output=json", "--limit", limit}).out);
    std::vector<std::string> ids;
    for (const Json& entry : printed.list("databases").at(0).list("messages"))
      ids.push_back(entry.text("id"));
    return ids;
  }
  static CliResult drop(const std::string& url, const std::string& id) {
    return run_vow({"outbox", "drop", id, "--db", url, "--reason", "malformed"});
  }

  static void expect_lists_and_drops(const std::string& url,
                                     const std::function<void(const std::string&)>& run_sql) {
    SCOPED_TRACE(url);
    run_sql(insertion("first"));
    run_sql(insertion("bad", "'billing responded with 422'"));
    run_sql(insertion("last"));

    EXPECT_THAT(listed_ids(url), ElementsAre("bad", "first", "last"));
    EXPECT_THAT(listed_ids(url, "1"), ElementsAre("bad"));
    EXPECT_THAT(run_vow({"outbox", "list", "--db", url, "--limit", "2"}).out,
                AllOf(HasSubstr("3 undelivered messages, 1 blocked. The oldest has waited for 2m"),
                      HasSubstr("order-7"), HasSubstr("billing responded with 422"), HasSubstr("truncated")));

    EXPECT_THAT(run_vow({"outbox", "drop", "bad", "--db", url}).err, HasSubstr("without a reason"));
    EXPECT_THAT(drop(url, "x' or ''='").err, AllOf(HasSubstr("VOW-4045"), HasSubstr("not in the outbox")));
    const CliResult dropped = drop(url, "bad");
    EXPECT_EQ(dropped.exit, Exit::ok) << dropped.err;
    EXPECT_THAT(dropped.out, AllOf(HasSubstr("3 bytes"), HasSubstr("order-placed"), HasSubstr("order-7")));
    EXPECT_THAT(listed_ids(url), ElementsAre("first", "last"));
  }
};

TEST_F(OutboxCommand, ListsBlockedMessagesFirstAndDropsOne) {
  EXPECT_THAT(run_vow({"outbox", "list", "--db", postgres_url()}).out, HasSubstr("has no table vow_outbox"));
  query_postgres(std::string(sql::outbox_schema.postgres));
  expect_lists_and_drops(postgres_url(), [&](const std::string& statement) { query_postgres(statement); });

  query_mysql(std::string(sql::outbox_schema.mysql));
  expect_lists_and_drops(mysql_url(), [&](const std::string& statement) { query_mysql(statement); });

  TestSqlite stock;
  stock.run(std::string(sql::outbox_schema.sqlite));
  expect_lists_and_drops(stock.url(), [&](const std::string& statement) { stock.run(statement); });
}

TEST_F(OutboxCommand, KeepsAMessageThatOnlyWaitsForItsTransaction) {
  TestSqlite stock;
  stock.run(std::string(sql::outbox_schema.sqlite));
  stock.run(insertion("valid", "'waiting for the branches of transaction x'"));

  EXPECT_THAT(drop(stock.url(), "valid").err, AllOf(HasSubstr("VOW-4045"), HasSubstr("only waits")));
  EXPECT_THAT(listed_ids(stock.url()), ElementsAre("valid"));
}

TEST_F(OutboxCommand, DropDoesNotWaitForAPreparedRowOnInnodb) {
  query_mysql(std::string(sql::outbox_schema.mysql));
  const std::string branch_name = mysql::xa_name(TestCluster::foreign_preparation(5, 0));
  query_mysql(insertion("bad"));
  {
    mysql::Session writer = mysql_session();
    writer.run("XA START " + branch_name);
    writer.run(insertion("prepared"));
    writer.run("XA END " + branch_name);
    writer.run("XA PREPARE " + branch_name);

    EXPECT_EQ(drop(mysql_url(), "bad").exit, Exit::ok);
    EXPECT_THAT(drop(mysql_url(), "prepared").err,
                AllOf(HasSubstr("VOW-4045"), HasSubstr("not in the outbox")));
    writer.run("XA COMMIT " + branch_name);
  }
  EXPECT_THAT(listed_ids(mysql_url()), ElementsAre("prepared"));
}

TEST_F(OutboxCommand, DropDoesNotWriteBesideAnSqliteService) {
  TestSqlite stock;
  stock.run("PRAGMA journal_mode = WAL; " + std::string(sql::outbox_schema.sqlite));
  stock.run(insertion("bad"));

  sqlite3* service = nullptr;
  ASSERT_EQ(sqlite3_open(stock.url().substr(sizeof "sqlite").c_str(), &service), SQLITE_OK);
  sqlite::run_script(service, "SELECT * FROM vow_outbox");
  EXPECT_THAT(drop(stock.url(), "bad").err, HasSubstr("stop the service"));
  EXPECT_THAT(listed_ids(stock.url()), ElementsAre("bad"));

  sqlite3_close(service);
  EXPECT_EQ(drop(stock.url(), "bad").exit, Exit::ok);
}

}  // namespace
}  // namespace vow::cli
