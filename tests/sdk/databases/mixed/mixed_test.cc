// Tests that purchases across PostgreSQL, MariaDB and SQLite are atomic under process and server crashes.
#include <atomic>
#include <mutex>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mixed/buyer_process.h"
#include "tests/sdk/databases/mixed/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr int initial_balance = 1'000'000;
constexpr int initial_quantity = 1'000'000;

class MixedTest : public ShopFixture {
 protected:
  MixedTest() : ShopFixture(orders_server(), money_server()) {
    query_orders("create table purchase (id serial primary key, price_cents int)");
    query_money("CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL) ENGINE=InnoDB");
    for (int id = 0; id < 8; ++id)
      query_money("INSERT INTO account VALUES (" + std::to_string(id) + ", " +
                  std::to_string(initial_balance) + ")");
    query_stock("CREATE TABLE shelf (id INTEGER PRIMARY KEY, quantity INTEGER)");
    query_stock("INSERT INTO shelf (quantity) VALUES (" + std::to_string(initial_quantity) + ")");
  }

  // Succeeds if no database has a prepared branch, and otherwise names one.
  ::testing::AssertionResult is_quiescent() {
    const std::string in_orders =
        query_orders("select min(gid || ' in ' || database) from pg_prepared_xacts");
    if (!in_orders.empty()) return ::testing::AssertionFailure() << "PostgreSQL has " << in_orders;

    const std::string in_money = query_money("XA RECOVER", /*column=*/3);
    if (!in_money.empty()) return ::testing::AssertionFailure() << "MariaDB has " << in_money;

    const bool was_used = query_stock("SELECT count(*) FROM sqlite_schema WHERE name = 'vow_branch'") == "1";
    if (was_used && query_stock("SELECT count(*) FROM vow_branch WHERE state = 'prepared'") != "0")
      return ::testing::AssertionFailure() << "SQLite has a prepared branch";
    return ::testing::AssertionSuccess();
  }
  ::testing::AssertionResult becomes_quiescent() {
    ::testing::AssertionResult result = ::testing::AssertionFailure();
    eventually([&] {
      result = is_quiescent();
      return static_cast<bool>(result);
    });
    return result;
  }

  // Returns the number of purchases, or -1 if the databases disagree.
  int purchases() {
    const int orders = std::stoi(query_orders("select count(*) from purchase"));
    const int balance = std::stoi(query_money("SELECT SUM(balance) FROM account"));
    const int quantity = std::stoi(query_stock("SELECT quantity FROM shelf"));
    EXPECT_EQ(8 * initial_balance - balance, 10 * orders);
    EXPECT_EQ(initial_quantity - quantity, orders);
    return 8 * initial_balance - balance == 10 * orders && initial_quantity - quantity == orders ? orders
                                                                                                 : -1;
  }

  static testing::PostgresServer& orders_server() {
    static testing::PostgresServer server({.fsync = true});
    return server;
  }
  static testing::MysqlServer& money_server() {
    static testing::MysqlServer server;
    return server;
  }
};

TEST_F(MixedTest, CommitsInAllDatabases) {
  Shop shop(places_);
  for (int index = 0; index < 9; ++index) shop.buy(index);
  EXPECT_EQ(purchases(), 9);
  EXPECT_TRUE(is_quiescent());
}

TEST_F(MixedTest, RollsBackInAllDatabases) {
  Shop shop(places_);
  for (int index = 0; index < 3; ++index) {
    EXPECT_THROW(shop.client().run("buy",
                                   [&](tx& txn) {
                                     shop.buy(txn, index);
                                     throw std::logic_error("application error");
                                   }),
                 std::logic_error);
  }
  EXPECT_EQ(purchases(), 0);
  EXPECT_TRUE(is_quiescent());
}

TEST_F(MixedTest, FailureInOneDatabaseRollsBackAll) {
  Shop shop(places_);
  query_orders("alter table purchase add constraint few check (price_cents < 10) not valid");
  EXPECT_ANY_THROW(shop.buy(1));
  EXPECT_EQ(purchases(), 0);
  EXPECT_TRUE(is_quiescent());
}

TEST_F(MixedTest, ALockWaitEndsAtTheDeadline) {
  vow::client client(options());
  postgres::resource orders(client, "orders-db",
                            [&] { return std::make_unique<pqxx::connection>(places_.orders); },
                            {.lock_timeout = 1h});
  mysql::resource money(client, "money-db", mysql::connect_to(money_parameters(places_)),
                        {.lock_timeout = 1h, .ignored_findings = {}});
  const auto expect_timeout = [&](const auto& lock_row) {
    client.run("hold", {.timeout = 60s}, [&](tx& holder) {
      lock_row(holder);
      const auto began_at = std::chrono::steady_clock::now();
      const without_transaction independent;
      auto waiter = client.begin("wait", {.timeout = 1s});
      EXPECT_ANY_THROW(lock_row(waiter));
      EXPECT_LT(std::chrono::steady_clock::now() - began_at, 20s);
    });
  };

  expect_timeout([&](tx& txn) { orders.enlist(txn).exec("select pg_advisory_xact_lock(1)"); });
  expect_timeout([&](tx& txn) { mysql::run(money.enlist(txn), "SELECT * FROM account FOR UPDATE"); });
}

// The second client has no state from the first, so it runs the handler and meets the first one's locks.
TEST_F(MixedTest, DuplicateOnAnotherProcessCommitsOnce) {
  Shop first(places_);
  ShopAddresses others = places_;
  others.stock += "-2";  // a process may open a SQLite file only once
  Shop second(others);
  vow::client caller(options("the caller"));
  for (const int index : {0, 1}) {
    caller.run("buy", [&](tx& txn) {
      vow::call call = txn.call();
      const auto serve = [&](Shop& server) {
        return server.client().serve("buy", call.headers(), [&](tx& part) { server.buy(part, index); });
      };
      const reply response = serve(first);
      const error cause = error_of([&] { (void)serve(second); });
      EXPECT_TRUE(cause.retryable()) << cause.what();
      call.complete(response.headers);
    });
  }
  EXPECT_EQ(purchases(), 2);
}

TEST_F(MixedTest, ConcurrentPurchasesAreAtomic) {
  Shop shop(places_);
  std::atomic<int> bought{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < 6; ++i) {
    threads.emplace_back([&, i] {
      for (int index = 0; index < 10; ++index) {
        try {
          shop.buy(i + index);
          ++bought;
        } catch (const vow::error& cause) {
          EXPECT_EQ(cause.outcome(), outcome::rolled_back) << cause.what();
        }
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_TRUE(becomes_quiescent());
  EXPECT_EQ(purchases(), bought);
  EXPECT_GT(bought, 10);
}

TEST_F(MixedTest, RecoversBranchesOfKilledProcess) {
  int known = 0;
  for (int round = 0; round < 8; ++round) {
    Buyer buyer(VOW_BUYER, places_);
    buyer.wait_for(3 + round % 3);
    known += buyer.kill();
  }
  const Shop next(places_);
  EXPECT_TRUE(becomes_quiescent());
  const int total = purchases();
  EXPECT_GE(total, known) << "an acknowledged purchase is lost";
  EXPECT_LE(total, known + 8) << "each kill leaves at most one unacknowledged purchase";
}

// Despite crashes, each saga is completed or compensated in all three databases, and no step takes effect
// twice.
TEST_F(MixedTest, SagasAreAtomicAcrossCrashes) {
  const std::string table = "create table effect (saga varchar(50) not null, n int not null)";
  query_orders(table);
  query_money(table);
  query_stock(table);
  const char* const kills_env = std::getenv("VOW_KILLS");  // for longer manual runs
  const int kills = kills_env == nullptr ? 12 : std::atoi(kills_env);
  int begun = 0;
  for (int round = 0; round < kills; ++round) {
    Buyer worker(VOW_TRAVELLER, places_);
    worker.wait_for((kills_env == nullptr ? 20 : 400) + 7 * (round % 4));
    if (round % 4 == 3) cluster_.start(cluster_.stop_leader());
    begun += worker.kill();
  }
  std::vector<std::string> resting = with_addresses({VOW_TRAVELLER}, places_);
  resting.emplace_back("rest");
  const testing::ChildProcess last(resting);
  const auto run = [&](const char* state) {
    bool found = true;
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      found = !coordinator.status().list_sagas({state, "", 1}).empty();
    });
    return found;
  };
  EXPECT_TRUE(eventually([&] { return !run("running") && !run("compensating"); }));

  // A killed attempt may have left a branch that no saga waits for. The next test shares the servers, but its
  // cluster could not resolve that branch.
  EXPECT_TRUE(becomes_quiescent());

  const std::string by_saga = "from (select saga from effect group by saga having ";
  const std::string done = by_saga + "sum(n) = 1 order by saga) t";
  query_money("set global group_concat_max_len = 100000000");
  const std::string total = query_orders("select string_agg(saga, ',' order by saga) " + done);
  EXPECT_EQ(total, query_money("select group_concat(saga order by saga separator ',') " + done));
  EXPECT_EQ(total, query_stock("select group_concat(saga, ',') " + done));
  const std::string wrong = "select count(*) " + by_saga + "sum(n) not in (0, 1) or count(*) > 2) t";
  for (const std::string& found : {query_orders(wrong), query_money(wrong), query_stock(wrong)})
    EXPECT_EQ(found, "0");
  const auto count = std::stoi(query_orders("select count(*) " + done));
  EXPECT_GT(count, begun / 5);
  EXPECT_LT(count, begun) << "some sagas must have aborted";
  if (kills_env != nullptr) std::printf("%d sagas, %d done\n", begun, count);
}

TEST_F(MixedTest, SurvivesDatabaseCrashes) {
  Shop shop(places_);
  std::atomic<bool> stopping{false};
  std::atomic<int> bought{0};
  std::atomic<int> unknown{0};
  std::thread buyer([&] {
    for (int index = 0; !stopping; ++index) {
      try {
        shop.buy(index);
        ++bought;
      } catch (const vow::error& cause) {
        if (cause.outcome() == outcome::unknown) ++unknown;
      } catch (const std::exception&) {
      }
    }
  });
  const auto wait_for_more = [&] {
    const int before = bought;
    EXPECT_TRUE(eventually([&] { return bought > before + 3; }));
  };
  wait_for_more();
  orders_.kill();
  orders_.start();
  wait_for_more();
  money_.kill();
  money_.start();
  wait_for_more();
  cluster_.start(cluster_.stop_leader());
  wait_for_more();
  stopping = true;
  buyer.join();
  EXPECT_TRUE(becomes_quiescent());
  const int total = purchases();
  EXPECT_GE(total, bought);
  EXPECT_LE(total, bought + unknown);
}

}  // namespace
}  // namespace vow::sdk
