#include "tests/sim/coordinator/database.h"

#include <gmock/gmock.h>

#include "tests/sim/coordinator/test_helpers.h"

namespace vow::sim::coordinator {
namespace {

using test::key_of;
using test::preparation;
using test::xid_of;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class DatabaseTest : public ::testing::Test {
 protected:
  DatabaseTest() { checker.applying({Index(1), test::term}, test::decide(xid_of(), {preparation("a")})); }
  void prepare(const BranchKey& key) {
    database.prepare(key, Row{RowState::prepared, 0, NodeId(1), world.clock.now()}, {});
  }
  void advance(Time time) { world.clock.run_until(world.clock.now() + time); }

  World world{draw_options(1), nullptr};
  OutcomeChecker checker{world, test::identity};
  Database database{
      world, checker, "r", {.min_sync = 10, .sync_spread = 0, .vacuum_after = second}, Random(1)};
};

TEST_F(DatabaseTest, WriteIsVisibleBeforeItIsDurable) {
  bool durable = false;
  database.prepare(key_of("a"), {}, [&] { durable = true; });
  EXPECT_THAT(database.prepared(), ElementsAre(key_of("a")));
  EXPECT_FALSE(durable);
  advance(10);
  EXPECT_TRUE(durable);
}

TEST_F(DatabaseTest, GroupsWritesIntoNextSync) {
  std::vector<Time> durable;
  const auto note = [&] { durable.push_back(world.clock.now()); };
  database.prepare(key_of("a"), {}, note);
  advance(5);
  database.prepare(key_of("b"), {}, note);
  advance(1);
  database.prepare(key_of("c"), {}, note);
  advance(8);
  database.prepare(key_of("d"), {}, note);
  advance(second);
  EXPECT_THAT(durable, ElementsAre(10, 20, 20, 30));
}

TEST_F(DatabaseTest, CrashLosesUnsyncedPrepare) {
  bool durable = false;
  database.prepare(key_of("a"), {}, [&] { durable = true; });
  advance(9);
  database.crash();
  advance(second);
  EXPECT_FALSE(durable);
  EXPECT_THAT(database.prepared(), IsEmpty());
}

TEST_F(DatabaseTest, CrashRevertsUnsyncedCommit) {
  prepare(key_of("a"));
  advance(10);
  EXPECT_TRUE(database.commit(key_of("a"), {}));
  EXPECT_EQ(database.find(key_of("a"))->state, RowState::committed);
  database.crash();
  EXPECT_THAT(database.prepared(), ElementsAre(key_of("a")));
  EXPECT_FALSE(checker.is_durably_committed(key_of("a")));
}

TEST_F(DatabaseTest, CrashKeepsDurableCommit) {
  prepare(key_of("a"));
  EXPECT_TRUE(database.commit(key_of("a"), {}));
  advance(20);
  database.crash();
  EXPECT_EQ(database.find(key_of("a"))->state, RowState::committed);
  EXPECT_TRUE(checker.is_durably_committed(key_of("a")));
}

TEST_F(DatabaseTest, CrashClosesConnections) {
  const std::uint64_t before = database.epoch();
  database.crash();
  EXPECT_NE(database.epoch(), before);
}

TEST_F(DatabaseTest, VacuumsCommittedRows) {
  prepare(key_of("a"));
  EXPECT_TRUE(database.commit(key_of("a"), {}));
  advance(2 * second);
  EXPECT_EQ(database.find(key_of("a")), nullptr);
  EXPECT_FALSE(database.commit(key_of("a"), {})) << "the row was vacuumed";
}

TEST_F(DatabaseTest, FindsLatestLivePreparation) {
  prepare(key_of("b", 1));
  advance(second);
  prepare(key_of("b", 2));
  ASSERT_NE(database.find_branch(xid_of(), preparation("b").branch), nullptr);
  EXPECT_EQ(*database.find_branch(xid_of(), preparation("b").branch), key_of("b", 2));
  EXPECT_TRUE(database.roll_back(key_of("b", 2), {}));
  EXPECT_EQ(*database.find_branch(xid_of(), preparation("b").branch), key_of("b", 1));
  EXPECT_EQ(database.find_branch(xid_of(), preparation("c").branch), nullptr);
}

TEST_F(DatabaseTest, ForceOverridesDecision) {
  prepare(key_of("a"));
  database.set_stuck(key_of("a"));
  database.force(key_of("a"), false);
  EXPECT_EQ(database.find(key_of("a"))->state, RowState::rolled_back);
  EXPECT_FALSE(database.is_stuck(key_of("a")));
}

}  // namespace
}  // namespace vow::sim::coordinator
