// Tests a transaction that waits for its own prepared branch. The lock timeout is 50 s, so only detection can
// end the wait in time.
#include <future>

#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

template <class Database>
class SelfDeadlockTest : public ClusterFixture {
 protected:
  void SetUp() override {
    if constexpr (std::is_same_v<Database, InMariadb>) {
      if (in_.outside("select version() like '%MariaDB%'") != "1") GTEST_SKIP() << "MySQL has no detection";
    }
  }
  void raise(tx& txn, const std::string& item) {
    Database::query(prices_->enlist(txn), "update price set cents = cents + 1 where item = '" + item + "'");
  }
  void call_raise(tx& caller, const std::string& item, call_mode mode = call_mode::separate) {
    call request = caller.call("prices", mode);
    const auto handler = [&](tx& txn) { raise(txn, item); };
    request.complete(client_.serve("raise", request.headers(), handler).headers);
  }
  // Checks that `second` fails on its only attempt after a call has changed the price of tea.
  void expect_self_deadlock(const std::function<void(tx&)>& second) {
    int attempts = 0;
    const auto cause = error_of<misuse>([&] {
      client_.run("twice", {.retry = {.max_attempts = 3}, .calls = call_mode::separate}, [&](tx& txn) {
        ++attempts;
        call_raise(txn, "tea");
        second(txn);
      });
    });
    EXPECT_EQ(cause.code(), "VOW-5060");
    EXPECT_THAT(cause.remedy(), ::testing::HasSubstr("share"));
    EXPECT_EQ(attempts, 1);
  }
  [[nodiscard]] std::string cents() const { return in_.outside("select sum(cents) from price"); }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(SelfDeadlockTest, Databases, NameOfDatabase);

TYPED_TEST(SelfDeadlockTest, SecondCallFailsAndShareFixesIt) {
  this->expect_self_deadlock([&](tx& txn) { this->call_raise(txn, "tea"); });
  this->client_.run("shared", retrying, [&](tx& txn) {
    this->call_raise(txn, "tea", call_mode::shared);
    this->call_raise(txn, "tea", call_mode::shared);
  });
  EXPECT_TRUE(eventually([&] { return this->unfinished() == 0; }));
  EXPECT_EQ(this->cents(), "2");
}

TYPED_TEST(SelfDeadlockTest, CallerFailsOnRowOfItsCall) {
  this->expect_self_deadlock([&](tx& txn) { (void)this->prices_->lock(txn, "price", tea); });
}

TYPED_TEST(SelfDeadlockTest, WaitForAnotherTransactionContinues) {
  tx other = this->client_.begin("other");
  this->call_raise(other, "tea");
  auto waiter = std::async(std::launch::async, [&] {
    this->client_.run("waiter", retrying, [&](tx& txn) {
      if constexpr (!std::is_same_v<TypeParam, InSqlite>) this->call_raise(txn, "milk");
      this->call_raise(txn, "tea");
    });
  });
  EXPECT_EQ(waiter.wait_for(std::chrono::seconds(1)), std::future_status::timeout)
      << "several checks have run";
  this->client_.commit(other);
  EXPECT_NO_THROW(waiter.get());
}

using SelfDeadlockInPostgres = SelfDeadlockTest<InPostgres>;

TEST_F(SelfDeadlockInPostgres, IsDetectedAcrossClientsBehindAnotherWaiter) {
  client replica(options("replica"));
  const auto replica_prices = in_.serve(replica);
  std::future<std::string> queued;
  expect_self_deadlock([&](tx& caller) {
    queued = std::async(std::launch::async, [&] {
      return in_.outside("set lock_timeout = 0; update price set cents = 5 where item = 'tea'");
    });
    EXPECT_TRUE(
        eventually([&] { return in_.outside("select count(*) from pg_locks where not granted") == "1"; }));
    (void)replica.serve("lock", caller.call().headers(),
                        [&](tx& txn) { (void)replica_prices->lock(txn, "price", tea); });
  });
  (void)queued.get();
  EXPECT_EQ(cents(), "5");
}

}  // namespace
}  // namespace vow::sdk
