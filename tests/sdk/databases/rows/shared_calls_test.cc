// Tests the savepoint that each call has in a shared branch.
#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"

#include "vow/service.h"

namespace vow::sdk {
namespace {

template <class Database>
class SharedCallsTest : public ClusterFixture {
 protected:
  static constexpr const char* duplicate_key = "insert into price values ('tea', 0, 0)";

  void query(tx& txn, const std::string& sql) { Database::query(prices_->enlist(txn), sql); }
  void raise(tx& txn, int cents) {
    query(txn, "update price set cents = cents + " + std::to_string(cents) + " where item = 'tea'");
  }
  reply serve(const call& request, const std::function<void(tx&)>& handler) {
    return client_.serve("raise", request.headers(), handler);
  }
  void call_raise(tx& caller, int cents) {
    call request = caller.call();
    request.complete(serve(request, [&](tx& txn) { raise(txn, cents); }).headers);
  }
  // Serves a request that changes a price, and then reports a failed statement as a 409.
  void call_with_conflict(call& request) {
    const auto handler = [&](tx& txn) {
      raise(txn, 100);
      EXPECT_ANY_THROW(query(txn, duplicate_key));
      throw service::http_error(409, "the item exists");
    };
    try {
      (void)serve(request, handler);
      ADD_FAILURE() << "the request succeeded";
    } catch (const service::http_error& response) {
      EXPECT_TRUE(request.complete_expected(response.headers()));
    }
  }
  [[nodiscard]] std::string cents() {
    EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
    return in_.outside("select sum(cents) from price");
  }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(SharedCallsTest, Databases, NameOfDatabase);

TYPED_TEST(SharedCallsTest, ExpectedErrorRevertsOnlyItsCall) {
  this->client_.run("raise", {.calls = call_mode::shared}, [&](tx& txn) {
    for (const int cents : {1, 10}) {
      call conflicting = txn.call();
      this->call_with_conflict(conflicting);
      this->call_raise(txn, cents);
    }
  });
  EXPECT_EQ(this->cents(), "11");
}

// The response to a failed request is not cached, so only the branch knows that it has served the path.
TYPED_TEST(SharedCallsTest, DuplicateIsNotRunAndKeepsBranch) {
  this->client_.run("raise", {.calls = call_mode::shared}, [&](tx& txn) {
    this->call_raise(txn, 1);
    call conflicting = txn.call();
    this->call_with_conflict(conflicting);

    const auto repeat = [&] { (void)this->serve(conflicting, [&](tx& part) { this->raise(part, 100); }); };
    EXPECT_THAT(repeat, ::testing::ThrowsMessage<error>(::testing::HasSubstr("VOW-5012: the shared branch")));
  });
  EXPECT_EQ(this->cents(), "1");
}

using SharedCallsOnPostgres = SharedCallsTest<InPostgres>;

TEST_F(SharedCallsOnPostgres, CallFailsIfItHasFailedOrEndedTheTransaction) {
  for (const auto& [statement, code] :
       {std::pair{duplicate_key, "VOW-5216"}, std::pair{"rollback", "VOW-5217"}}) {
    const auto handler = [&, sql = statement](tx& part) {
      try {
        query(part, sql);
      } catch (const pqxx::unique_violation&) {
      }
    };

    tx txn = client_.begin("raise", {.calls = call_mode::shared});
    call_raise(txn, 1);
    EXPECT_THAT([&] { (void)serve(txn.call(), handler); },
                ::testing::ThrowsMessage<error>(::testing::HasSubstr(code)));
    client_.rollback(txn);
  }
  EXPECT_EQ(cents(), "0");
}

// Two transactions may each wait for a connection that the other keeps until its commit.
TEST_F(SharedCallsOnPostgres, WaitsOnlyBrieflyForAConnection) {
  prices_.reset();
  const postgres::options one_connection{
      .max_connections = 1, .pool_timeout = std::chrono::minutes(1), .allow_non_durable = true};
  prices_ = std::make_unique<postgres::resource>(client_, "prices", in_.connect(), one_connection);

  tx first = client_.begin("raise", {.calls = call_mode::shared});
  tx second = client_.begin("raise", {.calls = call_mode::shared});
  call_raise(first, 1);

  const auto start = std::chrono::steady_clock::now();
  EXPECT_THAT([&] { call_raise(second, 1); },
              ::testing::ThrowsMessage<error>(::testing::HasSubstr("VOW-5210")));
  EXPECT_LT(std::chrono::steady_clock::now() - start, std::chrono::seconds(30));

  client_.rollback(first);
  client_.rollback(second);
}

}  // namespace
}  // namespace vow::sdk
