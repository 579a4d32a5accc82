// Tests testing::cluster, an in-process coordinator that tests can inspect, stop and restart.
#include <algorithm>
#include <chrono>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using sdk::FakeResource;
using sdk::FakeStore;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using SteadyClock = std::chrono::steady_clock;

class ClusterTest : public ::testing::Test {
 protected:
  static std::string take(client& app, FakeResource& from) {
    std::string xid;
    app.run("take", [&](tx& txn) {
      xid = txn.xid();
      from.enlist(txn).add("thing", -1);
    });
    return xid;
  }

  FakeStore store_{FakeStore::Ages::actual};
  cluster cluster_;
};

TEST_F(ClusterTest, StartsQuickly) {
  auto fastest = SteadyClock::duration::max();  // best of several runs, in case the machine is busy
  for (int i = 0; i < 20 && fastest >= 200ms; ++i) {
    const auto start_time = SteadyClock::now();
    const cluster another;
    fastest = std::min(fastest, SteadyClock::now() - start_time);
  }
  EXPECT_LT(fastest, 200ms);
}

TEST_F(ClusterTest, ListsCommittedTransaction) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  const std::string xid = take(client, stock);
  EXPECT_EQ(store_.stock("thing"), -1);
  EXPECT_EQ(cluster_.outcome(xid), outcome::committed);

  cluster_.settle();
  const auto listed = cluster_.transactions();
  ASSERT_EQ(listed.size(), 1u);
  EXPECT_EQ(listed[0].xid, xid);
  EXPECT_EQ(listed[0].state, "committed");
  EXPECT_EQ(listed[0].outcome, outcome::committed);
  ASSERT_EQ(listed[0].branches.size(), 1u);
  EXPECT_EQ(listed[0].branches[0].resource, "stock-db");
  EXPECT_EQ(listed[0].branches[0].state, "finished");
}

TEST_F(ClusterTest, ClustersAreIndependent) {
  cluster another;
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  const std::string xid = take(client, stock);
  EXPECT_EQ(another.outcome(xid), outcome::unknown);
  EXPECT_TRUE(another.transactions().empty());
  another.stop();
  take(client, stock);
  EXPECT_EQ(store_.stock("thing"), -2);
}

TEST_F(ClusterTest, KeepsDecisionsAcrossRestart) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  const std::string before = take(client, stock);
  cluster_.restart();
  const std::string after = take(client, stock);
  EXPECT_EQ(cluster_.outcome(before), outcome::committed);
  EXPECT_EQ(cluster_.outcome(after), outcome::committed);
}

TEST_F(ClusterTest, RollsBackUndecidedTransactionOnRestart) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  std::string first;
  const auto result = client.try_run("take", {.retry = retry::never()}, [&](tx& txn) {
    first = txn.xid();
    stock.enlist(txn).add("thing", -1);
    cluster_.restart();
  });
  EXPECT_FALSE(result.ok());
  EXPECT_EQ(cluster_.outcome(first), outcome::rolled_back);
  cluster_.settle();
  EXPECT_EQ(store_.stock("thing"), 0);
}

TEST_F(ClusterTest, IsUnavailableWhileStopped) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  cluster_.stop();
  EXPECT_THROW((void)cluster_.transactions(), std::logic_error);
  const auto result = client.try_run("take", {.timeout = 50ms, .outcome_timeout = 50ms},
                                     [&](tx& txn) { stock.enlist(txn).add("thing", -1); });
  EXPECT_FALSE(result.ok());

  cluster_.start();
  take(client, stock);
  cluster_.settle();
  EXPECT_EQ(store_.stock("thing"), -1);
  EXPECT_EQ(store_.prepared(), 0u);
}

TEST_F(ClusterTest, SettleTimeoutListsPendingWork) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  store_.set_fault_hook([](FakeStore::Step step, const std::string&) {
    if (step == FakeStore::Step::commit) throw std::runtime_error("the database is down");
  });
  const std::string xid = take(client, stock);
  const auto settle_error = [&]() -> std::string {
    try {
      cluster_.settle(100ms);
      return "settled despite a prepared branch";
    } catch (const settle_timeout& e) {
      return e.what();
    }
  };
  // The first commit attempt may still be in flight.
  std::string message;
  EXPECT_TRUE(eventually([&] {
    message = settle_error();
    return message.find("the database is down") != std::string::npos;
  }));
  EXPECT_THAT(message, AllOf(HasSubstr(xid), HasSubstr("committing"), HasSubstr("the database is down")));
  store_.set_fault_hook({});
  cluster_.settle();
  EXPECT_EQ(store_.prepared(), 0u);
}

TEST_F(ClusterTest, SettleDoesNotAdvanceTimeWhenIdle) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  client.run("take", {.timeout = 2s}, [&](tx& txn) {
    cluster_.settle();
    stock.enlist(txn).add("thing", -1);
  });
  EXPECT_EQ(store_.stock("thing"), -1);
}

TEST_F(ClusterTest, MayBeDestroyedBeforeClients) {
  auto cluster = std::make_unique<testing::cluster>();
  client client(cluster->options());
  FakeResource stock(client, "stock-db", store_);
  take(client, stock);
  cluster.reset();
  const auto result = client.try_run("take", {.timeout = 50ms, .outcome_timeout = 50ms},
                                     [&](tx& txn) { stock.enlist(txn).add("thing", -1); });
  EXPECT_FALSE(result.ok());
}

TEST_F(ClusterTest, RejectsInvalidXid) { EXPECT_THROW((void)cluster_.outcome("7"), std::invalid_argument); }

}  // namespace
}  // namespace vow::testing
