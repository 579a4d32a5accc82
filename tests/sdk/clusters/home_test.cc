// Tests the features that need the home cluster, and sagas on several clusters.
#include <latch>
#include <thread>

#include "common/types/generated_key.h"
#include "participant-sdk/cpp/support/errors.h"
#include "tests/sdk/clusters/fixture.h"
#include "tests/support/retrying.h"
#include "tests/support/sqlite_query.h"

#include "vow/sqlite.h"

namespace vow::sdk {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr const char* nap = R"({"name": "nap", "steps": [{"name": "a", "wait_for": "wake"}]})";
constexpr const char* booking =
    R"({"name": "booking", "steps": [{"name": "a", "call": "seats/book", "pivot": true}]})";

class HomeTest : public ClustersTest {
 protected:
  HomeTest() { start_active_clusters(3); }

  std::string create_counter(const std::string& name) {
    const std::string path = directory_.path() + '/' + name;
    testing::query_sqlite(path, "create table counter (n int); insert into counter values (0)");
    return path;
  }
  // The lock timeout is 50 s, so only the deadlock detector can resolve the deadlock in time.
  void expect_one_victim(const Indexes& running) {
    client app(options({0, 1, 2}));
    sqlite::resource left(app, "left", create_counter("left"), {.lock_timeout = 50s});
    sqlite::resource right(app, "right", create_counter("right"), {.lock_timeout = 50s});
    ASSERT_TRUE(serves_on(app, "right", running));
    std::latch both(2);
    std::atomic<int> runs{0};
    const auto cross = [&](std::size_t index, sqlite::resource& one, sqlite::resource& other) {
      app.run("cross", {.retry = retrying.retry, .routing_key = key_for(app, index)}, [&](tx& txn) {
        EXPECT_EQ(cluster_of(txn.xid()), index);
        sqlite::run(one.enlist(txn), "update counter set n = n + 1");
        if (runs++ < 2) both.arrive_and_wait();
        sqlite::run(other.enlist(txn), "update counter set n = n + 1");
      });
    };
    const auto begun = std::chrono::steady_clock::now();
    {
      const std::jthread first([&] { cross(1, left, right); });
      const std::jthread second([&] { cross(2, right, left); });
    }
    EXPECT_LT(std::chrono::steady_clock::now() - begun, 20s);
    EXPECT_EQ(runs, 3);
  }

  struct Start {
    std::string id;
    std::string key;
  };
  // Starts the saga "nap" without a key, and stops waiting for the response once the saga runs.
  Start start_in_doubt(client& app, const std::string& routing_key) {
    std::stop_source stop;
    std::string id;
    std::string message;
    {
      client worker(options({0, 1, 2}));
      const auto defined = worker.define_saga("nap", [&](saga& s, const std::string&) {
        if (stop.request_stop()) id = s.id();
        return s.wait_for("wake", 1h);
      });
      message =
          error_of([&] {
            app.start_saga("nap", {}, {.wait = 20s, .stop = stop.get_token(), .routing_key = routing_key});
          })
              .info()
              .message;
    }
    EXPECT_THAT(message, HasSubstr("may or may not have started"));
    const std::size_t begin = message.find('\'') + 1;
    return {id, message.substr(begin, message.find('\'', begin) - begin)};
  }
};

TEST_F(HomeTest, ClientsWithDifferentListsShareLocksAndKeys) {
  client first(options({1, 0})), second(options({2, 0, 1}));
  ASSERT_TRUE(places_on(first, {0, 1}));
  const lock held = first.lock("report");
  EXPECT_FALSE(second.try_lock("report"));
  const std::string id = first.start_saga(nap, {}, {.key = "k", .routing_key = key_for(first, 1)}).id;
  EXPECT_EQ(cluster_of(id), home);
  EXPECT_EQ(second.start_saga(nap, {}, {.key = "k"}).id, id);
  EXPECT_EQ(second.signal_saga(saga_key{"nap", "k"}, "wake"), signal_result::accepted);
  for (const auto& without_home : {options({1}), options({1, 2})}) {
    client third(without_home);
    const error rejection = error_of([&] { (void)third.try_lock("report"); });
    EXPECT_EQ(rejection.code(), "VOW-3011");
    EXPECT_THAT(rejection.what(), HasSubstr(std::to_string(ids_[home])));
    EXPECT_EQ(error_of([&] { third.start_saga(nap, {}, {.key = "k"}); }).code(), "VOW-3011");
  }
}

TEST_F(HomeTest, RejectsAClusterWithAnotherHome) {
  add_cluster([](server::ServeConfig& config) { config.cluster.home = 0; });
  client_options undecided = options({0, 3});
  undecided.cluster_id = 0;
  EXPECT_THAT(error_of([&] { client{undecided}; }).what(), HasSubstr("VOW_CLUSTER_ID"));

  client app(options({3, 1, 0}));
  EXPECT_TRUE(eventually([&] { return has_logged("but this client uses the home"); }));
  EXPECT_TRUE(places_on(app, {0, 1}));
  EXPECT_TRUE(app.try_lock("report"));
}

TEST_F(HomeTest, ResolvesADeadlockBetweenOtherClusters) { expect_one_victim({0, 1, 2}); }

TEST_F(HomeTest, ResolvesADeadlockWhileTheHomeIsDown) {
  clusters_[home].stop(0);
  expect_one_victim({1, 2});
}

TEST_F(HomeTest, OutageFailsOnlyTheWorkThatNeedsItsCluster) {
  clusters_[home].stop(0);
  client_options impatient = options({0, 1});
  impatient.coordinator_timeout = 100ms;
  client app(impatient);
  const auto begin_anywhere = [&] { return app.begin("anywhere", {.timeout = 1h}); };
  ASSERT_TRUE(eventually([&] { return code_of(begin_anywhere).empty(); }));

  EXPECT_EQ(code_of([&] { return app.begin("home", {.timeout = 1h, .home = true}); }), "VOW-5001");
  EXPECT_EQ(code_of([&] { return app.lock("report", {.wait = 1h}); }), "VOW-5001");
  EXPECT_EQ(cluster_of(app.start_saga(nap, {}).id), 1u);

  clusters_[1].stop(0);
  EXPECT_TRUE(eventually([&] { return code_of(begin_anywhere) == "VOW-5001"; }));
  const auto begun = std::chrono::steady_clock::now();
  EXPECT_EQ(code_of([&] { return app.start_saga(nap, {}); }), "VOW-5001");
  EXPECT_LT(std::chrono::steady_clock::now() - begun, 1min);
}

TEST_F(HomeTest, RunMovesToTheHomeForALock) {
  client app(options({0, 1, 2}));
  FakeStore store;
  FakeResource seats(app, "seats", store);
  ASSERT_TRUE(serves_on(app, "seats", {0, 1, 2}));
  const run_options elsewhere{.retry = {.max_attempts = 2}, .routing_key = key_for(app, 1)};
  std::vector<std::size_t> attempts;
  app.run("book", elsewhere, [&](tx& txn) {
    attempts.push_back(cluster_of(txn.xid()));
    seats.enlist(txn).add("booked", 1);
    txn.before_prepare([&] {
      try {
        txn.lock("flight");
      } catch (const std::exception&) {
        // The transaction must not commit without its lock.
      }
    });
  });
  EXPECT_THAT(attempts, ElementsAre(1, home));
  EXPECT_EQ(store.stock("booked"), 1);

  tx fixed = app.begin("book", elsewhere);
  EXPECT_THAT(error_of([&] { fixed.lock("flight"); }).what(), HasSubstr("run_options::home"));
  EXPECT_GT(app.begin("book", {.home = true}).lock("flight"), 0u);
}

TEST_F(HomeTest, RunWithoutRetriesNamesTheOptionForTheHome) {
  client app(options({0, 1, 2}));
  ASSERT_TRUE(places_on(app, {0, 1, 2}));

  int attempts = 0;
  const auto book = [&](tx& txn) {
    ++attempts;
    txn.lock("flight");
  };
  const auto failure = error_of<misuse>([&] { app.run("book", {.routing_key = key_for(app, 1)}, book); });
  EXPECT_EQ(failure.remedy(), "set run_options::home");
  EXPECT_EQ(attempts, 1);
}

TEST_F(HomeTest, ALockWithinANestedRunMovesItsOwnTransaction) {
  client app(options({0, 1, 2}));
  ASSERT_TRUE(places_on(app, {0, 1, 2}));
  std::vector<std::size_t> attempts;
  app.run("outer", {.retry = retrying.retry, .routing_key = key_for(app, 1)}, [&](tx& outer) {
    const without_transaction independent;
    app.run("inner", retrying, [&](tx&) {
      attempts.push_back(cluster_of(outer.xid()));
      if (attempts.size() < 10) outer.lock("flight");
    });
  });
  EXPECT_THAT(attempts, ElementsAre(1, home));
}

TEST_F(HomeTest, TransactionalStepRunsOnceOnTheClusterOfItsSaga) {
  FakeStore store;
  client app(options({0, 1, 2}));
  FakeResource seats(app, "seats", store);
  seats.saga_transaction("book", [&](tx& txn, const branch_info&, std::string&) {
    seats.enlist(txn).add(std::to_string(cluster_of(txn.xid())), 1);
  });
  const auto as_code = app.define_saga(
      "trip", [](saga& s, const std::string&) { return s.step("a", {.call = "seats/book", .pivot = true}); });
  client starter(options({2, 1, 0}));
  ASSERT_TRUE(places_on(starter, {0, 1, 2}));
  for (std::size_t index = 0; index < 3; ++index) {
    const std::string key = key_for(starter, index);
    const auto start = [](tx& txn) { return txn.start_saga(booking); };
    for (const std::string& id : {starter.start_saga("trip", {}, {.routing_key = key}).id,
                                  starter.run("start", {.routing_key = key}, start)}) {
      EXPECT_EQ(cluster_of(id), index);
      const saga_status status = starter.wait_for_saga(id, 20s);
      EXPECT_EQ(status.state, saga_state::completed) << status.reason;
    }
    EXPECT_EQ(store.stock(std::to_string(index)), 2);
  }
}

TEST_F(HomeTest, LockInASagaStepNeedsASagaOnTheHome) {
  client app(options({0, 1, 2}));
  resource seats(app, "seats");
  seats.saga_transaction("book", [](tx& txn, const branch_info&, std::string&) {
    try {
      txn.lock("flight");
    } catch (const misuse& cause) {
      throw refused(cause.what());
    }
  });
  client starter(options({0, 1, 2}));
  ASSERT_TRUE(places_on(starter, {0, 1, 2}));
  const std::string key = key_for(starter, 2);
  EXPECT_THAT(starter.start_saga(booking, {}, {.wait = 20s, .routing_key = key}).reason,
              HasSubstr("saga_options::home"));
  EXPECT_EQ(starter.start_saga(booking, {}, {.wait = 20s, .routing_key = key, .home = true}).state,
            saga_state::completed);
  const auto start = [](tx& txn) { return txn.start_saga(nap, {}, {.home = true}); };
  EXPECT_EQ(cluster_of(starter.run("start", {.retry = retrying.retry, .routing_key = key}, start)), home);
}

TEST_F(HomeTest, LockInASagaStepOnTheHomeWaitsForItsOutage) {
  client app(options({0, 1, 2}));
  std::atomic<int> attempts{0};
  resource seats(app, "seats");
  seats.saga_transaction("book", [&](tx& txn, const branch_info&, std::string&) {
    if (++attempts == 1) {
      clusters_[home].stop(0);
      const without_transaction independent;
      EXPECT_TRUE(places_on(app, {1, 2}));
      throw transient(txn.xid(), "book", "the next attempt begins without a coordinator");
    }
    if (attempts == 2) clusters_[home].start(0);
    try {
      txn.lock("flight");
    } catch (const misuse& cause) {
      // The saga's state would not show this error, because the new leader resends the step.
      ADD_FAILURE() << cause.what();
    }
  });
  ASSERT_TRUE(places_on(app, {0, 1, 2}));
  const saga_status status = app.start_saga(booking, {}, {.wait = 30s, .home = true});
  EXPECT_EQ(status.state, saga_state::completed) << status.reason;
  EXPECT_GE(attempts, 3);
}

TEST_F(HomeTest, StepThatWaitsForALostClusterDelaysNoOtherCluster) {
  client_options one_worker = options({0, 1, 2});
  one_worker.workers = 1;
  client app(one_worker);
  std::atomic<bool> is_running{false}, is_lost{false};
  resource seats(app, "seats");
  seats.saga_transaction("book", [&](tx&, const branch_info&, std::string&) {
    is_running = true;
    EXPECT_TRUE(eventually([&] { return is_lost.load(); }));
  });
  client starter(options({0, 1, 2}));
  ASSERT_TRUE(places_on(starter, {0, 1, 2}));
  ASSERT_EQ(cluster_of(starter.start_saga(booking, {}, {.routing_key = key_for(starter, 2)}).id), 2u);
  ASSERT_TRUE(eventually([&] { return is_running.load(); }));
  clusters_[2].stop(0);
  is_lost = true;
  EXPECT_EQ(starter.start_saga(booking, {}, {.wait = 20s, .home = true}).state, saga_state::completed);
}

TEST_F(HomeTest, GeneratedKeyLeadsToTheClusterOfItsSaga) {
  client app(options({0, 1, 2}));
  ASSERT_TRUE(places_on(app, {0, 1, 2}));
  const auto [id, key] = start_in_doubt(app, key_for(app, 2));
  EXPECT_EQ(app.start_saga("nap", {}, {.key = key}).id, id);
  EXPECT_EQ(app.signal_saga(saga_key{"nap", key}, "wake"), signal_result::accepted);
  client without_owner(options({0, 1}));
  EXPECT_EQ(error_of([&] { without_owner.start_saga("nap", {}, {.key = key}); }).code(), "VOW-3011");
  const std::string never_arrived = format_generated_key(ids_[1], 1, 2);
  EXPECT_THAT(error_of([&] { (void)app.signal_saga(saga_key{"nap", never_arrived}, "wake"); }).what(),
              HasSubstr("the saga has not started"));
  EXPECT_EQ(cluster_of(app.start_saga("nap", {}, {.key = never_arrived}).id), 1u);
}

TEST_F(HomeTest, OnlyTheHomeStartsSagasForAPlainList) {
  client_options plain = options({});
  plain.endpoints = clusters_[1].addresses();
  const error rejected = error_of([&] { client(plain).start_saga(nap, {}); });
  EXPECT_EQ(rejected.code(), "VOW-3011");
  EXPECT_THAT(rejected.what(), HasSubstr("do not name it in their endpoints"));
  EXPECT_EQ(cluster_of(client(options({1})).start_saga(nap, {}).id), 1u);
  plain.endpoints = clusters_[home].addresses();
  EXPECT_EQ(cluster_of(client(plain).start_saga(nap, {}).id), home);
}

TEST_F(HomeTest, RejectedStartIsPlacedAgainWithTheKeyOfItsNewCluster) {
  add_cluster([](server::ServeConfig& config) { config.memory.shares.open = 1; });
  set_drained(3, false);
  client app(options({1, 3}));
  ASSERT_TRUE(places_on(app, {1, 3}));
  const auto [id, key] = start_in_doubt(app, key_for(app, 3));
  EXPECT_EQ(cluster_of(id), 1u);
  EXPECT_EQ(cluster_of_key(key), ids_[1]);
  EXPECT_EQ(app.start_saga("nap", {}, {.key = key}).id, id);
}

TEST_F(HomeTest, SignalFollowsTheIdOfItsSaga) {
  client app(options({0, 1, 2}));
  ASSERT_TRUE(places_on(app, {0, 1, 2}));
  const std::string id = app.start_saga(nap, {}, {.routing_key = key_for(app, 2)}).id;
  EXPECT_EQ(cluster_of(id), 2u);
  EXPECT_EQ(client(options({0, 1, 2})).signal_saga(id, "wake"), signal_result::accepted);
  EXPECT_EQ(app.wait_for_saga(id, 20s).state, saga_state::completed);
}

TEST_F(HomeTest, RegisteredTransactionsRunOnTheHome) {
  client app(options({0, 1, 2}));
  ASSERT_TRUE(places_on(app, {0, 1, 2}));
  const run_options elsewhere{.routing_key = key_for(app, 1), .registered = true};
  EXPECT_EQ(place(app, elsewhere), home);
  EXPECT_EQ(cluster_of(app.begin("order", elsewhere).xid()), home);
}

}  // namespace
}  // namespace vow::sdk
