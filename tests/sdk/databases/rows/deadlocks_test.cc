// Tests deadlocks across two databases. The lock timeout is 50 s, so only the deadlock detector can resolve
// them in time.
#include <atomic>
#include <chrono>
#include <functional>
#include <latch>
#include <memory>
#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr const char* raise_tea = "update price set cents = cents + 1 where item = 'tea'";

template <class Pair>
class AcrossDatabasesTest : public ClusterFixture {
 protected:
  using One = Pair::first_type;
  using Other = Pair::second_type;

  // The older transaction locks its row in the first database and the younger in the second; then each
  // requests the other row. `step` receives true for the first database.
  void cross(const std::function<void(tx& txn, bool is_first)>& step) {
    connect(client_);
    std::latch both(2);
    std::atomic<int> runs_of_older{0};
    std::atomic<int> runs_of_younger{0};
    std::atomic<bool> one_has_both{false};
    const auto work = [&](std::atomic<int>& runs, bool begins_with_one) {
      client_.run("cross", retrying, [&](tx& txn) {
        // PostgreSQL can grant a released row to a newcomer before the waiter wakes, causing a second
        // deadlock.
        EXPECT_TRUE(eventually([&] { return runs == 0 || one_has_both; }));
        step(txn, begins_with_one);
        if (runs++ == 0) both.arrive_and_wait();
        step(txn, !begins_with_one);
        one_has_both = true;
      });
    };
    const auto begun = std::chrono::steady_clock::now();
    {
      std::jthread older([&] { work(runs_of_older, true); });
      while (runs_of_older == 0) std::this_thread::yield();
      std::jthread younger([&] { work(runs_of_younger, false); });
    }
    EXPECT_LT(std::chrono::steady_clock::now() - begun, 20s);
    EXPECT_EQ(runs_of_older, 1);
    EXPECT_EQ(runs_of_younger, 2);
  }

  One in_one_;
  Other in_other_;
  client client_{options()};
  std::unique_ptr<typename One::resource> one_ = in_one_.serve(client_, "one");
  std::unique_ptr<typename Other::resource> other_ = in_other_.serve(client_, "other");
};

using Pairs = ::testing::Types<std::pair<InPostgres, InPostgres>, std::pair<InMariadb, InMariadb>,
                               std::pair<InSqlite, InSqlite>, std::pair<InPostgres, InMariadb>,
                               std::pair<InMariadb, InSqlite>>;
TYPED_TEST_SUITE(AcrossDatabasesTest, Pairs);

TYPED_TEST(AcrossDatabasesTest, YoungerIsVictimOfUpdateDeadlock) {
  this->cross([&](tx& txn, bool is_first) {
    if (is_first)
      TypeParam::first_type::query(this->one_->enlist(txn), raise_tea);
    else
      TypeParam::second_type::query(this->other_->enlist(txn), raise_tea);
  });
  EXPECT_EQ(this->in_one_.outside("select cents from price where item = 'tea'"), "2");
  EXPECT_EQ(this->in_other_.outside("select cents from price where item = 'tea'"), "2");
}

TYPED_TEST(AcrossDatabasesTest, YoungerIsVictimOfLockDeadlock) {
  this->cross([&](tx& txn, bool is_first) {
    EXPECT_TRUE(is_first ? this->one_->lock(txn, "price", tea) : this->other_->lock(txn, "price", tea));
  });
}

// Two services with one database each, called in opposite orders by callers that have no database.
class AcrossServicesTest : public ClusterFixture {
 protected:
  struct Service {
    explicit Service(const client_options& options)
        : client(options), prices(in_database.serve(client, options.process)) {}
    // Serves a simulated remote call of the transaction.
    void raise(tx& caller) {
      call call = caller.call();
      const reply done = client.serve("raise", call.headers(),
                                      [&](tx& txn) { InPostgres::query(prices->enlist(txn), raise_tea); });
      call.complete(done.headers);
    }
    [[nodiscard]] std::string cents() const {
      return in_database.outside("select cents from price where item = 'tea'");
    }
    InPostgres in_database;
    vow::client client;
    std::unique_ptr<postgres::resource> prices;
  };
  Service tea_{options("tea")};
  Service coffee_{options("coffee")};
};

TEST_F(AcrossServicesTest, ResolvesDeadlockBetweenCallers) {
  std::latch both(2);
  const auto work = [&](Service& first, Service& second) {
    client caller(options("caller"));
    int runs = 0;
    caller.run("raise", retrying, [&](tx& txn) {
      first.raise(txn);
      if (runs++ == 0) both.arrive_and_wait();
      second.raise(txn);
    });
  };
  const auto begun = std::chrono::steady_clock::now();
  {
    std::jthread one([&] { work(tea_, coffee_); });
    std::jthread other([&] { work(coffee_, tea_); });
  }
  EXPECT_LT(std::chrono::steady_clock::now() - begun, 20s);
  EXPECT_EQ(tea_.cents(), "2");
  EXPECT_EQ(coffee_.cents(), "2");
}

}  // namespace
}  // namespace vow::sdk
