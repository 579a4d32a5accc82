#include "coordinator/state/txn/resolve.h"

#include "tests/state/registered/replica.h"

namespace vow::registered::test {
namespace {

using Resolve = Replica;

TEST_F(Resolve, RejectsOtherClusters) {
  txn::Xid foreign = first;
  foreign.cluster_id = 8;
  EXPECT_EQ(status(foreign), Status::wrong_cluster);
  EXPECT_EQ(machine::Machine().resolve_registered(first, false).status, Status::not_leader);
}

TEST_F(Resolve, OnlyTheLeaderReportsAnOpenEntry) {
  open(first);
  elect();
  advance_to(start_ms + day_ms, start_ms + day_ms);
  EXPECT_EQ(status(first), Status::open);
  EXPECT_EQ(follower_status(first), Status::not_leader);
}

TEST_F(Resolve, EveryReplicaReportsAConcludedEntryEvenBeyondTheHorizon) {
  open(first);
  add(first, 1, Protocol::tcc);
  roll_back(first);
  advance_to(start_ms + day_ms, start_ms + day_ms);
  EXPECT_EQ(follower_status(first), Status::rolling_back);
  finish(first);
  EXPECT_EQ(follower_status(first), Status::rolled_back);
  EXPECT_EQ(reason(first), Reason::requested);
  advance_to(start_ms + day_ms);
  EXPECT_EQ(status(first), Status::forgotten);
  EXPECT_EQ(follower_status(first), Status::not_leader);
  elect();
  EXPECT_EQ(follower_status(first), Status::forgotten);
}

TEST_F(Resolve, CommitLeavesABitUntilTheHorizonPasses) {
  open(first);
  open(second);
  commit(first);
  roll_back(second);
  advance_to(drop_ms);
  ASSERT_EQ(table().finished().size(), 0u);
  EXPECT_EQ(follower_status(first), Status::committed);
  EXPECT_EQ(status(second), Status::rolled_back);
  advance_to(start_ms + day_ms, start_ms + day_ms);
  EXPECT_EQ(status(first), Status::forgotten);
}

TEST_F(Resolve, UnopenedXidIsRolledBackAtItsDeadline) {
  advance_to(deadline_ms - 1);
  EXPECT_EQ(status(first), Status::invalid);
  advance_to(deadline_ms);
  EXPECT_EQ(status(first), Status::rolled_back);
  EXPECT_EQ(follower_status(first), Status::not_leader);
}

TEST_F(Resolve, UnopenedXidIsRolledBackInALaterTerm) {
  txn::Xid later = first;
  later.term = later.epoch = 3;
  elect();
  EXPECT_EQ(follower_status(first), Status::rolled_back);
  EXPECT_EQ(status(later), Status::not_leader);
}

TEST_F(Resolve, UnknownEpochMeansLostHistoryDespiteABit) {
  open(first);
  commit(first);
  advance_to(drop_ms);
  txn::Xid lost = first;
  lost.epoch = 99;
  EXPECT_EQ(status(lost), Status::history_lost);
}

TEST_F(Resolve, CommitCoversExactlyTheRegisteredPreparations) {
  open(first);
  vote(first, 1, prepared("a", 1));
  EXPECT_EQ(outcome(first, prepared("b", 1)).verdict, Verdict::open);
  commit(first);
  for (const Status expected : {Status::committing, Status::committed}) {
    ASSERT_EQ(status(first), expected);
    EXPECT_EQ(outcome(first, prepared("a", 1)).verdict, Verdict::committed);
    for (const txn::Preparation& other : {prepared("a", 2), prepared("b", 1)})
      EXPECT_EQ(outcome(first, other), (txn::Response{Verdict::rolled_back, Reason::preparation_mismatch}));
    finish(first);
  }
  advance_to(drop_ms);
  EXPECT_EQ(outcome(first, std::nullopt).verdict, Verdict::committed);
  EXPECT_EQ(outcome(first, prepared("a", 2)),
            (txn::Response{Verdict::forgotten, Reason::decision_compacted}));
}

TEST_F(Resolve, PresumedAbortNeverAppliesToARegisteredXid) {
  open(first);
  elect();
  EXPECT_EQ(txn::follower_response(first, std::nullopt, state->decisions(), term).verdict,
            Verdict::forgotten);
}

}  // namespace
}  // namespace vow::registered::test
