#include "tests/state/registered/replica.h"

namespace vow::registered::test {
namespace {

class Rows : public Replica {
 protected:
  Rows() {
    open(first);
    open(second);
    lock(first, 1, {1, 2});
  }
};

TEST_F(Rows, RegistrationLocksAllRowsOrNoneAndNamesTheHolder) {
  EXPECT_EQ(lock(second, 5, {3, 2, 4}), Result::conflict);
  EXPECT_EQ(table().effect().holder, (Holder{first, 1}));
  EXPECT_EQ(table().locked_rows(), 2u);
  EXPECT_TRUE(table().find(second)->branches.empty());
  EXPECT_EQ(lock(second, 5, {3, 4}), Result::applied);
  EXPECT_EQ(holder(4), (Holder{second, 5}));
}

TEST_F(Rows, LocksAreReentrant) {
  EXPECT_EQ(lock(first, 2, {2, 3, 3}), Result::applied);
  EXPECT_EQ(holder(2), (Holder{first, 1}));
  EXPECT_EQ(holder(3), (Holder{first, 2}));
  EXPECT_EQ(table().find(first)->locked_rows(), 3u);
}

TEST_F(Rows, QueryIgnoresTheRowsOfItsOwnTransaction) {
  EXPECT_FALSE(table().find_conflict(rows_of({1}), first));
  EXPECT_TRUE(table().find_conflict(rows_of({9, 1}), second));
  EXPECT_TRUE(table().find_conflict(rows_of({1}), {}));
}

TEST_F(Rows, CommitReleasesWhenItConcludes) {
  commit(first);
  EXPECT_EQ(lock(second, 5, {1}), Result::applied);
  finish(first);
  EXPECT_EQ(holder(1), (Holder{second, 5}));
}

TEST_F(Rows, RollbackReleasesWhenItFinishes) {
  roll_back(first);
  EXPECT_EQ(lock(second, 5, {1}), Result::conflict);
  finish(first);
  EXPECT_EQ(lock(second, 5, {1}), Result::applied);
}

TEST_F(Rows, LateCommitKeepsTheRowsForItsRollback) {
  advance_to(deadline_ms);
  commit(first);
  EXPECT_EQ(table().locked_rows(), 2u);
}

TEST_F(Rows, ReleaseRowsAppliesOnlyToARollback) {
  EXPECT_EQ(run(ReleaseRows{start_ms, first}), Result::not_concluded);
  roll_back(first);
  EXPECT_EQ(run(ReleaseRows{start_ms, first}), Result::applied);
  EXPECT_EQ(status(first), Status::rolling_back);
  EXPECT_EQ(lock(second, 5, {1}), Result::applied);
  EXPECT_EQ(run(ReleaseRows{start_ms, first}), Result::duplicate);
  finish(first);
  EXPECT_EQ(holder(1), (Holder{second, 5}));
}

TEST_F(Rows, SnapshotKeepsLockedRowsButNotReleasedOnes) {
  reload();
  EXPECT_EQ(holder(2), (Holder{first, 1}));
  commit(first);
  lock(second, 5, {1});
  reload();
  EXPECT_EQ(holder(1), (Holder{second, 5}));
  EXPECT_FALSE(holder(2));
}

TEST_F(Rows, LargestBranchFitsOneLogEntry) {
  const std::string name(512, 'x');
  const Register largest{start_ms,
                         first,
                         2,
                         Protocol::at,
                         name,
                         name,
                         1,
                         std::string(64 << 10, 'x'),
                         std::vector<RowHash>(50'000),
                         name};
  EXPECT_LT(machine::encode(largest).size(), 1u << 20);
}

}  // namespace
}  // namespace vow::registered::test
