// Tests the guarantees of client::run() with a real cluster and two fake databases.
#include "vow/client.h"

#include <atomic>
#include <barrier>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/support/errors.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using Step = Shelf::Step;

class ClientTest : public World {
 protected:
  // Moves one item between the resources.
  static void move(ShelfResource& from, ShelfResource& to, tx& in) {
    from.in(in).add("thing", -1);
    to.in(in).add("thing", 1);
  }

  Shelf stock_shelf_;
  Shelf order_shelf_;
};

class OneClient : public ClientTest {
 protected:
  OneClient() { connect(client_); }
  void expect_moved(int times) {
    EXPECT_EQ(stock_shelf_.stock("thing"), -times);
    EXPECT_EQ(order_shelf_.stock("thing"), times);
    EXPECT_EQ(stock_shelf_.prepared() + order_shelf_.prepared(), 0u);
  }

  client client_{options()};
  ShelfResource stock_{client_, "stock-db", stock_shelf_};
  ShelfResource orders_{client_, "orders-db", order_shelf_};
};

// A stop request prevents new work, but the caller still needs the outcome of a commit in flight.
TEST_F(OneClient, AwaitsInFlightCommitWhenStopped) {
  for (int i = 0; i < 20; ++i) {
    std::stop_source stop;
    order_shelf_.fails([&](Step step, const std::string&) {
      if (step == Step::prepare) stop.request_stop();
    });
    client_.run("move", {.stop = stop.get_token()}, [&](tx& in) { move(stock_, orders_, in); });
  }
  order_shelf_.fails({});
  expect_moved(20);
}

TEST_F(OneClient, CommitsBothOrNeither) {
  const int answer = client_.run("move", [&](tx& in) {
    move(stock_, orders_, in);
    return 7;
  });
  EXPECT_EQ(answer, 7);
  expect_moved(1);
  EXPECT_THROW(client_.run("move",
                           [&](tx& in) {
                             move(stock_, orders_, in);
                             throw std::logic_error("application error");
                           }),
               std::logic_error);
  expect_moved(1);
}

TEST_F(OneClient, ReportsFinishedBranches) {
  for (int i = 0; i < 100; ++i) client_.run("move", [&](tx& in) { move(stock_, orders_, in); });
  expect_moved(100);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

TEST_F(OneClient, SkipsCoordinatorIfNothingWasWritten) {
  client_.run("look", [&](tx& in) { (void)stock_.in(in); });
  client_.run("nothing", [](tx&) {});
  EXPECT_EQ(cell_.figures().votes, 0u);
}

TEST_F(OneClient, CommitsAlongsideReadOnlyBranch) {
  client_.run("take", [&](tx& in) {
    (void)orders_.in(in);
    stock_.in(in).add("thing", -1);
  });
  EXPECT_EQ(stock_shelf_.stock("thing"), -1);
  EXPECT_EQ(cell_.figures().votes, 1u);
}

TEST_F(OneClient, RollsBackIfPrepareFails) {
  order_shelf_.fails([](Step step, const std::string&) {
    if (step == Step::prepare) throw std::runtime_error("disk full");
  });
  EXPECT_THROW(client_.run("move", [&](tx& in) { move(stock_, orders_, in); }), std::runtime_error);
  expect_moved(0);
}

TEST_F(OneClient, RetriesTransientErrors) {
  std::atomic<int> deadlocks{2};
  order_shelf_.fails([&](Step step, const std::string&) {
    if (step == Step::work && deadlocks-- > 0) throw std::runtime_error("deadlock");
  });
  int attempts = 0;
  client_.run("move", [&](tx& in) {
    ++attempts;
    move(stock_, orders_, in);
  });
  EXPECT_EQ(attempts, 3);
  expect_moved(1);

  deadlocks = 100;
  attempts = 0;
  const auto last = client_.try_run("move", {.retry = retry::exponential(4, 1ms)}, [&](tx& in) {
    ++attempts;
    move(stock_, orders_, in);
  });
  EXPECT_EQ(attempts, 4);
  EXPECT_TRUE(!last.ok() && last.error().retryable()) << "driver errors must be wrapped in vow::error";
  expect_moved(1);
}

TEST_F(OneClient, RetriesPhaseTwoInBackground) {
  std::atomic<bool> down{true};
  order_shelf_.fails([&](Step step, const std::string&) {
    if (step == Step::commit && down) throw std::runtime_error("the database is down");
  });
  client_.run("move", [&](tx& in) { move(stock_, orders_, in); });
  EXPECT_EQ(stock_shelf_.stock("thing"), -1);
  EXPECT_EQ(order_shelf_.prepared(), 1u);
  down = false;
  EXPECT_TRUE(eventually([&] { return order_shelf_.prepared() == 0; }));
  expect_moved(1);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

TEST_F(OneClient, KeepsBranchesPreparedWhileOutcomeIsUnknown) {
  std::size_t stopped = 0;
  order_shelf_.fails([&](Step step, const std::string&) {
    if (step == Step::prepare) stopped = cell_.stop_leader();
  });
  const auto result = client_.try_run("move", {.timeout = 2s, .outcome_timeout = 50ms},
                                      [&](tx& in) { move(stock_, orders_, in); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-2008");
  EXPECT_EQ(result.error().outcome(), outcome::unknown);
  EXPECT_FALSE(result.error().retryable());
  EXPECT_EQ(stock_shelf_.prepared() + order_shelf_.prepared(), 2u);

  order_shelf_.fails({});
  cell_.start(stopped);
  EXPECT_TRUE(eventually([&] { return stock_shelf_.prepared() + order_shelf_.prepared() == 0; }));
  EXPECT_EQ(client_.wait(result.error().xid(), 5s), outcome::rolled_back);
  expect_moved(0);
}

TEST_F(OneClient, RollsBackPreparedBranchWithoutVote) {
  std::string xid;
  client_.run("look", [&](tx& in) { xid = in.xid(); });
  stock_shelf_.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return stock_shelf_.prepared() == 0; }));
  EXPECT_EQ(client_.wait(xid, 5s), outcome::rolled_back);
  expect_moved(0);
}

TEST_F(OneClient, RecoversDatabasesIndependently) {
  std::string xid;
  client_.run("look", [&](tx& in) { xid = in.xid(); });
  std::atomic<bool> hangs{true};
  std::atomic<int> waiting{0};
  stock_shelf_.fails([&](Step step, const std::string&) {
    if (step != Step::rollback) return;
    ++waiting;
    while (hangs) std::this_thread::sleep_for(1ms);
  });
  stock_shelf_.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return waiting > 0; }));
  order_shelf_.prepare(preparation{xid, "c", 1}.name(), {{"thing", 1'000}});
  EXPECT_TRUE(eventually([&] { return order_shelf_.prepared() == 0; }));
  hangs = false;
  EXPECT_TRUE(eventually([&] { return stock_shelf_.prepared() == 0; }));
}

// A process that restarts right after a crash must not wait a full recovery interval.
TEST_F(OneClient, RescansAtStartupForYoungBranches) {
  std::string xid;
  client_.run("look", [&](tx& in) { xid = in.xid(); });
  Shelf left(Shelf::Ages::as_they_are);
  left.prepare(preparation{xid, "b", 1}.name(), {{"thing", 1'000}});
  client_options seldom = options("seldom");
  seldom.recovery_interval = std::chrono::hours(1);
  seldom.recovery_age = std::chrono::seconds(1);
  client again(seldom);
  connect(again);
  const ShelfResource found(again, "left-db", left);
  EXPECT_TRUE(eventually([&] { return left.prepared() == 0; }));
}

TEST_F(OneClient, PreparesAndCommitsInParallel) {
  std::barrier<> both(2);
  for (Shelf* shelf : {&stock_shelf_, &order_shelf_}) {
    shelf->fails([&both](Step step, const std::string&) {
      if (step == Step::prepare || step == Step::commit) both.arrive_and_wait();
    });
  }
  client_.run("move", [&](tx& in) { move(stock_, orders_, in); });  // hangs unless both run in parallel
  expect_moved(1);
}

TEST_F(OneClient, RecoverySkipsBranchBeingPrepared) {
  order_shelf_.fails([this](Step step, const std::string&) {
    if (step != Step::prepared) return;
    // Recovery sees the branch as an hour old. It has processed the branch once the second scan from now
    // starts.
    const int before = order_shelf_.looks;
    EXPECT_TRUE(eventually([&] { return order_shelf_.looks > before + 1; }));
  });
  int times = 0;
  client_.run("move", [&](tx& in) {
    ++times;
    move(stock_, orders_, in);
  });
  EXPECT_EQ(times, 1);
  expect_moved(1);
}

TEST_F(OneClient, WaitReturnsOutcome) {
  std::string committed;
  client_.run("move", [&](tx& in) {
    committed = in.xid();
    move(stock_, orders_, in);
  });
  EXPECT_EQ(client_.wait(committed, 5s), outcome::committed);
}

// The coordinator presumes that an unknown transaction is rolled back. A transaction whose xid the
// application has read must therefore not use one-phase commit.
TEST_F(OneClient, NeverMisreportsOnePhaseCommit) {
  stock_shelf_.commits_alone = true;
  client elsewhere(options("elsewhere"));
  client_.run("take", [&](tx& in) { stock_.in(in).add("thing", -1); });
  ASSERT_NE(stock_shelf_.last_alone(), "") << "one-phase commit was not used";
  EXPECT_EQ(elsewhere.wait(stock_shelf_.last_alone(), 50ms), outcome::unknown);

  stock_shelf_.recorded_alone("");
  std::string xid;
  client_.run("take", [&](tx& in) {
    xid = in.xid();
    stock_.in(in).add("thing", -1);
  });
  EXPECT_EQ(stock_shelf_.last_alone(), "");
  EXPECT_EQ(elsewhere.wait(xid, 5s), outcome::committed);
}

TEST_F(OneClient, RejectsWorkAfterDeadline) {
  const auto result = client_.try_run("slow", {.timeout = 2s, .retry = retry::never()}, [&](tx& in) {
    eventually([&] { return std::chrono::steady_clock::now() > in.deadline(); });
    move(stock_, orders_, in);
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
      for (int n = 0; n < 50; ++n) client_.run("move", [&](tx& in) { move(stock_, orders_, in); });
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
      client_.run("move", [&](tx& in) { move(stock_, orders_, in); });
      ++moved;
    }
  });
  for (int i = 0; i < 3; ++i) {
    const int before = moved;
    ASSERT_TRUE(eventually([&] { return moved > before + 10; }));
    const std::size_t stopped = cell_.stop_leader();
    cell_.start(stopped);
  }
  stopping = true;
  mover.join();
  EXPECT_TRUE(eventually([&] { return stock_shelf_.prepared() + order_shelf_.prepared() == 0; }));
  expect_moved(moved);
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

// Single-database and read-only transactions do not need the coordinator.
TEST_F(OneClient, RunsLocalTransactionsWithoutCoordinator) {
  stock_shelf_.commits_alone = order_shelf_.commits_alone = true;
  const std::size_t stopped = cell_.stop_leader();
  const auto has_noticed = [&] {
    try {
      (void)client_.begin("see", {.timeout = 20ms});
    } catch (const unavailable&) {
      return true;
    }
    return false;
  };
  ASSERT_TRUE(eventually(has_noticed));
  int attempts = 0;
  const auto take = [&](tx& in) {
    ++attempts;
    stock_.in(in).add("thing", -1);
  };
  client_.run("take", take);
  client_.run("take", take);
  EXPECT_EQ(attempts, 2);
  EXPECT_EQ(stock_shelf_.stock("thing"), -2);
  client_.run("look", [&](tx& in) { (void)orders_.in(in); });

  // A transaction that needs the coordinator waits for it and is retried with an xid that the coordinator
  // knows.
  const auto result = client_.try_run("move", {.timeout = 300ms, .retry = retry::never()},
                                      [&](tx& in) { move(stock_, orders_, in); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5001");
  // This holds even if the application swallows the error from the second database, because it would have
  // written there if a coordinator had been available.
  const auto go_on = [&](tx& in) {
    stock_.in(in).add("thing", -1);
    try {
      orders_.in(in).add("thing", 1);
    } catch (...) {
    }
  };
  EXPECT_FALSE(client_.try_run("move", {.timeout = 300ms, .retry = retry::never()}, go_on).ok());
  EXPECT_EQ(stock_shelf_.stock("thing"), -2);
  EXPECT_EQ(stock_shelf_.prepared() + order_shelf_.prepared(), 0u);
  cell_.start(stopped);
  client_.run("move", [&](tx& in) { move(stock_, orders_, in); });
  EXPECT_EQ(stock_shelf_.stock("thing"), -3);
  EXPECT_EQ(order_shelf_.stock("thing"), 1);
}

TEST_F(OneClient, RejectsDuplicateResourceName) {
  EXPECT_THROW(ShelfResource(client_, "stock-db", stock_shelf_), misuse);
}

TEST_F(ClientTest, ReportsUnreachableCoordinator) {
  auto nowhere = options();
  nowhere.coordinators = {"127.0.0.1:1"};
  client lonely(nowhere);
  std::string why;
  EXPECT_TRUE(eventually([&] {
    const auto result =
        lonely.try_run("move", {.timeout = 100ms, .retry = retry::never()}, [](tx& in) { (void)in.call(); });
    EXPECT_EQ(result.error().code(), "VOW-5001");
    why = result.error().what();
    return why.find("127.0.0.1:1") != std::string::npos;
  })) << why;
}

TEST_F(ClientTest, RecoversBranchesOfPreviousProcess) {
  // The transaction commits, but the process exits before phase two succeeds.
  {
    client first(options());
    ShelfResource stock(first, "stock-db", stock_shelf_);
    ShelfResource orders(first, "orders-db", order_shelf_);
    for (Shelf* shelf : {&stock_shelf_, &order_shelf_}) {
      shelf->fails([](Step step, const std::string&) {
        if (step == Step::commit) throw std::runtime_error("this process is about to die");
      });
    }
    first.run("move", [&](tx& in) { move(stock, orders, in); });
  }
  // Add a branch of another cluster, which recovery must ignore.
  stock_shelf_.fails({});
  order_shelf_.fails({});
  const std::size_t left = stock_shelf_.prepared() + order_shelf_.prepared();
  EXPECT_EQ(left, 2u);
  stock_shelf_.prepare(preparation{std::string(40, '0'), "b", 1}.name(), {{"thing", 1'000}});

  client second(options());
  ShelfResource stock(second, "stock-db", stock_shelf_);
  ShelfResource orders(second, "orders-db", order_shelf_);
  EXPECT_TRUE(eventually([&] { return stock_shelf_.prepared() == 1 && order_shelf_.prepared() == 0; }));
  EXPECT_EQ(stock_shelf_.stock("thing"), -1);
  EXPECT_EQ(order_shelf_.stock("thing"), 1);
}

TEST_F(ClientTest, ReleasesBranchesWithTheirResource) {
  client client(options());
  stock_shelf_.fails([](Step step, const std::string&) {
    if (step == Step::commit) throw std::runtime_error("the database is down");
  });
  auto one = std::make_unique<ShelfResource>(client, "stock-db", stock_shelf_);
  client.run("take", [&](tx& in) { one->in(in).add("thing", -1); });
  EXPECT_EQ(ShelfBranch::alive, 1);
  one.reset();
  EXPECT_EQ(ShelfBranch::alive, 0);
  EXPECT_EQ(stock_shelf_.prepared(), 1u);
}

TEST_F(ClientTest, ReportsRollbackWhenOverloaded) {
  testing::CellInProcess full(1, directory_.path() + "/full",
                              [](server::ServeConfig& config) { config.transactions.open_max = 1; });
  auto there = options();
  there.coordinators = full.addresses();
  client client(there);
  ShelfResource stock(client, "stock-db", stock_shelf_);
  // Another transaction takes the only slot, so this one is rejected and its rollback is certain.
  const auto result = client.try_run("take", {.retry = retry::never()}, [&](tx& in) {
    stock.in(in).add("thing", -1);
    full.on_loop([&](services::Coordinator& coordinator) {
      txn::Vote vote;
      vote.xid = coordinator.transactions().begin(60).value().xid;
      vote.preparation = {*txn::BranchName::from("b"), txn::Nonce(1)};
      vote.resource = "elsewhere";
      EXPECT_EQ(coordinator.transactions().vote(vote).verdict, txn::Verdict::taken);
    });
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-2130") << result.error().what();
  EXPECT_NE(std::string(result.error().what()).find("transactions.open_max"), std::string::npos);
  EXPECT_EQ(result.error().outcome(), outcome::rolled_back);
  EXPECT_TRUE(result.error().retryable());
  EXPECT_EQ(stock_shelf_.prepared(), 0u);
}

TEST(Failures, OnlyRollbackVerdictMeansRolledBack) {
  for (int verdict = 2; verdict <= 12; ++verdict) {
    wire::Answer answer;
    answer.verdict = static_cast<wire::Verdict::type>(verdict);
    try {
      throw_verdict(answer, "xid", "name");
    } catch (const error& why) {
      const bool is_final = answer.verdict == wire::Verdict::rolled_back;
      EXPECT_EQ(why.outcome(), is_final ? outcome::rolled_back : outcome::unknown) << verdict;
      EXPECT_TRUE(is_final || !why.retryable()) << verdict;
    }
  }
}

// The connection belongs to the parent, which may still be using it.
TEST_F(ClientTest, ForkedChildDoesNotFinishParentTransaction) {
  client parent(options());
  ShelfResource stock(parent, "stock-db", stock_shelf_);
  tx in = parent.begin("take");
  stock.in(in).add("thing", -1);
  EXPECT_EXIT(
      {
        stock_shelf_.fails([](Step, const std::string&) { std::_Exit(1); });
        const bool is_refused = [&] {
          try {
            parent.commit(in);
            return false;
          } catch (const misuse&) {
            return true;
          }
        }();
        parent.rollback(in);
        std::_Exit(is_refused ? 0 : 2);
      },
      ::testing::ExitedWithCode(0), "");
  parent.commit(in);
  EXPECT_EQ(stock_shelf_.stock("thing"), -1);
}

TEST_F(ClientTest, RejectsUseInForkedChild) {
  auto parent = std::make_unique<client>(options());
  auto stock = std::make_unique<ShelfResource>(*parent, "stock-db", stock_shelf_);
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
