// Tests the virtual clock shared by a cluster and its clients.
#include <chrono>
#include <future>

#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/support/eventually.h"
#include "tests/support/retrying.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using sdk::FakeResource;
using sdk::FakeStore;
using SteadyClock = std::chrono::steady_clock;

class TimeTest : public ::testing::Test {
 protected:
  ~TimeTest() override {
    EXPECT_LT(SteadyClock::now() - start_time_, 55s) << "advancing the clock must not take real time";
  }

  const SteadyClock::time_point start_time_ = SteadyClock::now();
  FakeStore store_{FakeStore::Ages::actual};
  cluster cluster_;
};

TEST_F(TimeTest, ExpiresTransactionInClient) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  const auto result = client.try_run("take", {.timeout = 60s, .retry = retry::never()}, [&](tx& txn) {
    EXPECT_GT(txn.deadline(), SteadyClock::now());
    cluster_.advance(61s);
    EXPECT_LE(txn.deadline(), SteadyClock::now());
    stock.enlist(txn).add("thing", -1);
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5006");
}

TEST_F(TimeTest, ExpiresTransactionInCoordinator) {
  client service(cluster_.options("service"));
  client client(cluster_.options("caller"));
  FakeResource stock(service, "stock-db", store_);
  cluster_.crash_before(step::commit);
  std::string xid;
  const auto work = [&](tx& txn) {
    xid = txn.xid();
    vow::call call = txn.call();
    const auto take = [&](tx& part) { stock.enlist(part).add("thing", -1); };
    call.complete(service.serve("take", call.headers(), take).headers);
  };
  EXPECT_THROW(client.run("take", {.timeout = 60s}, work), crashed);
  EXPECT_EQ(cluster_.outcome(xid), outcome::unknown);
  EXPECT_EQ(cluster_.transactions().at(0).state, "open");

  // One jump passes the deadline before the session of the crashed caller can be retired.
  cluster_.advance(61s);
  EXPECT_EQ(cluster_.outcome(xid), outcome::rolled_back);
}

TEST_F(TimeTest, RollsBackTransactionOfCrashedCaller) {
  client service(cluster_.options("service"));
  client client(cluster_.options("caller"));
  FakeResource stock(service, "stock-db", store_);
  cluster_.crash_before(step::commit);
  std::string xid;
  const auto work = [&](tx& txn) {
    xid = txn.xid();
    vow::call call = txn.call();
    const auto take = [&](tx& part) { stock.enlist(part).add("thing", -1); };
    call.complete(service.serve("take", call.headers(), take).headers);
  };
  EXPECT_THROW(client.run("take", {.timeout = 1h}, work), crashed);

  cluster_.advance(1min);
  EXPECT_TRUE(eventually([&] { return cluster_.outcome(xid) == outcome::rolled_back; }));
}

TEST_F(TimeTest, ExpiresOutcomeWait) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  std::promise<void> prepared;
  store_.set_fault_hook([&](FakeStore::Step step, const std::string&) {
    if (step != FakeStore::Step::prepare) return;
    cluster_.stop();
    prepared.set_value();
  });
  auto result = std::async(std::launch::async, [&] {
    return client.try_run("take", {.timeout = 60s, .outcome_timeout = 30s},
                          [&](tx& txn) { stock.enlist(txn).add("thing", -1); });
  });
  prepared.get_future().get();
  EXPECT_EQ(result.wait_for(10ms), std::future_status::timeout);
  cluster_.advance(91s);
  const auto finished = result.get();
  ASSERT_FALSE(finished.ok());
  EXPECT_EQ(finished.error().outcome(), outcome::unknown);
  EXPECT_EQ(store_.prepared(), 1u);

  store_.set_fault_hook({});
  cluster_.start();
  cluster_.settle();
  EXPECT_EQ(store_.prepared(), 0u);
  EXPECT_EQ(cluster_.outcome(finished.error().xid()), outcome::rolled_back);
}

TEST_F(TimeTest, AgesPreparedBranches) {
  {
    client crashing(cluster_.options());
    FakeResource stock(crashing, "stock-db", store_);
    cluster_.crash_after(step::prepare);
    EXPECT_THROW(crashing.run("take", [&](tx& txn) { stock.enlist(txn).add("thing", -1); }), crashed);
  }
  client_options slow_recovery = cluster_.options();
  slow_recovery.recovery_age = 1min;
  client client(slow_recovery);
  FakeResource stock(client, "stock-db", store_);
  cluster_.settle();
  EXPECT_EQ(store_.prepared(), 0u);
}

TEST_F(TimeTest, KeepsWorkingAfterLongJumps) {
  client client(cluster_.options());
  FakeResource stock(client, "stock-db", store_);
  for (int hour = 0; hour < 24; ++hour) {
    client.run("take", retrying, [&](tx& txn) { stock.enlist(txn).add("thing", -1); });
    cluster_.advance(1h);
  }
  cluster_.settle();
  EXPECT_EQ(store_.stock("thing"), -24);
}

}  // namespace
}  // namespace vow::testing
