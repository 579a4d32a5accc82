#include "coordinator/state/txn/decisions.h"

#include <gtest/gtest.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;

// The start of the first second in which a decision may be dropped.
constexpr std::uint64_t grace_past_ms = deadline_ms + 60'000 + 1'000;

class TheDecisions : public ::testing::Test {
 protected:
  TheDecisions() { decisions.found(cell, incarnation); }
  ~TheDecisions() override { decisions.check_invariants(); }

  Decisions::Taken decide(const Xid& xid, Term entry_term = Term(term)) {
    return decisions.decide(decide_of(xid, {prep("a"), prep("b")}), entry_term);
  }
  void finish(const Xid& xid) { decisions.finish({.stamp_ms = begin_ms, .xids = {xid}}); }
  void advance(std::uint64_t stamp_ms, std::uint64_t horizon_ms = 0) {
    decisions.advance({.stamp_ms = stamp_ms, .horizon_ms = horizon_ms});
  }
  bool force(const Xid& xid, std::string_view name, bool committed = true) {
    return decisions.force({begin_ms + 7, xid, branch(name), committed, "ann", "the database is gone"});
  }

  Decisions decisions;
};

TEST_F(TheDecisions, StoresProposedPreparations) {
  EXPECT_EQ(decide(xid_of()), Decisions::Taken::now);
  const Decision* decision = decisions.find(xid_of());
  ASSERT_NE(decision, nullptr);
  EXPECT_EQ(decision->branches.size(), 2u);
  EXPECT_TRUE(decision->names(prep("a")));
  EXPECT_TRUE(decision->names(prep("b")));
  EXPECT_FALSE(decision->names(prep("a", 2))) << "another nonce is another preparation";
  EXPECT_FALSE(decision->names(prep("c")));
  EXPECT_EQ(decisions.resources().name(decision->branches[0].resource), "stock");
  EXPECT_FALSE(decision->is_finished());
}

TEST_F(TheDecisions, IgnoresDecisionFromOtherTerm) {
  EXPECT_EQ(decide(xid_of(), Term(term + 1)), Decisions::Taken::ignored) << "left over by a deposed leader";
  EXPECT_EQ(decide(xid_of(), Term(term - 1)), Decisions::Taken::ignored);
  EXPECT_EQ(decisions.find(xid_of()), nullptr);
  EXPECT_EQ(decide(xid_of()), Decisions::Taken::now) << "an ignored decision does not block the valid one";
}

TEST_F(TheDecisions, IgnoresOtherClusterOrIncarnation) {
  Xid other = xid_of();
  other.cell = cell + 1;
  EXPECT_EQ(decide(other), Decisions::Taken::ignored);
  other = xid_of();
  other.incarnation = incarnation + 1;
  EXPECT_EQ(decide(other), Decisions::Taken::ignored);
  EXPECT_EQ(decisions.size(), 0u);
}

TEST_F(TheDecisions, AcceptsAdoptedIncarnation) {
  decisions.found(cell, incarnation + 1);
  Xid restored = xid_of(2);
  restored.incarnation = incarnation + 1;
  EXPECT_EQ(decide(xid_of()), Decisions::Taken::now) << "as before the restore";
  EXPECT_EQ(decide(restored), Decisions::Taken::now);
  EXPECT_EQ(decisions.incarnation(), incarnation + 1) << "for new transactions";
}

TEST_F(TheDecisions, RejectsChangeOfClusterId) {
  make_checks_throw();
  EXPECT_THROW(decisions.found(cell + 1, incarnation), CheckFailed);
  EXPECT_THROW(decisions.found(cell - 1, incarnation), CheckFailed);
}

TEST_F(TheDecisions, RejectsZeroIdentity) {
  make_checks_throw();
  EXPECT_THROW(Decisions().found(0, 1), CheckFailed);
  EXPECT_THROW(Decisions().found(1, 0), CheckFailed);
  EXPECT_NO_THROW(Decisions().found(1, 1));
}

TEST_F(TheDecisions, IgnoresDecisionBeforeBootstrap) {
  Decisions none;
  EXPECT_FALSE(none.is_ours(xid_of()));
  EXPECT_FALSE(none.is_ours(Xid()));
  EXPECT_EQ(none.decide(decide_of(xid_of(), {prep("a")}), Term(term)), Decisions::Taken::ignored);
}

TEST_F(TheDecisions, IgnoresDuplicateDecision) {
  (void)decide(xid_of());
  EXPECT_EQ(decisions.decide(decide_of(xid_of(), {prep("a", 2)}), Term(term)), Decisions::Taken::before);
  EXPECT_TRUE(decisions.find(xid_of())->names(prep("a")));
  EXPECT_FALSE(decisions.find(xid_of())->names(prep("a", 2)));
}

TEST_F(TheDecisions, IgnoresDuplicateAfterCompaction) {
  (void)decide(xid_of());
  finish(xid_of());
  advance(grace_past_ms);
  ASSERT_EQ(decisions.find(xid_of()), nullptr);
  EXPECT_EQ(decisions.decide(decide_of(xid_of(), {prep("a", 2)}), Term(term)), Decisions::Taken::before);
  EXPECT_EQ(decisions.find(xid_of()), nullptr);
}

TEST_F(TheDecisions, NeverDropsUnfinishedDecision) {
  (void)decide(xid_of());
  advance(grace_past_ms + 1'000 * hour_ms, ~std::uint64_t{0});
  ASSERT_NE(decisions.find(xid_of()), nullptr);
  EXPECT_EQ(decisions.unfinished(), 1u);
  EXPECT_FALSE(decisions.has_droppable(~std::uint64_t{0} / 2));
}

TEST_F(TheDecisions, RetainsUntilDeadlinePlusGracePeriod) {
  (void)decide(xid_of());
  finish(xid_of());
  EXPECT_EQ(decisions.unfinished(), 0u);
  EXPECT_FALSE(decisions.has_droppable(grace_past_ms - 1));
  advance(grace_past_ms - 1);
  EXPECT_NE(decisions.find(xid_of()), nullptr);
  EXPECT_TRUE(decisions.has_droppable(grace_past_ms));
  advance(grace_past_ms);
  EXPECT_EQ(decisions.find(xid_of()), nullptr);
}

TEST_F(TheDecisions, SetsBitOnlyOnDrop) {
  (void)decide(xid_of());
  finish(xid_of());
  EXPECT_FALSE(decisions.has_bit(xid_of()));
  advance(grace_past_ms);
  EXPECT_TRUE(decisions.has_bit(xid_of()));
  EXPECT_FALSE(decisions.has_bit(xid_of(2)));
}

TEST_F(TheDecisions, AnyCommandAdvancesTime) {
  (void)decide(xid_of());
  finish(xid_of());
  decisions.finish({.stamp_ms = grace_past_ms, .xids = {}});
  EXPECT_NE(decisions.find(xid_of()), nullptr) << "only an advance drops";
  advance(begin_ms);
  EXPECT_EQ(decisions.find(xid_of()), nullptr) << "time does not go back";
}

TEST_F(TheDecisions, IgnoresDuplicateOrUnknownFinish) {
  (void)decide(xid_of(1));
  (void)decide(xid_of(2));
  finish(xid_of(1));
  const std::uint64_t digest = decisions.digest();
  finish(xid_of(1));
  finish(xid_of(99));
  EXPECT_EQ(decisions.digest(), digest);
  EXPECT_EQ(decisions.unfinished(), 1u);
}

TEST_F(TheDecisions, DropsBoundedBatchInFinishOrder) {
  constexpr std::uint32_t many = 10'000;
  for (std::uint32_t i = 0; i < many; ++i) (void)decide(xid_of(i));
  for (std::uint32_t i = many; i-- > 0;) finish(xid_of(i));
  EXPECT_EQ(decisions.advances_due(grace_past_ms, 100), 3u);
  EXPECT_EQ(decisions.advances_due(grace_past_ms, 2), 2u);
  EXPECT_EQ(decisions.advances_due(grace_past_ms - 2'000, 100), 0u);
  advance(grace_past_ms);
  EXPECT_EQ(many - decisions.size(), 4'096u) << "replicas of every version must drop the same ones";
  EXPECT_TRUE(decisions.has_bit(xid_of(many - 1)));
  EXPECT_FALSE(decisions.has_bit(xid_of(0)));
  while (decisions.has_droppable(grace_past_ms)) advance(grace_past_ms);
  EXPECT_EQ(decisions.size(), 0u);
  EXPECT_TRUE(decisions.has_bit(xid_of(0)));
}

// Models pods that use their own name as the resource name.
TEST_F(TheDecisions, ReleasesResourceNameWithLastDecision) {
  for (std::uint32_t i = 0; i < 300; ++i) {
    Xid xid = xid_of(i);
    xid.begin_ms += i * 60'000;
    Decide decide = decide_of(xid, {prep("a"), prep("b")}, xid.begin_ms);
    decide.branches[1].resource = "pod-" + std::to_string(i);
    ASSERT_EQ(decisions.decide(decide, Term(term)), Decisions::Taken::now);
    finish(xid);
    advance(xid.begin_ms);
    const Decision& decision = *decisions.find(xid);
    EXPECT_EQ(decisions.resources().name(decision.branches[0].resource), "stock");
    EXPECT_EQ(decisions.resources().name(decision.branches[1].resource), decide.branches[1].resource);
    EXPECT_LE(decisions.resources().size(), 4u);
    EXPECT_LE(decisions.resources().all().size(), 4u) << "a number is used again";
    decisions.check_invariants();
  }
  EXPECT_FALSE(decisions.resources().knows("pod-1"));
  EXPECT_TRUE(decisions.resources().knows("pod-299"));
}

TEST_F(TheDecisions, HorizonStaysOneHourBehind) {
  advance(begin_ms, begin_ms);
  EXPECT_EQ(decisions.horizon_ms(), begin_ms - hour_ms);
  advance(begin_ms + 5, begin_ms - 2 * hour_ms);
  EXPECT_EQ(decisions.horizon_ms(), begin_ms - hour_ms) << "the horizon never decreases";
}

TEST_F(TheDecisions, DropsBitOnlyAfterHorizonPassesDeadline) {
  (void)decide(xid_of());
  finish(xid_of());
  advance(deadline_ms + hour_ms, deadline_ms);
  EXPECT_TRUE(decisions.has_bit(xid_of()));
  advance(deadline_ms + hour_ms + 1, deadline_ms + 1);
  EXPECT_FALSE(decisions.has_bit(xid_of()));
  EXPECT_GT(decisions.horizon_ms(), xid_of().deadline_ms());
}

TEST_F(TheDecisions, ProposesHorizonOnlyOverBudget) {
  for (std::uint32_t i = 0; i < 10; ++i) {
    Xid xid = xid_of(i * CommittedBits::chunk_bits);
    xid.begin_ms += i * 60'000;
    (void)decide(xid);
    finish(xid);
  }
  advance(grace_past_ms + 2 * hour_ms);
  EXPECT_FALSE(decisions.wanted_horizon(decisions.bit_bytes()));
  const auto wanted = decisions.wanted_horizon(decisions.bit_bytes() - 1);
  ASSERT_TRUE(wanted);
  const std::size_t before = decisions.bit_bytes();
  advance(decisions.time_ms(), *wanted);
  EXPECT_EQ(decisions.bit_bytes(), before / 2);
}

TEST_F(TheDecisions, ProposesHorizonInStepsOfOneMinute) {
  (void)decide(xid_of());
  finish(xid_of());
  const std::uint64_t next_minute_ms = (deadline_ms / 60'000 + 1) * 60'000;
  advance(deadline_ms + hour_ms + 60'000, next_minute_ms - 59'999);
  ASSERT_GT(decisions.bit_bytes(), 0u);
  EXPECT_FALSE(decisions.wanted_horizon(0)) << "each increase advances the time, which would cause another";
}

TEST_F(TheDecisions, NeverProposesHorizonWithinOneHour) {
  (void)decide(xid_of());
  finish(xid_of());
  advance(grace_past_ms);
  ASSERT_GT(decisions.bit_bytes(), 0u);
  const auto wanted = decisions.wanted_horizon(0);
  EXPECT_LE(wanted.value_or(0), decisions.time_ms() - hour_ms);
}

constexpr std::uint64_t ten_years_ms = 87'600 * hour_ms;

// Returns an xid from a term whose clock was ten years ahead.
Xid from_the_future() {
  Xid xid = xid_of();
  xid.begin_ms += ten_years_ms;
  return xid;
}

TEST_F(TheDecisions, ResetTimeExpiresEarlierTerms) {
  (void)decide(from_the_future());
  decisions.finish({.stamp_ms = from_the_future().begin_ms, .xids = {from_the_future()}});
  decisions.set_time({.stamp_ms = begin_ms}, Term(term + 1));
  EXPECT_EQ(decisions.time_ms(), begin_ms);
  advance(begin_ms + 59'000);
  EXPECT_NE(decisions.find(from_the_future()), nullptr)
      << "participants may query it during the grace period";
  advance(begin_ms + 62'000);
  EXPECT_TRUE(decisions.has_bit(from_the_future()));
  advance(begin_ms + 3 * hour_ms, begin_ms + hour_ms);
  EXPECT_FALSE(decisions.has_bit(from_the_future())) << "its bit is dropped as usual";
  EXPECT_TRUE(decisions.is_beyond_horizon(from_the_future()));
}

TEST_F(TheDecisions, OldHorizonAppliesOnlyToEarlierTerms) {
  advance(from_the_future().begin_ms, from_the_future().begin_ms);
  EXPECT_TRUE(decisions.is_beyond_horizon(xid_of(1, term)));
  decisions.set_time({.stamp_ms = begin_ms}, Term(term + 1));
  EXPECT_FALSE(decisions.is_beyond_horizon(xid_of(1, term + 1)));
  EXPECT_TRUE(decisions.is_beyond_horizon(xid_of(1, term))) << "its bit may have been dropped then";
  decisions.set_time({.stamp_ms = begin_ms - hour_ms}, Term(term + 2));
  EXPECT_TRUE(decisions.is_beyond_horizon(xid_of(1, term))) << "also after a second reset";
}

TEST_F(TheDecisions, ResetToLaterTimeOnlyAdvances) {
  advance(begin_ms);
  decisions.set_time({.stamp_ms = begin_ms + 5}, Term(term + 1));
  EXPECT_EQ(decisions.time_ms(), begin_ms + 5);
  EXPECT_TRUE(decisions.freeze().head.resets.empty());
}

TEST_F(TheDecisions, RecordsForcedBranchWithoutChangingDecision) {
  (void)decide(xid_of());
  EXPECT_TRUE(force(xid_of(), "a", false));
  const std::vector<Forced>* forced = decisions.forced(xid_of());
  ASSERT_NE(forced, nullptr);
  const Forced expected{branch("a"), false, begin_ms + 7, "ann", "the database is gone"};
  EXPECT_EQ(*forced, std::vector{expected});
  EXPECT_TRUE(decisions.find(xid_of())->names(prep("a"))) << "it stays committed";
  EXPECT_FALSE(decisions.find(xid_of())->is_finished());
}

TEST_F(TheDecisions, KeepsFirstForce) {
  (void)decide(xid_of());
  (void)force(xid_of(), "a", false);
  EXPECT_TRUE(force(xid_of(), "a", true));
  EXPECT_EQ(decisions.forced(xid_of())->size(), 1u);
  EXPECT_FALSE(decisions.forced(xid_of())->front().committed);
}

TEST_F(TheDecisions, DropsForcedBranchesWithDecision) {
  (void)decide(xid_of());
  (void)force(xid_of(), "a");
  finish(xid_of());
  advance(grace_past_ms);
  EXPECT_EQ(decisions.forced(xid_of()), nullptr);
}

TEST_F(TheDecisions, ForceRequiresExistingBranch) {
  EXPECT_FALSE(force(xid_of(), "a"));
  (void)decide(xid_of());
  EXPECT_FALSE(force(xid_of(), "z"));
  EXPECT_EQ(decisions.forced(xid_of()), nullptr);
}

}  // namespace
}  // namespace vow::txn
