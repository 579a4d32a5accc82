// Tests of the lock table. Every command is encoded and decoded, and the state is restored from a snapshot
// after each.
#include "coordinator/state/lock/lock_table.h"

#include <gmock/gmock.h>

#include "common/base/random.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "tests/state/machine/digest.h"

namespace vow::locks {
namespace {

using Kind = Effect::Kind;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class LocksTest : public ::testing::Test {
 protected:
  Effect apply(const Record& record, Term term = Term(1)) {
    const machine::Command command(record);
    EXPECT_TRUE(machine::decode(machine::encode(command)) == command);
    state->apply({Index(1), term}, command);
    Effect effect = state->lock_effect();
    machine::SnapshotWriter writer(state->freeze());
    machine::SnapshotReader reader({});
    while (const auto chunk = writer.next_chunk()) EXPECT_TRUE(reader.add_chunk(*chunk));
    const std::uint64_t digest = digest_of(*state);
    state = reader.finish();
    EXPECT_EQ(digest_of(*state), digest);
    return effect;
  }
  LeaseId open(std::uint64_t at_ms = 0) { return apply(OpenLease{at_ms, 10'000, "a process"}).opened; }
  Effect acquire(Request request, const std::string& name, std::vector<std::uint64_t> holding = {}) {
    return apply(AcquireLock{
        .request = request, .name = name, .held_request_ids = std::move(holding), .owner = "o", .note = "n"});
  }
  Effect acquire_shared(Request request, const std::string& name, std::vector<std::uint64_t> holding = {}) {
    return apply(AcquireLock{
        .request = request, .name = name, .shared = true, .held_request_ids = std::move(holding)});
  }
  Effect acquire_in_transaction(std::uint32_t transaction, Request request, const std::string& name) {
    txn::Xid xid;
    xid.sequence = transaction;
    return apply(AcquireLock{.request = request, .name = name, .xid = xid});
  }
  [[nodiscard]] std::vector<LeaseId> holders(const std::string& name) const {
    std::vector<LeaseId> leases;
    if (!state->locks().queues().contains(name)) return leases;
    for (const auto& [position, slot] : state->locks().queues().at(name))
      if (const Entry* entry = state->locks().entries().at(slot); entry->is_held())
        leases.push_back(entry->request.lease_id);
    return leases;
  }
  [[nodiscard]] std::uint64_t token(Request request) const { return state->locks().find(request)->token; }

  std::unique_ptr<machine::Machine> state = std::make_unique<machine::Machine>();
  const LeaseId ann = open();
  const LeaseId bob = open();
  const LeaseId cat = open();
};

TEST_F(LocksTest, GrantsInFifoOrder) {
  for (const LeaseId entry : {ann, cat, bob}) acquire({entry, 1}, "job");
  EXPECT_THAT(holders("job"), ElementsAre(ann));
  EXPECT_THAT(apply(ReleaseLock{{ann, 1}}).changed, ElementsAre(Request{ann, 1}, Request{cat, 1}));
  EXPECT_THAT(holders("job"), ElementsAre(cat));
}

TEST_F(LocksTest, TokensIncreaseAfterReleaseAndClockRegression) {
  apply(AcquireLock{.timestamp_ms = 5'000, .request = {ann, 1}, .name = "job"});
  const std::uint64_t first = token({ann, 1});
  apply(ReleaseLock{{ann, 1}});
  EXPECT_THAT(state->locks().queues(), IsEmpty());
  apply(AcquireLock{.timestamp_ms = 1, .request = {ann, 2}, .name = "job"});
  EXPECT_GT(token({ann, 2}), first);
}

TEST_F(LocksTest, TokensAreHigherInNewCluster) {
  for (std::uint64_t n = 1; n <= 20; ++n)
    apply(AcquireLock{.timestamp_ms = 5'000, .request = {ann, n}, .name = std::to_string(n)});
  const std::uint64_t old = token({ann, 20});
  state = std::make_unique<machine::Machine>();
  const LeaseId later = open(5'001);
  acquire({later, 1}, "20");
  EXPECT_GT(token({later, 1}), old);
}

TEST_F(LocksTest, SharesUpToFirstExclusiveRequest) {
  acquire_shared({ann, 1}, "job");
  acquire({bob, 1}, "job");
  acquire_shared({cat, 1}, "job");
  EXPECT_THAT(holders("job"), ElementsAre(ann)) << "readers must not starve a writer";
  apply(ReleaseLock{{bob, 1}});
  EXPECT_THAT(holders("job"), ElementsAre(ann, cat));
  EXPECT_EQ(token({ann, 1}), token({cat, 1}));
}

TEST_F(LocksTest, IgnoresDuplicateRequest) {
  acquire({ann, 1}, "job");
  const AcquireLock attempt{.request = {bob, 1}, .name = "job", .wait = false};
  EXPECT_EQ(apply(attempt).kind, Kind::busy);
  apply(ReleaseLock{{ann, 1}});
  apply(ReleaseLock{{cat, 1}});
  EXPECT_EQ(acquire({ann, 1}, "job").kind, Kind::ignored) << "it was released";
  EXPECT_EQ(apply(attempt).kind, Kind::ignored) << "it was rejected";
  EXPECT_EQ(acquire({cat, 1}, "job").kind, Kind::ignored) << "it was canceled before it arrived";
  EXPECT_THAT(holders("job"), IsEmpty());
}

TEST_F(LocksTest, ReleasesLocksWhenLeaseEnds) {
  acquire({ann, 1}, "job");
  acquire({ann, 2}, "job");
  acquire({bob, 1}, "job");
  EXPECT_EQ(apply(EndLease{ann, Term(1)}, Term(2)).kind, Kind::ignored)
      << "a later leader may have renewed it";
  apply(EndLease{ann, Term(2)}, Term(2));
  EXPECT_THAT(holders("job"), ElementsAre(bob));
  EXPECT_EQ(acquire({ann, 3}, "other").kind, Kind::no_lease);
}

TEST_F(LocksTest, OnlyLeaderReleasesTransactionLock) {
  acquire_in_transaction(1, {ann, 1}, "job");
  apply(ReleaseLock{{ann, 1}});
  EXPECT_EQ(apply(RevokeLock{"job", token({ann, 1}), "why"}).kind, Kind::ignored);
  apply(EndLease{ann, Term()});
  EXPECT_THAT(holders("job"), ElementsAre(ann));
  apply(ReleaseLock{.request = {ann, 1}, .by_leader = true});
  EXPECT_THAT(holders("job"), IsEmpty());
}

TEST_F(LocksTest, RevokesOnlyMatchingToken) {
  acquire_shared({ann, 1}, "job");
  acquire_shared({bob, 7}, "job");
  acquire({cat, 1}, "job");
  EXPECT_EQ(apply(RevokeLock{"job", token({ann, 1}) - 1, "why"}).kind, Kind::ignored);
  apply(RevokeLock{"job", token({ann, 1}), "why"});
  EXPECT_THAT(state->locks().revoked_request_ids(bob), ElementsAre(7));
  EXPECT_THAT(state->locks().revoked_request_ids(cat), IsEmpty());
}

TEST_F(LocksTest, DetectsDeadlock) {
  acquire({ann, 1}, "a");
  acquire({bob, 1}, "b");
  acquire({cat, 1}, "c");
  EXPECT_THAT(acquire({ann, 9}, "a", {1}).cycle, ElementsAre("a"));
  acquire({ann, 2}, "b", {1});
  acquire({bob, 2}, "c", {1});
  EXPECT_THAT(acquire({cat, 2}, "a", {1}).cycle, ElementsAre("a", "b", "c"));
  EXPECT_EQ(acquire({cat, 3}, "a").kind, Kind::applied) << "another thread of the process may wait";
}

TEST_F(LocksTest, DetectsReaderDeadlockBehindWriter) {
  acquire_shared({ann, 1}, "a");
  EXPECT_EQ(acquire_shared({ann, 2}, "a", {1}).kind, Kind::applied);
  acquire({bob, 1}, "a");
  EXPECT_EQ(acquire_shared({ann, 3}, "a", {1}).kind, Kind::deadlock);
}

TEST_F(LocksTest, DetectsDeadlockBetweenTransactions) {
  acquire_in_transaction(1, {ann, 1}, "a");
  acquire_in_transaction(2, {ann, 2}, "b");
  EXPECT_EQ(acquire_in_transaction(1, {ann, 3}, "b").kind, Kind::applied);
  EXPECT_THAT(acquire_in_transaction(2, {bob, 1}, "a").cycle, ElementsAre("a", "b"));
}

TEST(SequenceSetTest, MatchesModelAndBoundsRanges) {
  Random random(1);
  SequenceSet used;
  std::set<std::uint64_t> model;
  while (model.size() < 300) {
    const std::uint64_t number = 1 + random.below(300);
    ASSERT_EQ(used.insert(number), model.insert(number).second);
  }
  EXPECT_EQ(used.ranges.size(), 1u);
  for (std::uint64_t number = 302; number < 2'000; number += 2) ASSERT_TRUE(used.insert(number));
  EXPECT_EQ(used.ranges.size(), SequenceSet::max_ranges);
  for (std::uint64_t number = 2; number < 2'000; number += 2) ASSERT_FALSE(used.insert(number));
}

}  // namespace
}  // namespace vow::locks
