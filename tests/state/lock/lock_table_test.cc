// Tests of the lock table. Every command is encoded and decoded, and the state is restored from a snapshot
// after each.
#include "coordinator/state/lock/lock_table.h"

#include <gmock/gmock.h>

#include "coordinator/common/base/random.h"
#include "coordinator/state/machine/snapshot.h"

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
    while (const auto piece = writer.next_piece()) EXPECT_TRUE(reader.take(*piece));
    const std::uint64_t digest = state->digest();
    state = reader.finish();
    EXPECT_EQ(state->digest(), digest);
    return effect;
  }
  LeaseId open(std::uint64_t at_ms = 0) { return apply(OpenLease{at_ms, 10'000, "a process"}).opened; }
  Effect take(Request request, const std::string& name, std::vector<std::uint64_t> holding = {}) {
    return apply(
        Acquire{.request = request, .name = name, .holding = std::move(holding), .owner = "o", .note = "n"});
  }
  Effect share(Request request, const std::string& name, std::vector<std::uint64_t> holding = {}) {
    return apply(Acquire{.request = request, .name = name, .shared = true, .holding = std::move(holding)});
  }
  Effect take_in(std::uint32_t transaction, Request request, const std::string& name) {
    txn::Xid xid;
    xid.sequence = transaction;
    return apply(Acquire{.request = request, .name = name, .transaction = xid});
  }
  [[nodiscard]] std::vector<LeaseId> holders(const std::string& name) const {
    std::vector<LeaseId> all;
    if (!state->locks().queues().contains(name)) return all;
    for (const auto& [place, slot] : state->locks().queues().at(name))
      if (const Entry* each = state->locks().entries().at(slot); each->is_held())
        all.push_back(each->request.lease);
    return all;
  }
  [[nodiscard]] std::uint64_t token(Request of) const { return state->locks().find(of)->token; }

  std::unique_ptr<machine::Machine> state = std::make_unique<machine::Machine>();
  const LeaseId ann = open();
  const LeaseId bob = open();
  const LeaseId cat = open();
};

TEST_F(LocksTest, GrantsInFifoOrder) {
  for (const LeaseId each : {ann, cat, bob}) take({each, 1}, "job");
  EXPECT_THAT(holders("job"), ElementsAre(ann));
  EXPECT_THAT(apply(Release{{ann, 1}}).changed, ElementsAre(Request{ann, 1}, Request{cat, 1}));
  EXPECT_THAT(holders("job"), ElementsAre(cat));
}

TEST_F(LocksTest, TokensIncreaseAfterReleaseAndClockRegression) {
  apply(Acquire{.stamp_ms = 5'000, .request = {ann, 1}, .name = "job"});
  const std::uint64_t first = token({ann, 1});
  apply(Release{{ann, 1}});
  EXPECT_THAT(state->locks().queues(), IsEmpty());
  apply(Acquire{.stamp_ms = 1, .request = {ann, 2}, .name = "job"});
  EXPECT_GT(token({ann, 2}), first);
}

TEST_F(LocksTest, TokensAreHigherInNewCluster) {
  for (std::uint64_t n = 1; n <= 20; ++n)
    apply(Acquire{.stamp_ms = 5'000, .request = {ann, n}, .name = std::to_string(n)});
  const std::uint64_t old = token({ann, 20});
  state = std::make_unique<machine::Machine>();
  const LeaseId later = open(5'001);
  take({later, 1}, "20");
  EXPECT_GT(token({later, 1}), old);
}

TEST_F(LocksTest, SharesUpToFirstExclusiveRequest) {
  share({ann, 1}, "job");
  take({bob, 1}, "job");
  share({cat, 1}, "job");
  EXPECT_THAT(holders("job"), ElementsAre(ann)) << "readers must not starve a writer";
  apply(Release{{bob, 1}});
  EXPECT_THAT(holders("job"), ElementsAre(ann, cat));
  EXPECT_EQ(token({ann, 1}), token({cat, 1}));
}

TEST_F(LocksTest, IgnoresDuplicateRequest) {
  take({ann, 1}, "job");
  const Acquire attempt{.request = {bob, 1}, .name = "job", .queues = false};
  EXPECT_EQ(apply(attempt).kind, Kind::busy);
  apply(Release{{ann, 1}});
  apply(Release{{cat, 1}});
  EXPECT_EQ(take({ann, 1}, "job").kind, Kind::nothing) << "it was released";
  EXPECT_EQ(apply(attempt).kind, Kind::nothing) << "it was rejected";
  EXPECT_EQ(take({cat, 1}, "job").kind, Kind::nothing) << "it was canceled before it arrived";
  EXPECT_THAT(holders("job"), IsEmpty());
}

TEST_F(LocksTest, ReleasesLocksWhenLeaseEnds) {
  take({ann, 1}, "job");
  take({ann, 2}, "job");
  take({bob, 1}, "job");
  EXPECT_EQ(apply(EndLease{ann, Term(1)}, Term(2)).kind, Kind::nothing)
      << "a later leader may have renewed it";
  apply(EndLease{ann, Term(2)}, Term(2));
  EXPECT_THAT(holders("job"), ElementsAre(bob));
  EXPECT_EQ(take({ann, 3}, "other").kind, Kind::no_lease);
}

TEST_F(LocksTest, OnlyLeaderReleasesTransactionLock) {
  take_in(1, {ann, 1}, "job");
  apply(Release{{ann, 1}});
  EXPECT_EQ(apply(Revoke{"job", token({ann, 1}), "why"}).kind, Kind::nothing);
  apply(EndLease{ann, Term()});
  EXPECT_THAT(holders("job"), ElementsAre(ann));
  apply(Release{.request = {ann, 1}, .by_leader = true});
  EXPECT_THAT(holders("job"), IsEmpty());
}

TEST_F(LocksTest, RevokesOnlyMatchingToken) {
  share({ann, 1}, "job");
  share({bob, 7}, "job");
  take({cat, 1}, "job");
  EXPECT_EQ(apply(Revoke{"job", token({ann, 1}) - 1, "why"}).kind, Kind::nothing);
  apply(Revoke{"job", token({ann, 1}), "why"});
  EXPECT_THAT(state->locks().revoked_of(bob), ElementsAre(7));
  EXPECT_THAT(state->locks().revoked_of(cat), IsEmpty());
}

TEST_F(LocksTest, DetectsDeadlock) {
  take({ann, 1}, "a");
  take({bob, 1}, "b");
  take({cat, 1}, "c");
  EXPECT_THAT(take({ann, 9}, "a", {1}).cycle, ElementsAre("a"));
  take({ann, 2}, "b", {1});
  take({bob, 2}, "c", {1});
  EXPECT_THAT(take({cat, 2}, "a", {1}).cycle, ElementsAre("a", "b", "c"));
  EXPECT_EQ(take({cat, 3}, "a").kind, Kind::done) << "another thread of the process may wait";
}

TEST_F(LocksTest, DetectsReaderDeadlockBehindWriter) {
  share({ann, 1}, "a");
  EXPECT_EQ(share({ann, 2}, "a", {1}).kind, Kind::done);
  take({bob, 1}, "a");
  EXPECT_EQ(share({ann, 3}, "a", {1}).kind, Kind::deadlock);
}

TEST_F(LocksTest, DetectsDeadlockBetweenTransactions) {
  take_in(1, {ann, 1}, "a");
  take_in(2, {ann, 2}, "b");
  EXPECT_EQ(take_in(1, {ann, 3}, "b").kind, Kind::done);
  EXPECT_THAT(take_in(2, {bob, 1}, "a").cycle, ElementsAre("a", "b"));
}

TEST(UsedNumbersTest, MatchesModelAndBoundsRanges) {
  Random random(1);
  UsedNumbers used;
  std::set<std::uint64_t> model;
  while (model.size() < 300) {
    const std::uint64_t number = 1 + random.below(300);
    ASSERT_EQ(used.use(number), model.insert(number).second);
  }
  EXPECT_EQ(used.ranges.size(), 1u);
  for (std::uint64_t number = 302; number < 2'000; number += 2) ASSERT_TRUE(used.use(number));
  EXPECT_EQ(used.ranges.size(), UsedNumbers::ranges_max);
  for (std::uint64_t number = 2; number < 2'000; number += 2) ASSERT_FALSE(used.use(number));
}

}  // namespace
}  // namespace vow::locks
