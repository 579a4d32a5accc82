// Tests mysql::execute() and sqlite::execute().
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using Cells = std::vector<std::optional<std::string>>;

template <class Database>
class ParametersTest : public ClusterFixture {
 protected:
  static constexpr bool is_sqlite = std::is_same_v<Database, InSqlite>;

  // Runs the statement in a transaction of its own.
  sql::query_result execute(const std::string& statement, const auto&... arguments) {
    return client_.run("execute", [&](tx& txn) {
      if constexpr (is_sqlite) {
        return sqlite::execute(prices_->enlist(txn), statement, arguments...);
      } else {
        return mysql::execute(prices_->enlist(txn), statement, arguments...);
      }
    });
  }
  void expect_error(const std::string& message, const std::string& statement, const auto&... arguments) {
    EXPECT_THAT([&] { execute(statement, arguments...); },
                ::testing::ThrowsMessage<error>(::testing::HasSubstr(message)));
  }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
using DatabasesWithCApi = ::testing::Types<InMariadb, InSqlite>;
TYPED_TEST_SUITE(ParametersTest, DatabasesWithCApi, NameOfDatabase);

TYPED_TEST(ParametersTest, BindsEveryType) {
  const std::int64_t lowest = std::numeric_limits<std::int64_t>::min();
  EXPECT_EQ(this->execute("select ?, ?, ?, ?", lowest, 7U, true, 0.123456789).rows.at(0),
            (Cells{"-9223372036854775808", "7", "1", "0.123456789"}));

  const std::optional<std::string> absent;
  EXPECT_EQ(this->execute("select ?, ?, ?, ?", std::nullopt, absent, std::optional(3), std::string_view())
                .rows.at(0),
            (Cells{std::nullopt, std::nullopt, "3", ""}));

  const std::string binary("a\0\xff", 3);
  const std::string text(100'000, 'x');
  EXPECT_EQ(this->execute("select ?, ?, ?", std::as_bytes(std::span(binary)), text, sql::parameter::bytes())
                .rows.at(0),
            (Cells{binary, text, ""}));
}

TYPED_TEST(ParametersTest, ArgumentIsNeverSql) {
  const std::string hostile = "x\\'; delete from price; -- ?";
  EXPECT_EQ(this->execute("insert into price values (?, ?, 0)", hostile, 5).affected_rows, 1U);

  const std::vector<sql::parameter> at_run_time{0};
  EXPECT_EQ(this->execute("select item, cents from price where cents >= ? order by item", at_run_time).rows,
            (std::vector<Cells>{{"milk", "0"}, {"tea", "0"}, {hostile, "5"}}));
}

TYPED_TEST(ParametersTest, ReturnsGeneratedKey) {
  this->in_.outside(std::string("create table payment (id integer primary key ") +
                    (TestFixture::is_sqlite ? "" : "auto_increment") + ", cents int)");
  for (const std::uint64_t id : {1U, 2U}) {
    EXPECT_EQ(this->execute("insert into payment (cents) values (?)", 10).last_insert_id, id);
  }
}

TYPED_TEST(ParametersTest, RejectsInvalidUse) {
  this->expect_error("expected 2 arguments, but got 1", "select ?, ?", 1);
  this->expect_error("nowhere", "select * from nowhere where id = ?", 1);
  this->expect_error(TestFixture::is_sqlite ? "one statement" : "syntax", "select 1; delete from price");
  this->expect_error(TestFixture::is_sqlite ? "UNIQUE" : "Duplicate", "insert into price values (?, 0, 0)",
                     "tea");
}

using ParametersOnMariadb = ParametersTest<InMariadb>;

TEST_F(ParametersOnMariadb, ProcedureMayFailAfterItsFirstResult) {
  in_.outside(
      "create procedure twice(fails bool) begin select 1; select 2; "
      "if fails then signal sqlstate '45000' set message_text = 'too late'; end if; end");
  in_.outside("grant execute on procedure twice to service");
  EXPECT_EQ(execute("call twice(?)", false).rows, (std::vector<Cells>{{"1"}}));
  expect_error("too late", "call twice(?)", true);
}

// Closing a statement clears the connection's error, so the exception itself must be retryable.
TEST_F(ParametersOnMariadb, LockTimeoutIsRetried) {
  const auto with_own_wrapper = [](MYSQL* db, const std::string& sql) {
    const std::unique_ptr<MYSQL_STMT, decltype(&::mysql_stmt_close)> statement(::mysql_stmt_init(db),
                                                                               ::mysql_stmt_close);
    ASSERT_EQ(::mysql_stmt_prepare(statement.get(), sql.data(), sql.size()), 0);
    if (::mysql_stmt_execute(statement.get()) != 0) mysql::throw_error(statement.get());
  };
  tx holder = client_.begin("hold");
  ASSERT_TRUE(prices_->lock(holder, "price", tea));

  int attempts = 0;
  client_.run("raise", retrying, [&](tx& txn) {
    MYSQL* const db = prices_->enlist(txn);
    mysql::run(db, "set innodb_lock_wait_timeout = 0");
    ++attempts;
    if (attempts == 3) client_.rollback(holder);

    if (attempts == 1) with_own_wrapper(db, "update price set cents = 9 where item = 'tea'");
    mysql::execute(db, "update price set cents = ? where item = 'tea'", 5);
  });
  EXPECT_EQ(attempts, 3);
  EXPECT_EQ(execute("select cents from price where item = 'tea'").rows.at(0), Cells{"5"});
}

}  // namespace
}  // namespace vow::sdk
