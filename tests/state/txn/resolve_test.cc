// Tests each row of the table in resolve.h.
#include "coordinator/state/txn/resolve.h"

#include <gtest/gtest.h>

#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;

constexpr Term below(term - 1);
constexpr Term own(term);
constexpr Term above(term + 1);

class ResolveTest : public ::testing::Test {
 protected:
  // Resolves on the leader of the transaction's term.
  [[nodiscard]] Status on_leader() const {
    return resolve(leader.xid, leader.decisions, own, &leader.table).status;
  }
  // Resolves on a follower that has applied an entry of the given term.
  [[nodiscard]] Status on_follower(Term last_applied) const {
    return resolve(leader.xid, leader.decisions, last_applied, nullptr).status;
  }
  [[nodiscard]] Response respond(Term last_applied,
                                 std::optional<Preparation> preparation = std::nullopt) const {
    return follower_response(leader.xid, preparation, leader.decisions, last_applied);
  }
  void decide() { leader.decide({prep("a")}); }
  void drop() {
    leader.confirm(prep("a"), Action::commit);
    leader.decisions.finish({.timestamp_ms = begin_ms, .xids = {leader.xid}});
    leader.decisions.advance({.timestamp_ms = deadline_ms + 61'000, .horizon_ms = 0});
  }
  void raise_horizon() {
    leader.decisions.advance({.timestamp_ms = deadline_ms + hour_ms + 1, .horizon_ms = deadline_ms + 1});
  }

  Leader leader;
};

TEST_F(ResolveTest, RedirectsBeforeClusterIdIsKnown) {
  const Decisions none;
  EXPECT_EQ(resolve(make_xid(), none, above, nullptr).status, Status::not_leader);
  EXPECT_EQ(follower_response(make_xid(), std::nullopt, none, above), Response{Verdict::not_leader});
}

TEST_F(ResolveTest, RejectsOtherCluster) {
  leader.xid.cluster_id += 1;
  EXPECT_EQ(on_leader(), Status::wrong_cluster);
  EXPECT_EQ(on_follower(above), Status::wrong_cluster);
  EXPECT_EQ(respond(above), Response{Verdict::wrong_cluster});
}

TEST_F(ResolveTest, UnknownEpochMeansLostHistory) {
  leader.xid.epoch += 1;
  EXPECT_EQ(on_leader(), Status::history_lost);
  EXPECT_EQ(on_follower(above), Status::history_lost);
  EXPECT_EQ(on_follower(own), Status::not_leader) << "the epoch may be in flight";
  EXPECT_EQ(leader.vote(prep("a")), (Response{Verdict::forgotten, Reason::history_lost}));
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(ResolveTest, BitOfAnotherHistoryIsNotACommit) {
  decide();
  drop();
  leader.xid.epoch += 1;
  EXPECT_EQ(on_follower(above), Status::history_lost);
}

TEST_F(ResolveTest, TruncatedTermKnowsOnlyItsCommits) {
  decide();
  drop();
  leader.decisions.begin_incarnation(incarnation + 1, own);
  EXPECT_EQ(respond(above), committed());
  leader.xid = make_xid(2);
  EXPECT_EQ(on_follower(above), Status::history_lost);
  raise_horizon();
  EXPECT_EQ(on_follower(above), Status::history_lost) << "an admin can still resolve it";
  leader.xid = make_xid(2, term - 1);
  leader.xid.begin_ms += hour_ms;
  EXPECT_EQ(on_follower(above), Status::rolled_back) << "earlier terms are complete";
}

TEST_F(ResolveTest, ForcedCommitLeavesUnnamedBranchesUnknown) {
  const auto force = [&](bool commits, std::vector<Preparation> named) {
    return leader.decisions.force(
        ForceOutcome{begin_ms, leader.xid, commits, std::move(named), "admin", "lost"});
  };
  EXPECT_FALSE(force(true, {})) << "the history is complete";
  leader.xid.epoch += 1;
  EXPECT_FALSE(force(true, {prep("a", 1), prep("a", 2)}));
  EXPECT_FALSE(force(false, {prep("a")}));
  ASSERT_TRUE(force(true, {prep("a")}));
  EXPECT_EQ(respond(above), (Response{Verdict::committed, Reason::forced}));
  EXPECT_EQ(leader.outcome(prep("a")), (Response{Verdict::committed, Reason::forced}));
  EXPECT_EQ(leader.outcome(prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(leader.outcome(prep("b")), (Response{Verdict::forgotten, Reason::history_lost}));

  EXPECT_FALSE(force(false, {}));
  EXPECT_FALSE(force(true, {prep("b"), prep("a", 2)}));
  EXPECT_EQ(leader.outcome(prep("b")).reason, Reason::history_lost) << "a rejected command changes nothing";
  ASSERT_TRUE(force(true, {prep("a"), prep("b"), prep("c", 0)}));
  EXPECT_EQ(leader.outcome(prep("b")).verdict, Verdict::committed);
  EXPECT_EQ(leader.outcome(prep("c")).verdict, Verdict::rolled_back);
}

TEST(Epochs, AreConsecutiveWithinTheirTermAndWrapAround) {
  Epochs epochs;
  EXPECT_FALSE(epochs.begin({.term = below, .epoch = 1}, own)) << "a leftover of a deposed leader";
  ASSERT_TRUE(epochs.begin({.term = own, .epoch = Xid::max_epoch}, own));
  EXPECT_FALSE(epochs.begin({.term = own, .epoch = 7}, own));
  ASSERT_TRUE(epochs.begin({.term = own, .epoch = 0}, own));
  EXPECT_EQ(epochs.latest(), 0u);
  for (const std::uint32_t known : {Xid::max_epoch, 0u})
    EXPECT_EQ(epochs.history(own, known), History::complete);
  for (const std::uint32_t other : {Xid::max_epoch - 1, 1u})
    EXPECT_EQ(epochs.history(own, other), History::missing);
  for (const Term other : {below, above}) EXPECT_EQ(epochs.history(other, 0), History::missing);
}

TEST(Epochs, OldestTermsExpire) {
  Epochs epochs;
  for (Term t(1); t <= Term(Epochs::max_terms + 1); t = t.next()) epochs.begin({.term = t}, t);
  EXPECT_EQ(epochs.terms().size(), Epochs::max_terms);
  EXPECT_EQ(epochs.history(Term(1), 0), History::expired);
  EXPECT_EQ(epochs.history(Term(2), 0), History::complete);
}

TEST_F(ResolveTest, DecisionIsCommittedOnEveryNode) {
  decide();
  for (const Term last_applied : {own, above}) {
    const Resolution resolution = resolve(leader.xid, leader.decisions, last_applied, nullptr);
    EXPECT_EQ(resolution.status, Status::committed);
    ASSERT_TRUE(resolution.decision);
    EXPECT_TRUE(resolution.decision->includes(prep("a")));
  }
  EXPECT_EQ(on_leader(), Status::committed);
}

TEST_F(ResolveTest, BitIsCommittedWithoutPreparations) {
  decide();
  drop();
  for (const Status status : {on_leader(), on_follower(own), on_follower(above)})
    EXPECT_EQ(status, Status::committed);
  EXPECT_FALSE(resolve(leader.xid, leader.decisions, above, nullptr).decision);
}

TEST_F(ResolveTest, UndecidedEarlierTermIsRolledBack) {
  EXPECT_EQ(on_follower(above), Status::rolled_back);
  EXPECT_EQ(respond(above), rolled_back(Reason::leader_changed));
}

TEST_F(ResolveTest, ForgottenBeyondHorizon) {
  decide();
  drop();
  raise_horizon();
  EXPECT_EQ(on_follower(above), Status::forgotten);
  EXPECT_EQ(on_follower(own), Status::not_leader) << "a time reset may be in flight";
  EXPECT_EQ(on_leader(), Status::forgotten);
  EXPECT_EQ(respond(above), Response{Verdict::forgotten});
}

TEST_F(ResolveTest, NotForgottenAtHorizon) {
  leader.decisions.advance({.timestamp_ms = deadline_ms + hour_ms, .horizon_ms = deadline_ms});
  EXPECT_EQ(on_follower(above), Status::rolled_back);
}

TEST_F(ResolveTest, UnfinishedDecisionIsNeverForgotten) {
  decide();
  raise_horizon();
  EXPECT_EQ(on_follower(above), Status::committed);
}

TEST_F(ResolveTest, LeaderReportsTableState) {
  EXPECT_EQ(on_leader(), Status::unseen);
  (void)leader.vote(prep("a"));
  EXPECT_EQ(on_leader(), Status::open);
  (void)leader.commit({prep("a")});
  EXPECT_EQ(on_leader(), Status::deciding);
}

TEST_F(ResolveTest, PreparingIsOpen) {
  (void)leader.enlist("a", 11);
  (void)leader.commit({prep("a", 0)});
  ASSERT_EQ(leader.state(), "preparing");
  EXPECT_EQ(on_leader(), Status::open);
}

TEST_F(ResolveTest, TombstonesAreRollingBack) {
  (void)leader.vote(prep("a"));
  (void)leader.rollback();
  ASSERT_EQ(leader.state(), "rolling_back");
  EXPECT_EQ(on_leader(), Status::rolling_back);
  leader.confirm(prep("a"), Action::rollback);
  ASSERT_EQ(leader.state(), "rolled_back");
  EXPECT_EQ(on_leader(), Status::rolling_back);
}

TEST_F(ResolveTest, FollowerRedirects) {
  EXPECT_EQ(on_follower(own), Status::not_leader);
  EXPECT_EQ(on_follower(below), Status::not_leader);
  EXPECT_EQ(respond(own), Response{Verdict::not_leader});
}

TEST_F(ResolveTest, StaleLeaderRedirects) {
  leader.xid.term += 1;
  EXPECT_EQ(on_leader(), Status::not_leader);
  EXPECT_EQ(leader.vote(prep("a")), Response{Verdict::not_leader});
  EXPECT_EQ(leader.state(), "unseen");
}

TEST_F(ResolveTest, LaterLeaderReportsRolledBack) {
  leader.xid.term -= 1;
  EXPECT_EQ(on_leader(), Status::rolled_back);
  EXPECT_EQ(leader.vote(prep("a")), rolled_back(Reason::leader_changed));
  EXPECT_EQ(leader.commit({prep("a")}), rolled_back(Reason::leader_changed));
  EXPECT_EQ(leader.rollback(), rolled_back(Reason::leader_changed));
  EXPECT_EQ(leader.outcome(prep("a")), rolled_back(Reason::leader_changed));
  EXPECT_EQ(leader.enlist("a", 11), rolled_back(Reason::leader_changed));
  EXPECT_EQ(leader.state(), "unseen") << "no tombstone is needed";
}

TEST_F(ResolveTest, FollowerCommitsDecidedPreparation) {
  decide();
  EXPECT_EQ(respond(own, prep("a")), committed());
}

TEST_F(ResolveTest, FollowerRollsBackOtherPreparation) {
  decide();
  EXPECT_EQ(respond(own, prep("a", 2)), rolled_back(Reason::preparation_mismatch));
  EXPECT_EQ(respond(above, prep("b")), rolled_back(Reason::preparation_mismatch));
}

TEST_F(ResolveTest, PreparationIsForgottenAfterCompaction) {
  decide();
  drop();
  EXPECT_EQ(respond(above), committed());
  EXPECT_EQ(respond(above, prep("a")), (Response{Verdict::forgotten, Reason::decision_compacted}));
  EXPECT_EQ(leader.outcome(), committed());
  EXPECT_EQ(leader.outcome(prep("a")), (Response{Verdict::forgotten, Reason::decision_compacted}));
}

}  // namespace
}  // namespace vow::txn
