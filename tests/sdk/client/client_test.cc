// Tests the guarantees of client::run() with a real cluster and two fake databases.
#include "vow/client.h"

#include <atomic>
#include <barrier>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/state/txn/open_transactions.h"
#include "participant-sdk/cpp/support/errors.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using Step = FakeStore::Step;

class ClientTest : public ClusterFixture {
 protected:
  // Moves one item between the resources.
  static void move(FakeResource& from, FakeResource& to, tx& txn) {
    from.enlist(txn).add("thing", -1);
    to.enlist(txn).add("thing", 1);
  }

  FakeStore stock_store_;
  FakeStore order_store_;
};

class OneClient : public ClientTest {
 protected:
  OneClient() { connect(client_); }
  void expect_moved(int times) {
    EXPECT_EQ(stock_store_.stock("thing"), -times);
    EXPECT_EQ(order_store_.stock("thing"), times);
    EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 0u);
  }

  client client_{options()};
  FakeResource stock_{client_, "stock-db", stock_store_};
  FakeResource orders_{client_, "orders-db", order_store_};
};

// A stop request prevents new work, but the caller still needs the outcome of a commit in flight.
TEST_F(OneClient, AwaitsInFlightCommitWhenStopped) {
  for (int i = 0; i < 20; ++i) {
    std::stop_source stop;
    order_store_.set_fault_hook([&](Step step, const std::string&) {
      if (step == Step::prepare) stop.request_stop();
    });
    client_.run("move", {.stop = stop.get_token()}, [&](tx& txn) { move(stock_, orders_, txn); });
  }
  order_store_.set_fault_hook({});
  expect_moved(20);
}

TEST_F(OneClient, CommitsBothOrNeither) {
  const int value = client_.run("move", [&](tx& txn) {
    move(stock_, orders_, txn);
    return 7;
  });
  EXPECT_EQ(value, 7);
  expect_moved(1);
  EXPECT_THROW(client_.run("move",
                           [&](tx& txn) {
                             move(stock_, orders_, txn);
                             throw std::logic_error("application error");
                           }),
               std::logic_error);
  expect_moved(1);
}

TEST_F(OneClient, ReportsFinishedBranches) {
  for (int i = 0; i < 100; ++i) client_.run("move", [&](tx& txn) { move(stock_, orders_, txn); });
  expect_moved(100);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

TEST_F(OneClient, SkipsCoordinatorIfNothingWasWritten) {
  client_.run("look", [&](tx& txn) { (void)stock_.enlist(txn); });
  client_.run("nothing", [](tx&) {});
  EXPECT_EQ(cluster_.stats().votes, 0u);
}

TEST_F(OneClient, CommitsAlongsideReadOnlyBranch) {
  client_.run("take", [&](tx& txn) {
    (void)orders_.enlist(txn);
    stock_.enlist(txn).add("thing", -1);
  });
  EXPECT_EQ(stock_store_.stock("thing"), -1);
  EXPECT_EQ(cluster_.stats().votes, 1u);
}

TEST_F(OneClient, RollsBackIfPrepareFails) {
  order_store_.set_fault_hook([](Step step, const std::string&) {
    if (step == Step::prepare) throw std::runtime_error("disk full");
  });
  EXPECT_THROW(client_.run("move", retrying, [&](tx& txn) { move(stock_, orders_, txn); }),
               std::runtime_error);
  expect_moved(0);
}

TEST_F(OneClient, RetriesTransientErrors) {
  std::atomic<int> deadlocks{2};
  order_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step == Step::work && deadlocks-- > 0) throw std::runtime_error("deadlock");
  });
  int attempts = 0;
  client_.run("move", retrying, [&](tx& txn) {
    ++attempts;
    move(stock_, orders_, txn);
  });
  EXPECT_EQ(attempts, 3);
  expect_moved(1);

  deadlocks = 100;
  attempts = 0;
  const auto last = client_.try_run("move", {.retry = retry::exponential(4, 1ms)}, [&](tx& txn) {
    ++attempts;
    move(stock_, orders_, txn);
  });
  EXPECT_EQ(attempts, 4);
  EXPECT_TRUE(!last.ok() && last.error().retryable()) << "driver errors must be wrapped in vow::error";
  expect_moved(1);
}

TEST_F(OneClient, SendsLabelsAndLinksARetryToTheFirstAttempt) {
  std::atomic<int> deadlocks{1};
  order_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step == Step::work && deadlocks-- > 0) throw std::runtime_error("deadlock");
  });
  std::vector<std::string> xids;
  client_.run("move", {.retry = retrying.retry, .labels = {{"order", "4711"}}}, [&](tx& txn) {
    xids.push_back(txn.xid());
    move(stock_, orders_, txn);
  });
  ASSERT_EQ(xids.size(), 2u);
  std::vector<std::string> labels;
  cluster_.on_loop([&](services::Coordinator& coordinator) {
    labels = coordinator.status().show(*vow::txn::parse_xid(xids[1])).value().labels;
  });
  EXPECT_THAT(labels, ::testing::ElementsAre("order=4711", "retry_of=" + xids[0]));
  EXPECT_THROW((void)client_.begin("move", {.labels = {{"an order", "4711"}}}), misuse);
}

TEST_F(OneClient, RetriesPhaseTwoInBackground) {
  std::atomic<bool> down{true};
  order_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step == Step::commit && down) throw std::runtime_error("the database is down");
  });
  client_.run("move", retrying, [&](tx& txn) { move(stock_, orders_, txn); });
  EXPECT_EQ(stock_store_.stock("thing"), -1);
  EXPECT_EQ(order_store_.prepared(), 1u);
  down = false;
  EXPECT_TRUE(eventually([&] { return order_store_.prepared() == 0; }));
  expect_moved(1);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

TEST_F(OneClient, KeepsBranchesPreparedWhileOutcomeIsUnknown) {
  std::size_t stopped = 0;
  order_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step == Step::prepare) stopped = cluster_.stop_leader();
  });
  const auto result = client_.try_run("move", {.timeout = 2s, .outcome_timeout = 50ms},
                                      [&](tx& txn) { move(stock_, orders_, txn); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-2008");
  EXPECT_EQ(result.error().outcome(), outcome::unknown);
  EXPECT_FALSE(result.error().retryable());
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 2u);

  order_store_.set_fault_hook({});
  cluster_.start(stopped);
  EXPECT_TRUE(eventually([&] { return stock_store_.prepared() + order_store_.prepared() == 0; }));
  EXPECT_EQ(client_.wait_for_outcome(result.error().xid(), 5s), outcome::rolled_back);
  expect_moved(0);
}

TEST_F(OneClient, RollsBackPreparedBranchWithoutVote) {
  std::string xid;
  client_.run("look", {.timeout = 2s}, [&](tx& txn) { xid = txn.xid(); });
  stock_store_.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return stock_store_.prepared() == 0; }));
  EXPECT_EQ(client_.wait_for_outcome(xid, 5s), outcome::rolled_back);
  expect_moved(0);
}

TEST_F(OneClient, RecoversDatabasesIndependently) {
  std::string xid;
  client_.run("look", {.timeout = 2s}, [&](tx& txn) { xid = txn.xid(); });
  std::atomic<bool> hangs{true};
  std::atomic<int> waiting{0};
  stock_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step != Step::rollback) return;
    ++waiting;
    while (hangs) std::this_thread::sleep_for(1ms);
  });
  stock_store_.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return waiting > 0; }));
  order_store_.prepare(preparation{xid, "c", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return order_store_.prepared() == 0; }));
  hangs = false;
  EXPECT_TRUE(eventually([&] { return stock_store_.prepared() == 0; }));
}

// A process that restarts right after a crash must not wait a full recovery interval.
TEST_F(OneClient, RescansAtStartupForYoungBranches) {
  std::string xid;
  {
    // No scan rolls back a transaction whose initiator is still connected.
    client predecessor(options("predecessor"));
    predecessor.run("look", retrying, [&](tx& txn) { xid = txn.xid(); });
  }

  FakeStore orphan_store(FakeStore::Ages::actual);
  orphan_store.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  client_options rare_recovery = options("seldom");
  rare_recovery.recovery_interval = std::chrono::hours(1);
  rare_recovery.recovery_age = std::chrono::seconds(1);
  client restarted(rare_recovery);
  connect(restarted);
  const FakeResource recovered(restarted, "left-db", orphan_store);
  EXPECT_TRUE(eventually([&] { return orphan_store.prepared() == 0; }));
}

TEST_F(OneClient, PreparesAndCommitsInParallel) {
  std::barrier<> barrier(2);
  for (FakeStore* store : {&stock_store_, &order_store_}) {
    store->set_fault_hook([&barrier](Step step, const std::string&) {
      if (step == Step::prepare || step == Step::commit) barrier.arrive_and_wait();
    });
  }
  client_.run("move", [&](tx& txn) { move(stock_, orders_, txn); });  // hangs unless both run in parallel
  expect_moved(1);
}

TEST_F(OneClient, RecoverySkipsBranchBeingPrepared) {
  order_store_.set_fault_hook([this](Step step, const std::string&) {
    if (step != Step::prepared) return;
    // Recovery sees the branch as an hour old. It has processed the branch once the second scan from now
    // starts.
    const int before = order_store_.scans;
    EXPECT_TRUE(eventually([&] { return order_store_.scans > before + 1; }));
  });
  int times = 0;
  client_.run("move", [&](tx& txn) {
    ++times;
    move(stock_, orders_, txn);
  });
  EXPECT_EQ(times, 1);
  expect_moved(1);
}

TEST_F(OneClient, WaitReturnsOutcome) {
  std::string committed;
  client_.run("move", [&](tx& txn) {
    committed = txn.xid();
    move(stock_, orders_, txn);
  });
  EXPECT_EQ(client_.wait_for_outcome(committed, 5s), outcome::committed);
}

// The coordinator presumes that an unknown transaction is rolled back. A transaction whose xid the
// application has read must therefore not use one-phase commit.
TEST_F(OneClient, NeverMisreportsOnePhaseCommit) {
  stock_store_.supports_one_phase = true;
  client observer(options("elsewhere"));
  client_.run("take", [&](tx& txn) { stock_.enlist(txn).add("thing", -1); });
  ASSERT_NE(stock_store_.last_one_phase_xid(), "") << "one-phase commit was not used";
  EXPECT_EQ(observer.wait_for_outcome(stock_store_.last_one_phase_xid(), 50ms), outcome::unknown);

  stock_store_.set_last_one_phase_xid("");
  std::string xid;
  client_.run("take", [&](tx& txn) {
    xid = txn.xid();
    stock_.enlist(txn).add("thing", -1);
  });
  EXPECT_EQ(stock_store_.last_one_phase_xid(), "");
  EXPECT_EQ(observer.wait_for_outcome(xid, 5s), outcome::committed);
}

TEST_F(OneClient, RejectsWorkAfterDeadline) {
  const auto result = client_.try_run("slow", {.timeout = 2s, .retry = retry::never()}, [&](tx& txn) {
    eventually([&] { return std::chrono::steady_clock::now() > txn.deadline(); });
    move(stock_, orders_, txn);
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5006");
  EXPECT_EQ(result.error().outcome(), outcome::rolled_back);
  EXPECT_THAT(result.error().what(), HasSubstr("stock-db"));
  expect_moved(0);
}

TEST_F(OneClient, SupportsConcurrentThreads) {
  std::vector<std::thread> threads;
  for (int i = 0; i < 16; ++i) {
    threads.emplace_back([&] {
      for (int n = 0; n < 50; ++n)
        client_.run("move", retrying, [&](tx& txn) { move(stock_, orders_, txn); });
    });
  }
  for (std::thread& thread : threads) thread.join();
  expect_moved(800);
}

TEST_F(OneClient, SurvivesLeaderChanges) {
  std::atomic<bool> stopping{false};
  std::atomic<int> moved{0};
  std::thread mover([&] {
    while (!stopping) {
      client_.run("move", retrying, [&](tx& txn) { move(stock_, orders_, txn); });
      ++moved;
    }
  });
  for (int i = 0; i < 3; ++i) {
    const int before = moved;
    ASSERT_TRUE(eventually([&] { return moved > before + 10; }));
    const std::size_t stopped = cluster_.stop_leader();
    cluster_.start(stopped);
  }
  stopping = true;
  mover.join();
  EXPECT_TRUE(eventually([&] { return stock_store_.prepared() + order_store_.prepared() == 0; }));
  expect_moved(moved);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

// Single-database and read-only transactions do not need the coordinator.
TEST_F(OneClient, RunsLocalTransactionsWithoutCoordinator) {
  stock_store_.supports_one_phase = order_store_.supports_one_phase = true;
  const std::size_t stopped = cluster_.stop_leader();
  const auto is_unavailable = [&] {
    try {
      (void)client_.begin("see", {.timeout = 20ms});
    } catch (const unavailable&) {
      return true;
    }
    return false;
  };
  ASSERT_TRUE(eventually(is_unavailable));
  int attempts = 0;
  const auto take = [&](tx& txn) {
    ++attempts;
    stock_.enlist(txn).add("thing", -1);
  };
  client_.run("take", retrying, take);
  client_.run("take", {.timeout = 300ms}, take);  // Without retries, it first waits for the coordinator.
  EXPECT_EQ(attempts, 2);
  EXPECT_EQ(stock_store_.stock("thing"), -2);
  client_.run("look", retrying, [&](tx& txn) { (void)orders_.enlist(txn); });

  // A transaction that needs the coordinator fails. With retries, it first waits for another attempt.
  for (const retry& policy : {retry::never(), retrying.retry}) {
    const auto result = client_.try_run("move", {.timeout = 300ms, .retry = policy},
                                        [&](tx& txn) { move(stock_, orders_, txn); });
    ASSERT_FALSE(result.ok());
    EXPECT_EQ(result.error().code(), "VOW-5001");
  }

  // This holds even if the application swallows the error from the second database, because it would have
  // written there if a coordinator had been available.
  const auto ignore_error = [&](tx& txn) {
    stock_.enlist(txn).add("thing", -1);
    try {
      orders_.enlist(txn).add("thing", 1);
    } catch (...) {
    }
  };
  EXPECT_FALSE(client_.try_run("move", {.timeout = 300ms, .retry = retry::never()}, ignore_error).ok());
  EXPECT_EQ(stock_store_.stock("thing"), -2);
  EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 0u);
  cluster_.start(stopped);
  client_.run("move", [&](tx& txn) { move(stock_, orders_, txn); });
  EXPECT_EQ(stock_store_.stock("thing"), -3);
  EXPECT_EQ(order_store_.stock("thing"), 1);
}

TEST_F(OneClient, RejectsDuplicateResourceName) {
  EXPECT_THROW(FakeResource(client_, "stock-db", stock_store_), misuse);
}

TEST_F(ClientTest, ReportsUnreachableCoordinator) {
  auto unreachable = options();
  unreachable.endpoints = {"127.0.0.1:1"};
  client isolated(unreachable);
  std::string message;
  EXPECT_TRUE(eventually([&] {
    const auto result = isolated.try_run("move", {.timeout = 100ms, .retry = retry::never()},
                                         [](tx& txn) { (void)txn.call(); });
    EXPECT_EQ(result.error().code(), "VOW-5001");
    message = result.error().what();
    return message.find("127.0.0.1:1") != std::string::npos;
  })) << message;
}

TEST_F(ClientTest, RecoversBranchesOfPreviousProcess) {
  // The transaction commits, but the process exits before phase two succeeds.
  {
    client first(options());
    FakeResource stock(first, "stock-db", stock_store_);
    FakeResource orders(first, "orders-db", order_store_);
    for (FakeStore* store : {&stock_store_, &order_store_}) {
      store->set_fault_hook([](Step step, const std::string&) {
        if (step == Step::commit) throw std::runtime_error("this process is about to die");
      });
    }
    first.run("move", [&](tx& txn) { move(stock, orders, txn); });
  }
  // Add a branch of another cluster, which recovery must ignore.
  stock_store_.set_fault_hook({});
  order_store_.set_fault_hook({});
  const std::size_t orphans = stock_store_.prepared() + order_store_.prepared();
  EXPECT_EQ(orphans, 2u);
  stock_store_.prepare(preparation{std::string(40, '0'), "b", 1}.name(), {{"thing", 1'000}});

  client second(options());
  FakeResource stock(second, "stock-db", stock_store_);
  FakeResource orders(second, "orders-db", order_store_);
  EXPECT_TRUE(eventually([&] { return stock_store_.prepared() == 1 && order_store_.prepared() == 0; }));
  EXPECT_EQ(stock_store_.stock("thing"), -1);
  EXPECT_EQ(order_store_.stock("thing"), 1);
}

TEST_F(ClientTest, ReleasesBranchesWithTheirResource) {
  client client(options());
  stock_store_.set_fault_hook([](Step step, const std::string&) {
    if (step == Step::commit) throw std::runtime_error("the database is down");
  });
  auto stock = std::make_unique<FakeResource>(client, "stock-db", stock_store_);
  client.run("take", [&](tx& txn) { stock->enlist(txn).add("thing", -1); });
  EXPECT_EQ(FakeBranch::alive, 1);
  stock.reset();
  EXPECT_EQ(FakeBranch::alive, 0);
  EXPECT_EQ(stock_store_.prepared(), 1u);
}

TEST_F(ClientTest, ReportsRollbackWhenOverloaded) {
  testing::InProcessCluster full(1, directory_.path() + "/full", [](server::ServeConfig& config) {
    config.memory.shares.open = txn::weight_bytes;
  });
  auto full_options = options();
  full_options.endpoints = full.addresses();
  client client(full_options);
  FakeResource stock(client, "stock-db", stock_store_);
  // Another transaction takes the only slot, so this one is rejected and its rollback is certain.
  const auto result = client.try_run("take", {.retry = retry::never()}, [&](tx& txn) {
    stock.enlist(txn).add("thing", -1);
    full.on_loop([&](services::Coordinator& coordinator) {
      txn::Vote vote;
      vote.xid = coordinator.transactions().begin(60).value().xid;
      vote.preparation = {*txn::BranchName::parse("b"), txn::Nonce(1)};
      vote.resource = "elsewhere";
      EXPECT_EQ(coordinator.transactions().vote(vote).verdict, txn::Verdict::accepted);
    });
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-2130") << result.error().what();
  EXPECT_NE(std::string(result.error().what()).find("budget.open"), std::string::npos);
  EXPECT_EQ(result.error().outcome(), outcome::rolled_back);
  EXPECT_TRUE(result.error().retryable());
  EXPECT_EQ(stock_store_.prepared(), 0u);
}

TEST(Failures, OnlyRollbackVerdictMeansRolledBack) {
  for (int verdict = 2; verdict <= 12; ++verdict) {
    wire::TransactionResponse response;
    response.verdict = static_cast<wire::Verdict::type>(verdict);
    try {
      throw_verdict(response, "xid", "name");
    } catch (const error& e) {
      const bool is_final = response.verdict == wire::Verdict::rolled_back;
      EXPECT_EQ(e.outcome(), is_final ? outcome::rolled_back : outcome::unknown) << verdict;
      EXPECT_TRUE(is_final || !e.retryable()) << verdict;
      EXPECT_EQ(e.info().message.find("not committed") != std::string::npos, is_final) << e.what();
      EXPECT_EQ(e.code() == "VOW-2008", !is_final && response.verdict != wire::Verdict::forgotten)
          << e.what();
    }
  }
}

// The connection belongs to the parent, which may still be using it.
TEST_F(ClientTest, ForkedChildDoesNotFinishParentTransaction) {
  client parent(options());
  FakeResource stock(parent, "stock-db", stock_store_);
  tx txn = parent.begin("take");
  stock.enlist(txn).add("thing", -1);
  EXPECT_EXIT(
      {
        stock_store_.set_fault_hook([](Step, const std::string&) { std::_Exit(1); });
        const bool is_rejected = [&] {
          try {
            parent.commit(txn);
            return false;
          } catch (const misuse&) {
            return true;
          }
        }();
        parent.rollback(txn);
        std::_Exit(is_rejected ? 0 : 2);
      },
      ::testing::ExitedWithCode(0), "");
  parent.commit(txn);
  EXPECT_EQ(stock_store_.stock("thing"), -1);
}

TEST_F(ClientTest, RejectsUseInForkedChild) {
  auto parent = std::make_unique<client>(options());
  auto stock = std::make_unique<FakeResource>(*parent, "stock-db", stock_store_);
  EXPECT_EXIT(
      {
        const auto result = parent->try_run("move", run_options{}, [](tx&) {});
        stock.reset();
        parent.reset();
        std::_Exit(!result.ok() && result.error().code() == "VOW-5003" ? 0 : 1);
      },
      ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace vow::sdk
