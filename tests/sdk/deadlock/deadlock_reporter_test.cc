// Tests deadlock detection with databases that respond slowly. tests/sdk/databases/rows covers real
// databases.
#include <atomic>
#include <thread>

#include <gtest/gtest.h>

#include "tests/sdk/client/fixture.h"

#include "vow/resource.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

struct NumberedBranch final : branch {
  explicit NumberedBranch(std::int64_t session) : number(session) {}
  [[nodiscard]] std::int64_t session_id() const override { return number; }
  prepare_result prepare() override { return prepare_result::read_only; }
  void commit() override {}
  void rollback() override {}
  const std::int64_t number;
};

// Scripted behaviour and observed calls of one database. Sessions are numbered from 1.
struct DatabaseScript {
  std::int64_t waiting_session = 2;
  std::function<void()> before_response = [] {};
  std::atomic<int> queries{0};
  std::atomic<std::int64_t> interrupted{0};
};

struct ScriptedDatabase final : database {
  explicit ScriptedDatabase(DatabaseScript& db_script) : script(db_script) {}
  std::unique_ptr<branch> begin(const begin_request&) override {
    return std::make_unique<NumberedBranch>(++sessions);
  }
  std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>&,
                                             std::chrono::milliseconds) override {
    ++script.queries;
    script.before_response();
    return {script.waiting_session};
  }
  void interrupt(std::int64_t session) override { script.interrupted = session; }
  void commit_prepared(const preparation&) override {}
  void rollback_prepared(const preparation&) override {}
  std::vector<prepared_branch> list_prepared() override { return {}; }
  bool try_run_exclusive(const std::function<void()>&) override { return false; }

  DatabaseScript& script;
  std::int64_t sessions = 0;
};

struct ScriptedResource final : resource {
  ScriptedResource(client& owner, std::string name, DatabaseScript& script)
      : resource(owner, std::move(name), std::make_unique<ScriptedDatabase>(script)) {}
  void enlist(tx& txn) { (void)branch_for(txn); }
};

using DeadlockReporterTest = ClusterFixture;

TEST_F(DeadlockReporterTest, DetectsDeadlockInSlowDatabases) {
  DatabaseScript east_script, west_script;
  const auto round_trip = [] { std::this_thread::sleep_for(150ms); };
  east_script.before_response = west_script.before_response = round_trip;
  client shop(options());
  ScriptedResource east(shop, "east", east_script), west(shop, "west", west_script);
  tx first = shop.begin("one"), second = shop.begin("other");
  east.enlist(first);
  west.enlist(second);
  west.enlist(first);
  east.enlist(second);
  EXPECT_TRUE(eventually([&] { return east_script.interrupted == 2 || west_script.interrupted == 2; }));
}

TEST_F(DeadlockReporterTest, BacksOffWhileWaitsKeepEnding) {
  DatabaseScript east_script{.waiting_session = 0}, west_script;
  west_script.before_response = [&] { west_script.waiting_session = 1 + west_script.queries % 2; };
  client shop(options());
  ScriptedResource east(shop, "east", east_script), west(shop, "west", west_script);
  tx first = shop.begin("one"), second = shop.begin("other");
  const auto start = std::chrono::steady_clock::now();
  for (tx* txn : {&first, &second}) {
    east.enlist(*txn);
    west.enlist(*txn);
  }
  EXPECT_TRUE(eventually([&] { return west_script.queries >= 15; }));
  EXPECT_GT(std::chrono::steady_clock::now() - start, 300ms);
}

TEST_F(DeadlockReporterTest, IgnoresStaleWaitReport) {
  // Both enlist east before west. `first` waits in east, which reports that once and then hangs. `second`
  // waits in west.
  std::atomic<bool> finished{false};
  DatabaseScript north_script{.waiting_session = 0}, east_script{.waiting_session = 1},
      west_script{.waiting_session = 1};
  east_script.before_response = [&] {
    EXPECT_TRUE(east_script.queries == 1 || eventually([&] { return finished.load(); }));
  };
  client shop(options());
  ScriptedResource north(shop, "north", north_script), east(shop, "east", east_script),
      west(shop, "west", west_script);
  tx first = shop.begin("one"), second = shop.begin("other");
  north.enlist(first);
  east.enlist(first);
  EXPECT_TRUE(eventually([&] { return east_script.queries == 2; }));
  east.enlist(second);
  west.enlist(second);
  west.enlist(first);

  // A victim of the first detection round would be interrupted before the last round.
  EXPECT_TRUE(eventually([&] { return west_script.queries >= 5; }));
  EXPECT_EQ(east_script.interrupted, 0);
  EXPECT_EQ(west_script.interrupted, 0);
  finished = true;
}

}  // namespace
}  // namespace vow::sdk
