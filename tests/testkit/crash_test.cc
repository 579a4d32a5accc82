// Tests simulated crashes and the recovery from them. example_test.cc covers each step of both phases.
#include <atomic>
#include <chrono>
#include <exception>
#include <future>
#include <optional>
#include <thread>
#include <type_traits>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"
#include "tests/support/retrying.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using sdk::FakeBranch;
using sdk::FakeResource;
using sdk::FakeStore;

static_assert(!std::is_base_of_v<std::exception, crashed>, "application handlers must not catch a crash");

// A process with two databases that outlive it.
struct Service {
  Service(const client_options& options, FakeStore& stock_store, FakeStore& order_store)
      : client(options), stock(client, "stock-db", stock_store), orders(client, "orders-db", order_store) {}

  void move() {
    client.run("move", [&](tx& txn) {
      ++attempts;
      stock.enlist(txn).add("thing", -1);
      orders.enlist(txn).add("thing", 1);
    });
  }

  std::atomic<int> attempts{0};
  vow::client client;
  FakeResource stock;
  FakeResource orders;
};

class CrashTest : public ::testing::Test {
 protected:
  std::unique_ptr<Service> service(const std::string& process = "shop") {
    return std::make_unique<Service>(cluster_.options(process), stock_store_, order_store_);
  }
  // Settles the cluster and expects `count` items to have moved.
  void expect_moved(int count) {
    cluster_.settle();
    EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 0u);
    EXPECT_EQ(stock_store_.stock("thing"), -count);
    EXPECT_EQ(order_store_.stock("thing"), count);
    EXPECT_EQ(cluster_.pending_faults(), 0u);
  }

  FakeStore stock_store_{FakeStore::Ages::actual};
  FakeStore order_store_{FakeStore::Ages::actual};
  cluster cluster_;
};

TEST_F(CrashTest, OnePhaseCommitIsAtomic) {
  stock_store_.supports_one_phase = true;
  const auto take_one = [&] {
    const auto shop = service();
    EXPECT_THROW(
        shop->client.run("take", retrying, [&](tx& txn) { shop->stock.enlist(txn).add("thing", -1); }),
        crashed);
  };
  cluster_.crash_before(step::finish);
  take_one();
  EXPECT_EQ(stock_store_.stock("thing"), 0);
  cluster_.crash_after(step::finish);
  take_one();
  EXPECT_EQ(stock_store_.stock("thing"), -1);
  EXPECT_EQ(stock_store_.prepared(), 0u);
  EXPECT_EQ(cluster_.pending_faults(), 0u);
}

TEST_F(CrashTest, ReportsProcessAndStep) {
  cluster_.crash_after(step::prepare);
  auto shop = service();
  try {
    shop->move();
    FAIL() << "expected a crash";
  } catch (const crashed& crash) {
    EXPECT_EQ(crash.process, "shop");
    EXPECT_EQ(crash.at, step::prepare);
  }
  EXPECT_EQ(shop->attempts, 1) << "a crashed process must not retry";
}

TEST_F(CrashTest, NextProcessRecoversPreparedBranches) {
  cluster_.crash_after(step::prepare, {.nth = 2});
  auto shop = service();
  EXPECT_THROW(shop->move(), crashed);
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 2u);
  EXPECT_EQ(FakeBranch::alive, 0) << "connections must be closed";
  shop.reset();
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 2u) << "a crashed process must not roll back";
  shop = service();
  expect_moved(0);
}

TEST_F(CrashTest, LosesUnpreparedWork) {
  cluster_.crash_after(step::enlist, {.resource = "orders-db"});
  std::atomic<int> rollbacks{0};
  stock_store_.set_fault_hook([&](FakeStore::Step step, const std::string&) {
    if (step == FakeStore::Step::rollback) ++rollbacks;
  });
  auto shop = service();
  EXPECT_THROW(shop->move(), crashed);
  EXPECT_EQ(FakeBranch::alive, 0) << "connections must be closed";
  EXPECT_EQ(rollbacks, 0) << "a crashed process must not use its databases";
  expect_moved(0);
}

TEST_F(CrashTest, DeliversRequestsSentBeforeCrash) {
  cluster_.crash_after(step::commit);
  auto shop = service();
  EXPECT_THROW(shop->move(), crashed);
  ASSERT_EQ(cluster_.transactions().size(), 1u);
  EXPECT_EQ(cluster_.transactions()[0].outcome, outcome::committed) << cluster_.transactions()[0].state;
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 2u);
  shop = nullptr;
  shop = service();
  expect_moved(1);
}

TEST_F(CrashTest, SendsNothingAfterCrash) {
  cluster_.crash_before(step::acknowledge, {.resource = "orders-db"});
  auto shop = service();
  EXPECT_THROW(shop->move(), crashed);
  EXPECT_EQ(order_store_.stock("thing"), 1) << "the branch is committed but not acknowledged";
  const auto listed = cluster_.transactions();
  ASSERT_EQ(listed.size(), 1u);
  EXPECT_EQ(listed[0].state, "committing");
  shop = nullptr;
  shop = service();
  expect_moved(1);
}

TEST_F(CrashTest, FiltersByProcess) {
  cluster_.crash_before(step::commit, {.process = "other"});
  auto shop = service("shop");
  shop->move();
  shop.reset();
  auto other = service("other");
  EXPECT_THROW(other->move(), crashed);
  other.reset();
  shop = service("shop");
  expect_moved(1);
}

TEST_F(CrashTest, FiltersByResourceAndOccurrence) {
  cluster_.crash_before(step::enlist, {.resource = "orders-db", .nth = 3});
  auto shop = service();
  shop->move();
  shop->move();
  EXPECT_THROW(shop->move(), crashed);
  shop = nullptr;
  shop = service();
  expect_moved(2);
}

TEST_F(CrashTest, TriggersOnce) {
  cluster_.crash_before(step::prepare);
  EXPECT_THROW(service()->move(), crashed);
  auto shop = service();
  shop->move();
  expect_moved(1);
}

TEST_F(CrashTest, FailsAllLaterCalls) {
  cluster_.crash_before(step::prepare);
  auto shop = service();
  EXPECT_THROW(shop->move(), crashed);
  EXPECT_THROW(shop->move(), crashed);
  EXPECT_THROW(shop->client.run("nothing", retrying, [](tx&) {}), crashed);
}

TEST_F(CrashTest, StopsAllThreads) {
  cluster_.crash_after(step::prepare, {.nth = 50});
  auto shop = service();
  std::atomic<int> crashed_threads{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < 8; ++i) {
    threads.emplace_back([&] {
      try {
        while (true) shop->move();
      } catch (const crashed&) {
        ++crashed_threads;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(crashed_threads, 8);
  shop = nullptr;
  shop = service();
  cluster_.settle();
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 0u);
  EXPECT_EQ(stock_store_.stock("thing") + order_store_.stock("thing"), 0);
}

TEST_F(CrashTest, TriggersOnPhaseTwoThreads) {
  std::atomic<bool> down{true};
  order_store_.set_fault_hook([&](FakeStore::Step step, const std::string&) {
    if (step == FakeStore::Step::commit && down) throw std::runtime_error("the database is down");
  });
  auto shop = service();
  shop->move();
  EXPECT_EQ(order_store_.prepared(), 1u);
  cluster_.crash_before(step::finish, {.resource = "orders-db"});
  // The command is eventually resent. Keep the database down until then, because the first attempt may still
  // be in flight.
  EXPECT_TRUE(eventually([&] {
    cluster_.advance(1s);
    return cluster_.pending_faults() == 0;
  }));
  EXPECT_EQ(order_store_.prepared(), 1u);
  EXPECT_THROW(shop->move(), crashed);
  down = false;
  shop = nullptr;
  shop = service();
  expect_moved(1);
}

TEST_F(CrashTest, CrashBeforeVoteLeavesUnregisteredBranch) {
  client payments(cluster_.options("payments")), shop(cluster_.options("shop"));
  FakeResource accounts(payments, "accounts-db", order_store_);
  cluster_.crash_before(step::vote, {.process = "payments"});
  tx txn = shop.begin("order");
  const auto pay = [&](tx& sub_txn) { accounts.enlist(sub_txn).add("money", -10); };
  EXPECT_THROW((void)payments.serve("pay", txn.call().headers(), pay), crashed);
  EXPECT_EQ(order_store_.prepared(), 1u);
  for (const transaction_status& item : cluster_.transactions()) EXPECT_TRUE(item.branches.empty());
}

TEST_F(CrashTest, ServiceCrashRollsBackCaller) {
  auto payments = std::make_unique<client>(cluster_.options("payments"));
  auto accounts = std::make_unique<FakeResource>(*payments, "accounts-db", order_store_);
  client shop(cluster_.options("shop"));
  FakeResource orders(shop, "orders-db", stock_store_);
  cluster_.crash_after(step::vote, {.process = "payments"});
  const auto order = [&](tx& txn) {
    orders.enlist(txn).add("order", 1);
    call payment_call = txn.call();
    try {
      payment_call.complete(payments
                                ->serve("pay", payment_call.headers(),
                                        [&](tx& sub_txn) { accounts->enlist(sub_txn).add("money", -10); })
                                .headers);
    } catch (const crashed&) {
      throw std::runtime_error("no response");  // as an HTTP client would
    }
  };
  EXPECT_THROW(shop.run("order", retrying, order), std::runtime_error);
  EXPECT_EQ(order_store_.prepared(), 1u);
  accounts.reset();
  payments.reset();
  client restarted(cluster_.options("payments"));
  FakeResource restarted_accounts(restarted, "accounts-db", order_store_);
  cluster_.settle();
  EXPECT_EQ(order_store_.prepared(), 0u);
  EXPECT_EQ(order_store_.stock("money"), 0);
  EXPECT_EQ(stock_store_.stock("order"), 0);
}

TEST_F(CrashTest, TriggersOnSharedBranchPrepare) {
  auto payments = std::make_unique<client>(cluster_.options("payments"));
  auto accounts = std::make_unique<FakeResource>(*payments, "accounts-db", order_store_);
  client shop(cluster_.options("shop"));
  cluster_.crash_after(step::prepare, {.process = "payments"});
  auto order_result = std::async(std::launch::async, [&] {
    return shop.try_run("order", {.calls = call_mode::shared}, [&](tx& txn) {
      call payment_call = txn.call();
      const auto pay = [&](tx& sub_txn) { accounts->enlist(sub_txn).add("money", -10); };
      payment_call.complete(payments->serve("pay", payment_call.headers(), pay).headers);
    });
  });
  EXPECT_TRUE(eventually([&] { return order_store_.prepared() == 1; }));
  EXPECT_TRUE(eventually([&] {
    cluster_.advance(1s);
    return order_result.wait_for(0s) == std::future_status::ready;
  })) << "the transaction did not time out";
  EXPECT_FALSE(order_result.get().ok());
  accounts.reset();
  payments.reset();
  client restarted(cluster_.options("payments"));
  FakeResource restarted_accounts(restarted, "accounts-db", order_store_);
  cluster_.settle();
  EXPECT_EQ(order_store_.prepared(), 0u);
  EXPECT_EQ(order_store_.stock("money"), 0);
}

}  // namespace
}  // namespace vow::testing
