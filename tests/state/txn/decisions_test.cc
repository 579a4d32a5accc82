#include "coordinator/state/txn/decisions.h"

#include <gtest/gtest.h>

#include "tests/state/txn/digest.h"
#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;

// The start of the first second in which a decision may be dropped.
constexpr std::uint64_t drop_time_ms = deadline_ms + 60'000 + 1'000;

class DecisionsTest : public ::testing::Test {
 protected:
  DecisionsTest() { decisions.bootstrap(cluster_id, incarnation); }
  ~DecisionsTest() override { decisions.check_invariants(); }

  Decisions::DecideResult decide(const Xid& xid, Term entry_term = Term(term)) {
    return decisions.decide(make_decide(xid, {prep("a"), prep("b")}), entry_term);
  }
  void finish(const Xid& xid) { decisions.finish({.timestamp_ms = begin_ms, .xids = {xid}}); }
  void advance(std::uint64_t timestamp_ms, std::uint64_t horizon_ms = 0) {
    decisions.advance({.timestamp_ms = timestamp_ms, .horizon_ms = horizon_ms});
  }
  bool force(const Xid& xid, std::string_view name, bool committed = true) {
    return decisions.force({begin_ms + 7, xid, branch(name), committed, "ann", "the database is gone"});
  }

  Decisions decisions;
};

TEST_F(DecisionsTest, StoresProposedPreparations) {
  EXPECT_EQ(decide(make_xid()), Decisions::DecideResult::applied);
  const auto decision = decisions.find(make_xid());
  ASSERT_TRUE(decision);
  EXPECT_EQ(decision->branches.size(), 2u);
  EXPECT_TRUE(decision->includes(prep("a")));
  EXPECT_TRUE(decision->includes(prep("b")));
  EXPECT_FALSE(decision->includes(prep("a", 2))) << "another nonce is another preparation";
  EXPECT_FALSE(decision->includes(prep("c")));
  EXPECT_EQ(decisions.resources().name(decision->branches[0].resource_index), "stock");
  EXPECT_FALSE(decision->is_finished());
}

TEST_F(DecisionsTest, IgnoresDecisionFromOtherTerm) {
  EXPECT_EQ(decide(make_xid(), Term(term + 1)), Decisions::DecideResult::ignored)
      << "left over by a deposed leader";
  EXPECT_EQ(decide(make_xid(), Term(term - 1)), Decisions::DecideResult::ignored);
  EXPECT_FALSE(decisions.find(make_xid()));
  EXPECT_EQ(decide(make_xid()), Decisions::DecideResult::applied)
      << "an ignored decision does not block the valid one";
}

TEST_F(DecisionsTest, IgnoresOtherCluster) {
  Xid other = make_xid();
  other.cluster_id = cluster_id + 1;
  EXPECT_EQ(decide(other), Decisions::DecideResult::ignored);
  EXPECT_EQ(decisions.size(), 0u);
}

TEST_F(DecisionsTest, RejectsChangeOfClusterId) {
  make_checks_throw();
  EXPECT_THROW(decisions.bootstrap(cluster_id + 1, incarnation), CheckFailed);
  EXPECT_THROW(decisions.bootstrap(cluster_id - 1, incarnation), CheckFailed);
}

TEST_F(DecisionsTest, RejectsZeroIdentity) {
  make_checks_throw();
  EXPECT_THROW(Decisions().bootstrap(0, 1), CheckFailed);
  EXPECT_THROW(Decisions().bootstrap(1, 0), CheckFailed);
  EXPECT_NO_THROW(Decisions().bootstrap(1, 1));
}

TEST_F(DecisionsTest, IgnoresDecisionBeforeBootstrap) {
  Decisions none;
  EXPECT_FALSE(none.is_local(make_xid()));
  EXPECT_FALSE(none.is_local(Xid()));
  EXPECT_EQ(none.decide(make_decide(make_xid(), {prep("a")}), Term(term)), Decisions::DecideResult::ignored);
}

TEST_F(DecisionsTest, IgnoresDuplicateDecision) {
  (void)decide(make_xid());
  EXPECT_EQ(decisions.decide(make_decide(make_xid(), {prep("a", 2)}), Term(term)),
            Decisions::DecideResult::duplicate);
  EXPECT_TRUE(decisions.find(make_xid())->includes(prep("a")));
  EXPECT_FALSE(decisions.find(make_xid())->includes(prep("a", 2)));
}

TEST_F(DecisionsTest, IgnoresDuplicateAfterCompaction) {
  (void)decide(make_xid());
  finish(make_xid());
  advance(drop_time_ms);
  ASSERT_FALSE(decisions.find(make_xid()));
  EXPECT_EQ(decisions.decide(make_decide(make_xid(), {prep("a", 2)}), Term(term)),
            Decisions::DecideResult::duplicate);
  EXPECT_FALSE(decisions.find(make_xid()));
}

TEST_F(DecisionsTest, NeverDropsUnfinishedDecision) {
  (void)decide(make_xid());
  advance(drop_time_ms + 1'000 * hour_ms, ~std::uint64_t{0});
  ASSERT_TRUE(decisions.find(make_xid()));
  EXPECT_EQ(decisions.unfinished(), 1u);
  EXPECT_EQ(decisions.advances_due(~std::uint64_t{0} / 2, 1), 0u);
}

TEST_F(DecisionsTest, RetainsUntilDeadlinePlusGracePeriod) {
  (void)decide(make_xid());
  finish(make_xid());
  EXPECT_EQ(decisions.unfinished(), 0u);
  EXPECT_EQ(decisions.advances_due(drop_time_ms - 1, 1), 0u);
  advance(drop_time_ms - 1);
  EXPECT_TRUE(decisions.find(make_xid()));
  EXPECT_EQ(decisions.advances_due(drop_time_ms, 1), 1u);
  advance(drop_time_ms);
  EXPECT_FALSE(decisions.find(make_xid()));
}

TEST_F(DecisionsTest, SetsBitOnlyOnDrop) {
  (void)decide(make_xid());
  finish(make_xid());
  EXPECT_FALSE(decisions.has_bit(make_xid()));
  advance(drop_time_ms);
  EXPECT_TRUE(decisions.has_bit(make_xid()));
  EXPECT_FALSE(decisions.has_bit(make_xid(2)));
}

TEST_F(DecisionsTest, AnyCommandAdvancesTime) {
  (void)decide(make_xid());
  finish(make_xid());
  decisions.finish({.timestamp_ms = drop_time_ms, .xids = {}});
  EXPECT_TRUE(decisions.find(make_xid())) << "only an advance drops";
  advance(begin_ms);
  EXPECT_FALSE(decisions.find(make_xid())) << "time does not go back";
}

TEST_F(DecisionsTest, IgnoresDuplicateOrUnknownFinish) {
  (void)decide(make_xid(1));
  (void)decide(make_xid(2));
  finish(make_xid(1));
  const std::uint64_t digest = digest_of(decisions);
  finish(make_xid(1));
  finish(make_xid(99));
  EXPECT_EQ(digest_of(decisions), digest);
  EXPECT_EQ(decisions.unfinished(), 1u);
}

TEST_F(DecisionsTest, DropsBoundedBatchInFinishOrder) {
  constexpr std::uint32_t many = 10'000;
  for (std::uint32_t i = 0; i < many; ++i) (void)decide(make_xid(i));
  for (std::uint32_t i = many; i-- > 0;) finish(make_xid(i));
  EXPECT_EQ(decisions.advances_due(drop_time_ms, 100), 3u);
  EXPECT_EQ(decisions.advances_due(drop_time_ms, 2), 2u);
  EXPECT_EQ(decisions.advances_due(drop_time_ms - 2'000, 100), 0u);
  advance(drop_time_ms);
  EXPECT_EQ(many - decisions.size(), 4'096u) << "replicas of every version must drop the same ones";
  EXPECT_TRUE(decisions.has_bit(make_xid(many - 1)));
  EXPECT_FALSE(decisions.has_bit(make_xid(0)));
  while (decisions.advances_due(drop_time_ms, 1) > 0) advance(drop_time_ms);
  EXPECT_EQ(decisions.size(), 0u);
  EXPECT_TRUE(decisions.has_bit(make_xid(0)));
}

// Models pods that use their own name as the resource name.
TEST_F(DecisionsTest, ReleasesResourceNameWithLastDecision) {
  for (std::uint32_t i = 0; i < 300; ++i) {
    Xid xid = make_xid(i);
    xid.begin_ms += i * std::uint64_t{60'000};
    Decide decide = make_decide(xid, {prep("a"), prep("b")}, xid.begin_ms);
    decide.branches[1].resource = "pod-" + std::to_string(i);
    ASSERT_EQ(decisions.decide(decide, Term(term)), Decisions::DecideResult::applied);
    finish(xid);
    advance(xid.begin_ms);
    const Decision decision = *decisions.find(xid);
    EXPECT_EQ(decisions.resources().name(decision.branches[0].resource_index), "stock");
    EXPECT_EQ(decisions.resources().name(decision.branches[1].resource_index), decide.branches[1].resource);
    EXPECT_LE(decisions.resources().size(), 4u);
    EXPECT_LE(decisions.resources().all().size(), 4u) << "a number is used again";
    decisions.check_invariants();
  }
  EXPECT_FALSE(decisions.resources().contains("pod-1"));
  EXPECT_TRUE(decisions.resources().contains("pod-299"));
}

TEST_F(DecisionsTest, HorizonStaysOneHourBehind) {
  advance(begin_ms, begin_ms);
  EXPECT_EQ(decisions.header().horizon_ms, begin_ms - hour_ms);
  advance(begin_ms + 5, begin_ms - 2 * hour_ms);
  EXPECT_EQ(decisions.header().horizon_ms, begin_ms - hour_ms) << "the horizon never decreases";
}

TEST_F(DecisionsTest, DropsBitOnlyAfterHorizonPassesDeadline) {
  (void)decide(make_xid());
  finish(make_xid());
  advance(deadline_ms + hour_ms, deadline_ms);
  EXPECT_TRUE(decisions.has_bit(make_xid()));
  advance(deadline_ms + hour_ms + 1, deadline_ms + 1);
  EXPECT_FALSE(decisions.has_bit(make_xid()));
  EXPECT_GT(decisions.header().horizon_ms, make_xid().deadline_ms());
}

TEST_F(DecisionsTest, ProposesHorizonOnlyOverBudget) {
  for (std::uint32_t i = 0; i < 10; ++i) {
    Xid xid = make_xid(i * CommittedBits::chunk_bits);
    xid.begin_ms += i * std::uint64_t{60'000};
    (void)decide(xid);
    finish(xid);
  }
  advance(drop_time_ms + 2 * hour_ms);
  EXPECT_FALSE(decisions.proposed_horizon(decisions.bits().bytes()));
  const auto proposed = decisions.proposed_horizon(decisions.bits().bytes() - 1);
  ASSERT_TRUE(proposed);
  const std::size_t before = decisions.bits().bytes();
  advance(decisions.time_ms(), *proposed);
  EXPECT_EQ(decisions.bits().bytes(), before / 2);
}

TEST_F(DecisionsTest, ProposesHorizonInStepsOfOneMinute) {
  (void)decide(make_xid());
  finish(make_xid());
  const std::uint64_t next_minute_ms = (deadline_ms / 60'000 + 1) * 60'000;
  advance(deadline_ms + hour_ms + 60'000, next_minute_ms - 59'999);
  ASSERT_GT(decisions.bits().bytes(), 0u);
  EXPECT_FALSE(decisions.proposed_horizon(0)) << "each increase advances the time, which would cause another";
}

TEST_F(DecisionsTest, NeverProposesHorizonWithinOneHour) {
  (void)decide(make_xid());
  finish(make_xid());
  advance(drop_time_ms);
  ASSERT_GT(decisions.bits().bytes(), 0u);
  const auto proposed = decisions.proposed_horizon(0);
  EXPECT_LE(proposed.value_or(0), decisions.time_ms() - hour_ms);
}

constexpr std::uint64_t ten_years_ms = 87'600 * hour_ms;

// Returns an xid from a term whose clock was ten years ahead.
Xid begin_time_in_future() {
  Xid xid = make_xid();
  xid.begin_ms += ten_years_ms;
  return xid;
}

TEST_F(DecisionsTest, ResetTimeExpiresEarlierTerms) {
  (void)decide(begin_time_in_future());
  decisions.finish({.timestamp_ms = begin_time_in_future().begin_ms, .xids = {begin_time_in_future()}});
  decisions.reset_time({.timestamp_ms = begin_ms}, Term(term + 1));
  EXPECT_EQ(decisions.time_ms(), begin_ms);
  advance(begin_ms + 59'000);
  EXPECT_TRUE(decisions.find(begin_time_in_future())) << "participants may query it during the grace period";
  advance(begin_ms + 62'000);
  EXPECT_TRUE(decisions.has_bit(begin_time_in_future()));
  advance(begin_ms + 3 * hour_ms, begin_ms + hour_ms);
  EXPECT_FALSE(decisions.has_bit(begin_time_in_future())) << "its bit is dropped as usual";
  EXPECT_TRUE(decisions.is_beyond_horizon(begin_time_in_future()));
}

TEST_F(DecisionsTest, OldHorizonAppliesOnlyToEarlierTerms) {
  advance(begin_time_in_future().begin_ms, begin_time_in_future().begin_ms);
  EXPECT_TRUE(decisions.is_beyond_horizon(make_xid(1, term)));
  decisions.reset_time({.timestamp_ms = begin_ms}, Term(term + 1));
  EXPECT_FALSE(decisions.is_beyond_horizon(make_xid(1, term + 1)));
  EXPECT_TRUE(decisions.is_beyond_horizon(make_xid(1, term))) << "its bit may have been dropped then";
  decisions.reset_time({.timestamp_ms = begin_ms - hour_ms}, Term(term + 2));
  EXPECT_TRUE(decisions.is_beyond_horizon(make_xid(1, term))) << "also after a second reset";
}

TEST_F(DecisionsTest, ResetToLaterTimeOnlyAdvances) {
  advance(begin_ms);
  decisions.reset_time({.timestamp_ms = begin_ms + 5}, Term(term + 1));
  EXPECT_EQ(decisions.time_ms(), begin_ms + 5);
  EXPECT_TRUE(decisions.freeze().header.time_resets.empty());
}

TEST_F(DecisionsTest, RecordsForcedBranchWithoutChangingDecision) {
  (void)decide(make_xid());
  EXPECT_TRUE(force(make_xid(), "a", false));
  const std::vector<ForceBranch>* forced = decisions.forced(make_xid());
  ASSERT_NE(forced, nullptr);
  const ForceBranch expected{begin_ms + 7, make_xid(), branch("a"), false, "ann", "the database is gone"};
  EXPECT_EQ(*forced, std::vector{expected});
  EXPECT_TRUE(decisions.find(make_xid())->includes(prep("a"))) << "it stays committed";
  EXPECT_FALSE(decisions.find(make_xid())->is_finished());
}

TEST_F(DecisionsTest, KeepsFirstForce) {
  (void)decide(make_xid());
  (void)force(make_xid(), "a", false);
  EXPECT_TRUE(force(make_xid(), "a", true));
  EXPECT_EQ(decisions.forced(make_xid())->size(), 1u);
  EXPECT_FALSE(decisions.forced(make_xid())->front().committed);
}

TEST_F(DecisionsTest, DropsForcedBranchesWithDecision) {
  (void)decide(make_xid());
  (void)force(make_xid(), "a");
  finish(make_xid());
  advance(drop_time_ms);
  EXPECT_EQ(decisions.forced(make_xid()), nullptr);
}

TEST_F(DecisionsTest, ForceRequiresExistingBranch) {
  EXPECT_FALSE(force(make_xid(), "a"));
  (void)decide(make_xid());
  EXPECT_FALSE(force(make_xid(), "z"));
  EXPECT_EQ(decisions.forced(make_xid()), nullptr);
}

}  // namespace
}  // namespace vow::txn
