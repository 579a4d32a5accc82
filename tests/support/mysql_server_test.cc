// Tests of the MysqlServer fixture.
#include "tests/support/mysql_server.h"

#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::testing {
namespace {

struct Closer {
  void operator()(MYSQL* handle) const { ::mysql_close(handle); }
};
using Connection = std::unique_ptr<MYSQL, Closer>;

std::string query_value(MYSQL* connection, const std::string& query) {
  if (::mysql_query(connection, query.c_str()) != 0) return ::mysql_error(connection);
  const std::unique_ptr<MYSQL_RES, void (*)(MYSQL_RES*)> result(::mysql_store_result(connection),
                                                                ::mysql_free_result);
  if (result == nullptr) return {};
  const MYSQL_ROW row = ::mysql_fetch_row(result.get());
  return row == nullptr || row[0] == nullptr ? "" : row[0];
}

TEST(MysqlServer, KeepsDataAcrossKillAndRestart) {
  MysqlServer server;
  const std::string database = server.new_database();
  const Connection first(server.connect(database));
  ASSERT_EQ(query_value(first.get(), "CREATE TABLE t (k INT PRIMARY KEY) ENGINE=InnoDB"), "");
  ASSERT_EQ(query_value(first.get(), "INSERT INTO t VALUES (1)"), "");
  server.kill();
  EXPECT_FALSE(server.is_running());
  EXPECT_EQ(server.connect(), nullptr);
  server.start();
  const Connection second(server.connect(database));
  EXPECT_EQ(query_value(second.get(), "SELECT COUNT(*) FROM t"), "1");
  server.stop();
  server.start();
  const Connection third(server.connect(database));
  EXPECT_EQ(query_value(third.get(), "SELECT COUNT(*) FROM t"), "1");
}

TEST(MysqlServer, AppliesOptionsAndListensOnLoopback) {
  const MysqlServer server({.innodb_flush_log_at_trx_commit = 2, .arguments = {"--max-connections=17"}});
  const Connection connection(server.connect());
  EXPECT_EQ(query_value(connection.get(), "SELECT @@innodb_flush_log_at_trx_commit"), "2");
  EXPECT_EQ(query_value(connection.get(), "SELECT @@max_connections"), "17");
  EXPECT_EQ(query_value(connection.get(), "SELECT @@bind_address"), "127.0.0.1");
  EXPECT_EQ(query_value(connection.get(), "SELECT @@port"), std::to_string(server.port()));
}

TEST(MysqlServer, CreatesUniqueDatabases) {
  MysqlServer server;
  EXPECT_NE(server.new_database(), server.new_database());
}

TEST(MysqlServer, ReportsServerLogOnStartFailure) {
  try {
    const MysqlServer server({.arguments = {"--no-such-option"}});
    FAIL() << "it started";
  } catch (const std::runtime_error& error) {
    EXPECT_THAT(error.what(), ::testing::HasSubstr("no-such-option"));
  }
}

TEST(MysqlServer, RemovesDataDirectory) {
  std::string directory;
  {
    const MysqlServer server;
    directory = std::filesystem::path(server.socket()).parent_path();
    ASSERT_TRUE(std::filesystem::exists(directory + "/data"));
  }
  EXPECT_FALSE(std::filesystem::exists(directory));
}

}  // namespace
}  // namespace vow::testing
