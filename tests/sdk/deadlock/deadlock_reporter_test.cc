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
  [[nodiscard]] std::int64_t session_number() const override { return number; }
  ballot prepare() override { return ballot::read_only; }
  void commit() override {}
  void rollback() override {}
  const std::int64_t number;
};

// Scripted behaviour and observed calls of one database. Sessions are numbered from 1.
struct DatabaseScript {
  std::int64_t waiting_session = 2;
  std::function<void()> before_answer = [] {};
  std::atomic<int> questions{0};
  std::atomic<std::int64_t> interrupted{0};
};

struct ScriptedDatabase final : database {
  explicit ScriptedDatabase(DatabaseScript& of) : script(of) {}
  std::unique_ptr<branch> begin(const beginning&) override {
    return std::make_unique<NumberedBranch>(++sessions);
  }
  std::vector<std::int64_t> waiting(const std::vector<std::int64_t>&, std::chrono::milliseconds) override {
    ++script.questions;
    script.before_answer();
    return {script.waiting_session};
  }
  void interrupt(std::int64_t session) override { script.interrupted = session; }
  void commit_prepared(const preparation&) override {}
  void rollback_prepared(const preparation&) override {}
  std::vector<found> list_prepared() override { return {}; }
  bool alone(const std::function<void()>&) override { return false; }

  DatabaseScript& script;
  std::int64_t sessions = 0;
};

struct ScriptedResource final : resource {
  ScriptedResource(client& of, std::string name, DatabaseScript& script)
      : resource(of, std::move(name), std::make_unique<ScriptedDatabase>(script)) {}
  void enlist(tx& in) { (void)branch_in(in); }
};

using DeadlockWatchTest = World;

TEST_F(DeadlockWatchTest, DetectsDeadlockInSlowDatabases) {
  DatabaseScript in_east, in_west;
  const auto round_trip = [] { std::this_thread::sleep_for(150ms); };
  in_east.before_answer = in_west.before_answer = round_trip;
  client shop(options());
  ScriptedResource east(shop, "east", in_east), west(shop, "west", in_west);
  tx one = shop.begin("one"), other = shop.begin("other");
  east.enlist(one);
  west.enlist(other);
  west.enlist(one);
  east.enlist(other);
  EXPECT_TRUE(eventually([&] { return in_east.interrupted == 2 || in_west.interrupted == 2; }));
}

TEST_F(DeadlockWatchTest, IgnoresStaleWaitReport) {
  // Both enlist east before west. `first` waits in east, which reports that once and then hangs. `second`
  // waits in west.
  std::atomic<bool> is_over{false};
  DatabaseScript in_north{.waiting_session = 0}, in_east{.waiting_session = 1}, in_west{.waiting_session = 1};
  in_east.before_answer = [&] {
    EXPECT_TRUE(in_east.questions == 1 || eventually([&] { return is_over.load(); }));
  };
  client shop(options());
  ScriptedResource north(shop, "north", in_north), east(shop, "east", in_east), west(shop, "west", in_west);
  tx one = shop.begin("one"), other = shop.begin("other");
  north.enlist(one);
  east.enlist(one);
  EXPECT_TRUE(eventually([&] { return in_east.questions == 2; }));
  east.enlist(other);
  west.enlist(other);
  west.enlist(one);

  // A victim of the first detection round would be interrupted before the last round.
  EXPECT_TRUE(eventually([&] { return in_west.questions >= 5; }));
  EXPECT_EQ(in_east.interrupted, 0);
  EXPECT_EQ(in_west.interrupted, 0);
  is_over = true;
}

}  // namespace
}  // namespace vow::sdk
