// Tests that a process does not repeat phase two for branches that it has already finished.
#include "participant-sdk/cpp/branch/recent_branches.h"

#include <atomic>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using LocallyFinishedBranches = ClusterFixture;

TEST_F(LocallyFinishedBranches, AreReportedWithoutDatabaseLookup) {
  FakeStore store;
  std::atomic<int> commits = 0;
  store.set_fault_hook(
      [&](FakeStore::Step step, const std::string&) { commits += step == FakeStore::Step::commit ? 1 : 0; });
  client app(options());
  FakeResource stock(app, "shelf", store);
  constexpr int threads = 4;
  constexpr int per_thread = 50;
  std::vector<std::thread> workers;
  for (int i = 0; i < threads; ++i) {
    workers.emplace_back([&] {
      for (int n = 0; n < per_thread; ++n)
        app.run("add", retrying, [&](tx& txn) { stock.enlist(txn).add("pens", 1); });
    });
  }
  for (std::thread& worker : workers) worker.join();
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
  EXPECT_EQ(store.stock("pens"), threads * per_thread);
  EXPECT_EQ(commits, threads * per_thread);
}

TEST_F(LocallyFinishedBranches, AreReportedBeforeShutdown) {
  FakeStore first_store;
  FakeStore second_store;
  {
    client app(options());
    FakeResource first_db(app, "one", first_store);
    FakeResource second_db(app, "other", second_store);
    for (int n = 0; n < 10; ++n) {
      app.run("add", [&](tx& txn) {
        first_db.enlist(txn).add("pens", 1);
        second_db.enlist(txn).add("pens", 1);
      });
    }
  }
  EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
}

TEST_F(LocallyFinishedBranches, AreFinishedAgainIfAFailoverRestoresThem) {
  FakeStore store;
  std::string name;
  store.set_fault_hook([&](FakeStore::Step step, const std::string& prepared) {
    if (step == FakeStore::Step::prepared) name = prepared;
  });
  client app(options());
  FakeResource stock(app, "shelf", store);
  connect(app);
  app.run("add", [&](tx& txn) { stock.enlist(txn).add("pens", 1); });
  store.set_fault_hook({});
  store.prepare(name, {{"restored", 1}});
  EXPECT_TRUE(eventually([&] { return store.stock("restored") == 1; }));
}

TEST(RecentBranches, KeepsBranchesThatFinishedDuringAScan) {
  RecentBranches recent;
  recent.add("before", wire::Action::commit);
  const std::uint64_t count = recent.added();
  recent.add("during", wire::Action::commit);
  for (const char* name : {"before", "during"}) recent.remove_if_before(name, count);
  EXPECT_FALSE(recent.contains("before", wire::Action::commit));
  EXPECT_TRUE(recent.contains("during", wire::Action::commit));
}

TEST(RecentBranches, RemembersOutcomesUpToLimit) {
  RecentBranches recent;
  recent.add("first", wire::Action::commit);
  EXPECT_TRUE(recent.contains("first", wire::Action::commit));
  EXPECT_FALSE(recent.contains("first", wire::Action::rollback));
  EXPECT_FALSE(recent.contains("second", wire::Action::commit));
  for (std::size_t i = 0; i < RecentBranches::capacity; ++i)
    recent.add(std::to_string(i), wire::Action::rollback);
  EXPECT_FALSE(recent.contains("first", wire::Action::commit));
  EXPECT_TRUE(recent.contains("0", wire::Action::rollback));
}

}  // namespace
}  // namespace vow::sdk
