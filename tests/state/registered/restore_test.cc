#include "coordinator/state/machine/record_fields.h"
#include "tests/state/registered/replica.h"

namespace vow::registered::test {
namespace {

class Restored : public Replica {
 protected:
  // In the backup, `first` is open, `second` is rolling back, and `third` has not begun.
  Restored() {
    open(first);
    lock(first, 1, {1});
    vote(first, 2, prepared("a", 1));
    open(second);
    lock(second, 1, {2});
    roll_back(second);
    restore_backup();
  }
  bool force(const txn::Xid& xid, bool committed, const std::vector<txn::Preparation>& named = {}) {
    return apply(txn::ForceOutcome{start_ms, xid, committed, named, "ann", "audited"});
  }
};

TEST_F(Restored, OpenEntryKeepsItsRowsAndNeverExpires) {
  advance_to(start_ms + day_ms, start_ms + day_ms);
  EXPECT_EQ(roll_back(first), Result::in_doubt);
  EXPECT_EQ(commit(first), Result::in_doubt);
  EXPECT_EQ(add(first, 3, Protocol::tcc), Result::in_doubt);
  EXPECT_EQ(run(ReleaseRows{start_ms, first}), Result::in_doubt);
  finish(first);
  EXPECT_EQ(follower_status(first), Status::in_doubt);
  EXPECT_EQ(outcome(first, prepared("a", 1)), (txn::Response{Verdict::forgotten, Reason::history_lost}));
  EXPECT_EQ(holder(1), (Holder{first, 1}));
}

TEST_F(Restored, ConcludedEntryResumesAndCannotBeForced) {
  EXPECT_EQ(status(second), Status::rolling_back);
  EXPECT_FALSE(force(second, true));
  finish(second);
  EXPECT_FALSE(force(second, true));
  EXPECT_EQ(status(second), Status::rolled_back);
}

TEST_F(Restored, ForcedRollbackIsFinal) {
  EXPECT_TRUE(force(first, false));
  EXPECT_EQ(status(first), Status::rolling_back);
  EXPECT_TRUE(holder(1));
  EXPECT_FALSE(force(first, true));
  finish(first);
  advance_to(drop_ms);
  EXPECT_FALSE(force(first, true));
  EXPECT_EQ(outcome(first, std::nullopt), (txn::Response{Verdict::rolled_back, Reason::forced}));
}

TEST_F(Restored, ForcedCommitLeavesLaterBranchesUnknownUntilTheyAreNamed) {
  const txn::Response unknown{Verdict::forgotten, Reason::history_lost};
  EXPECT_FALSE(force(first, true, {prepared("a", 2)})) << "contradicts the entry";
  EXPECT_TRUE(force(first, true));
  EXPECT_FALSE(holder(1));
  EXPECT_EQ(outcome(first, prepared("a", 1)).verdict, Verdict::committed);
  EXPECT_EQ(outcome(first, prepared("b", 1)), unknown);
  EXPECT_TRUE(force(first, true, {prepared("b", 1)}));
  EXPECT_EQ(outcome(first, prepared("b", 1)).verdict, Verdict::committed);

  finish(first);
  EXPECT_FALSE(force(first, true, {prepared("a", 2)}));
  advance_to(drop_ms);
  EXPECT_EQ(outcome(first, prepared("c", 1)), unknown);
  EXPECT_TRUE(force(first, true, {prepared("c", 1)}));
  EXPECT_EQ(outcome(first, prepared("c", 1)).verdict, Verdict::committed);
}

TEST_F(Restored, LostTransactionIsUnknownUntilItIsForced) {
  EXPECT_EQ(status(third), Status::history_lost);
  EXPECT_TRUE(force(third, true));
  EXPECT_EQ(status(third), Status::committed);
}

TEST_F(Restored, RecoveryModeRejectsOnlyAtBranches) {
  txn::Xid xid = first;
  xid.term = xid.epoch = static_cast<std::uint32_t>(term.value());
  open(xid);
  EXPECT_FALSE(force(xid, true)) << "not in doubt";
  EXPECT_EQ(lock(xid, 1, {9}), Result::recovering);
  EXPECT_EQ(add(xid, 2, Protocol::tcc), Result::applied);
  apply(machine::FinishRecovery{});
  EXPECT_EQ(lock(xid, 1, {9}), Result::applied);
}

using Snapshots = Replica;

TEST_F(Snapshots, LargeTransactionIsSplitIntoChunksAndKeepsItsOrder) {
  open(first);
  for (std::uint64_t id = 20; id > 0; --id)
    run(Register{.xid = first, .branch_id = id, .data = std::string(64 << 10, 'x')});
  for (const std::string& chunk : snapshot()) EXPECT_LT(chunk.size(), 330u << 10);
  const Transaction before = *table().find(first);
  reload();
  EXPECT_TRUE(*table().find(first) == before);
}

TEST_F(Snapshots, FrozenViewIsUnaffectedByLaterCommands) {
  open(first);
  lock(first, 1, {1});
  const machine::Machine::Frozen frozen = state->freeze();
  commit(first);
  finish(first);
  ASSERT_NE(frozen.registered.unfinished.at(0), nullptr);
  EXPECT_EQ(frozen.registered.unfinished.at(0)->locked_rows(), 1u);
  EXPECT_EQ(frozen.registered.finished.slots(), 0u);
}

TEST_F(Snapshots, InconsistentRecordsAreRejected) {
  open(first);
  lock(first, 1, {1});
  open(second);
  add(second, 1, Protocol::tcc);
  commit(second);
  open(third);
  const auto accepts = [this](machine::schema::ChunkKind kind, const auto& record) {
    machine::SnapshotReader reader({});
    for (const std::string& chunk : snapshot()) EXPECT_TRUE(reader.add_chunk(chunk));
    return reader.add_chunk(machine::encode_struct(record, {static_cast<char>(kind)}));
  };
  const auto accepts_branch = [&](const txn::Xid& xid, std::uint64_t id, std::uint64_t key) {
    return accepts(machine::schema::ChunkKind::registered_branches,
                   Branch{Register{.xid = xid, .branch_id = id, .row_hashes = rows_of({key})}});
  };
  EXPECT_TRUE(accepts_branch(third, 1, 2));
  EXPECT_FALSE(accepts_branch(third, 1, 1)) << "a row with two holders";
  EXPECT_FALSE(accepts_branch(first, 1, 2)) << "a repeated branch";
  EXPECT_FALSE(accepts_branch(second, 2, 2)) << "a commit with rows";
  EXPECT_FALSE(accepts_branch(xid_of(4), 1, 2)) << "no transaction";
  EXPECT_FALSE(accepts(machine::schema::ChunkKind::registered, Transaction{Open{.xid = first}}));
  EXPECT_FALSE(accepts(machine::schema::ChunkKind::finished, Finished{.xid = first}));
}

}  // namespace
}  // namespace vow::registered::test
