// Tests the placement and routing of transactions on several clusters, and the loss of one.
#include <cstdlib>
#include <thread>

#include "tests/sdk/clusters/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using ::testing::HasSubstr;

// A process that moves units between two databases.
struct Bank {
  Bank(const client_options& options, FakeStore& from_store, FakeStore& to_store)
      : app(options), from(app, "from", from_store), to(app, "to", to_store) {}
  std::string transfer(const run_options& options = retrying) {
    return app.run("transfer", options, [&](tx& txn) {
      from.enlist(txn).add("units", -1);
      to.enlist(txn).add("units", 1);
      return txn.xid();
    });
  }
  client app;
  FakeResource from;
  FakeResource to;
};

class PlacementTest : public ClustersTest {
 protected:
  // Runs transfers on three threads until the result is destroyed.
  std::vector<std::jthread> start_load(Bank& bank, const run_options& options) {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 3; ++i) {
      threads.emplace_back([this, &bank, options](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
          try {
            ++commits_.at(cluster_of(bank.transfer(options)));
          } catch (const error& cause) {
            const std::lock_guard lock(failures_mutex_);
            failures_.push_back(cause);
          }
        }
      });
    }
    return threads;
  }
  [[nodiscard]] bool keeps_committing(std::size_t index) {
    const int before = commits_[index];
    return eventually([&] { return commits_[index] >= before + 20; });
  }
  void await_scans(const FakeStore& store) {
    const int before = store.scans;
    ASSERT_TRUE(eventually([&] { return store.scans >= before + 4; }));
  }
  void expect_balanced_books(int further_commits = 0) {
    EXPECT_TRUE(eventually([&] { return from_.prepared() + to_.prepared() == 0; }));
    const int transfers = commits_[0] + commits_[1] + commits_[2] + further_commits;
    EXPECT_EQ(from_.stock("units"), -transfers);
    EXPECT_EQ(to_.stock("units"), transfers);
  }

  FakeStore from_{FakeStore::Ages::actual};
  FakeStore to_{FakeStore::Ages::actual};
  std::array<std::atomic<int>, 3> commits_{};
  std::mutex failures_mutex_;
  std::vector<error> failures_;
};

TEST_F(PlacementTest, KeysSpreadEvenlyAndMoveOnlyToANewCluster) {
  constexpr int keys = 100'000;
  start_active_clusters(4);
  client three(options({0, 1, 2}));
  client four(options({3, 2, 1, 0}));
  ASSERT_TRUE(places_on(three, {0, 1, 2}) && places_on(four, {0, 1, 2, 3}));
  std::array<int, 4> before{}, after{};
  for (int key = 0; key < keys; ++key) {
    const run_options keyed{.routing_key = fmt::format("order-{}", key)};
    const std::size_t old_cluster = place(three, keyed), new_cluster = place(four, keyed);
    ASSERT_TRUE(new_cluster == old_cluster || new_cluster == 3) << key;
    ++before.at(old_cluster);
    ++after.at(new_cluster);
  }
  for (std::size_t i = 0; i < 3; ++i) EXPECT_NEAR(before[i], keys / 3.0, 0.05 * keys / 3);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_NEAR(after[i], keys / 4.0, 0.05 * keys / 4);
}

TEST_F(PlacementTest, AddingAndDrainingUnderLoadFailsNoRun) {
  start_active_clusters(2);
  add_cluster();
  Bank bank(options({0, 1, 2}), from_, to_);
  {
    const auto load = start_load(bank, retrying);
    EXPECT_TRUE(keeps_committing(0) && keeps_committing(1));
    EXPECT_EQ(commits_[2], 0);
    set_drained(2, false);
    EXPECT_TRUE(keeps_committing(2));
    set_drained(0, true);
    set_drained(1, true);
    EXPECT_TRUE(places_on(bank.app, {2}));
    EXPECT_EQ(place(bank.app, {.home = true}), home);
    set_drained(2, true);
    EXPECT_TRUE(places_on(bank.app, {home}) && keeps_committing(home));
  }
  for (const error& failure : failures_) ADD_FAILURE() << failure.what();
  expect_balanced_books();
}

TEST_F(PlacementTest, StoppingOneClusterUnderLoadAffectsOnlyItsTransactions) {
  start_active_clusters(3);
  Bank bank(options({0, 1, 2}), from_, to_);
  FakeStore stock;
  FakeResource stock_db(bank.app, "stock", stock);
  ASSERT_TRUE(serves_on(bank.app, "stock", {0, 1, 2}));
  const std::string key = key_for(bank.app, 2);
  stock.set_fault_hook([](FakeStore::Step step, const std::string&) {
    if (step == FakeStore::Step::commit) throw std::runtime_error("the database is unreachable");
  });
  bank.app.run("decided", {.routing_key = key}, [&](tx& txn) { stock_db.enlist(txn).add("decided", 1); });
  {
    const auto load = start_load(bank, {.timeout = 1s, .retry = retrying.retry, .outcome_timeout = 0s});
    ASSERT_TRUE(keeps_committing(2));
    clusters_[2].stop(0);
    EXPECT_TRUE(keeps_committing(0) && keeps_committing(1));
  }
  await_scans(stock);
  stock.set_fault_hook({});
  // A new process has never identified the stopped cluster, but recovers the branches of the others.
  client newcomer(options({2, 1, 0}));
  const FakeResource same_db(newcomer, "stock", stock);
  const tx abandoned = newcomer.begin("abandoned", {.timeout = 1s, .routing_key = key_for(newcomer, 1)});
  stock.prepare(preparation{abandoned.xid(), "b", 1}.name(), {{"abandoned", 1}});
  EXPECT_TRUE(eventually([&] { return stock.prepared() == 1; }));
  await_scans(stock);
  EXPECT_EQ(stock.prepared(), 1u);

  clusters_[2].start(0);
  EXPECT_TRUE(eventually([&] { return stock.prepared() == 0; }));
  EXPECT_EQ(stock.stock("decided"), 1);
  EXPECT_EQ(stock.stock("abandoned"), 0);
  int committed_in_doubt = 0;
  for (const error& failure : failures_) {
    const outcome result = bank.app.wait_for_outcome(failure.xid(), 20s);
    EXPECT_NE(result, outcome::unknown) << failure.what();
    committed_in_doubt += result == outcome::committed ? 1 : 0;
  }
  expect_balanced_books(committed_in_doubt);
}

TEST_F(PlacementTest, BranchIsForeignOnlyOnceAllClustersRespond) {
  start_active_clusters(2);
  clusters_[1].stop(0);
  FakeStore stock;
  const txn::Xid expired{
      .cluster_id = 7, .term = 1, .timeout_s = 1, .begin_ms = 1, .session = 1, .sequence = 1};
  stock.prepare(preparation{txn::to_string(expired), "b", 1}.name(), {{"units", 1}});
  client app(options({1, 0}));
  const FakeResource stock_db(app, "stock", stock);
  ASSERT_TRUE(places_on(app, {home}));
  await_scans(stock);
  EXPECT_FALSE(has_logged("unknown cluster"));
  clusters_[1].start(0);
  EXPECT_TRUE(eventually([&] { return has_logged("unknown cluster 7"); }));
}

TEST_F(PlacementTest, AvoidsAnOverloadedCluster) {
  start_active_clusters(1);
  add_cluster([](server::ServeConfig& config) { config.memory.shares.open = 1; });
  set_drained(1, false);
  Bank bank(options({0, 1}), from_, to_);
  ASSERT_TRUE(serves_on(bank.app, "to", {0, 1}));
  EXPECT_EQ(cluster_of(bank.transfer({.retry = retrying.retry, .routing_key = key_for(bank.app, 1)})), home);
  EXPECT_TRUE(places_on(bank.app, {0, 1}));
}

TEST_F(PlacementTest, ServiceFollowsTheXidAndRejectsAnUnconfiguredCluster) {
  start_active_clusters(3);
  client shop(options({0, 1, 2}));
  client payments(options({1, 0}));
  FakeResource accounts(payments, "accounts", to_);
  int payments_made = 0;
  const auto pay = [&](std::size_t index, bool share) {
    shop.run("order", {.retry = retry::never(), .routing_key = key_for(shop, index)}, [&](tx& txn) {
      call request = txn.call("payments", share ? call_mode::shared : call_mode::single);
      const auto charge = [&](tx& served) {
        ++payments_made;
        accounts.enlist(served).add("units", 1);
      };
      request.complete(payments.serve("pay", request.headers(), charge).headers);
    });
  };
  ASSERT_TRUE(places_on(shop, {0, 1, 2}) && places_on(payments, {0, 1}));
  for (const bool share : {false, true}) {
    pay(0, share);
    pay(1, share);
  }
  EXPECT_EQ(to_.stock("units"), 4);
  EXPECT_TRUE(
      eventually([&] { return clusters_[0].stats().unfinished + clusters_[1].stats().unfinished == 0; }));
  const error rejection = error_of([&] { pay(2, false); });
  EXPECT_EQ(rejection.code(), "VOW-2010");
  EXPECT_TRUE(rejection.retryable());
  EXPECT_EQ(payments_made, 4);
}

TEST_F(PlacementTest, ServiceRejectsAnUnconfiguredClusterWithoutWaitingForOthers) {
  start_active_clusters(3);
  client shop(options({2}));
  const auto rejection_by = [&](client& service) {
    tx order = shop.begin("order");
    const headers request = order.call().headers();
    const auto begun = std::chrono::steady_clock::now();
    const error rejection =
        error_of([&] { (void)service.serve("pay", request, [](tx&) { ADD_FAILURE(); }); });
    EXPECT_LT(std::chrono::steady_clock::now() - begun, 20s);
    EXPECT_TRUE(rejection.retryable());
    return rejection;
  };
  client_options twice = options({0, 1});
  twice.endpoints.push_back("again=" + clusters_[0].addresses().front());
  twice.call_timeout = 30s;
  client with_rejected_entry(twice);
  EXPECT_EQ(rejection_by(with_rejected_entry).code(), "VOW-2010");

  clusters_[home].stop(0);
  ASSERT_TRUE(places_on(with_rejected_entry, {1}));
  EXPECT_EQ(rejection_by(with_rejected_entry).code(), "VOW-2010");
  client newcomer(options({0, 1}));
  EXPECT_THAT(rejection_by(newcomer).what(), HasSubstr(fmt::format("has the id {}; c0: ", ids_[2])));
}

TEST_F(PlacementTest, VoteThatWaitsForALostClusterDelaysNoOtherCluster) {
  start_active_clusters(2);
  client shop(options({0, 1}));
  client_options one_worker = options({0, 1});
  one_worker.workers = 1;
  one_worker.call_timeout = 60s;
  client payments(one_worker);
  FakeResource accounts(payments, "accounts", to_);
  ASSERT_TRUE(serves_on(payments, "accounts", {0, 1}) && places_on(shop, {0, 1}));
  const auto pay = [&](const run_options& options) {
    return shop.try_run("order", options, [&](tx& txn) {
      call request = txn.call("payments", call_mode::shared);
      const auto charge = [&](tx& served) { accounts.enlist(served).add("units", 1); };
      request.complete(payments.serve("pay", request.headers(), charge).headers);
    });
  };
  std::atomic<int> prepares{0};
  std::atomic<bool> is_lost{false};
  to_.set_fault_hook([&](FakeStore::Step step, const std::string&) {
    if (step != FakeStore::Step::prepare || ++prepares > 1) return;
    clusters_[1].stop(0);
    is_lost = true;
  });
  const std::jthread stalled(
      [&, key = key_for(shop, 1)] { (void)pay({.retry = retry::never(), .routing_key = key}); });
  ASSERT_TRUE(eventually([&] { return is_lost.load(); }));
  EXPECT_TRUE(pay({.timeout = 20s, .retry = retry::never(), .home = true}));
  to_.set_fault_hook({});
  clusters_[1].start(0);
}

TEST_F(PlacementTest, RejectsAClusterThatIsListedTwice) {
  start_active_clusters(1);
  client_options twice = options({0});
  twice.cluster_id = ids_[home];
  twice.endpoints.push_back("again=" + clusters_[0].addresses().front());
  client app(twice);
  EXPECT_TRUE(eventually([&] { return has_logged(fmt::format("have the same id {}", ids_[0])); }));
}

TEST(ClusterEndpoints, ComeFromTheEnvironmentAndAreValidated) {
  ::setenv("VOW_ENDPOINTS", "a=a0,a1:7;b=b0", 1);
  client_options options = client_options{}.resolved();
  ::unsetenv("VOW_ENDPOINTS");
  EXPECT_THAT(options.endpoints, ::testing::ElementsAre("a=a0,a1:7", "b=b0"));
  options.endpoints.emplace_back("c0:7400");
  EXPECT_THAT(error_of([&] { client{options}; }).what(),
              HasSubstr("does not begin with the name of a cluster"));
}

}  // namespace
}  // namespace vow::sdk
