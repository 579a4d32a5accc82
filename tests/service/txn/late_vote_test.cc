// The leader's checks around the votes that follow their responses.
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

class LateVoteServiceTest : public NodeCoordinatorTest {
 protected:
  txn::Response enlist(const txn::Xid& xid, const char* branch, txn::SessionNumber session) {
    return coordinator().transactions().enlist(
        {xid, preparation(branch).branch, branch, session, 0, txn::Nonce(1)});
  }
  txn::Response watch(const txn::Xid& xid) {
    return coordinator().transactions().outcome(xid, std::nullopt, txn::CallerRole::watcher);
  }
  void request_commit(const txn::Xid& xid, const char* branch) {
    CommitRequest request;
    request.xid = xid;
    request.preparations = {preparation(branch)};
    coordinator().transactions().commit(std::move(request), [](const txn::Response&) {});
  }
  void refuse(const txn::Xid& xid, const char* branch, const char* code, bool retryable) {
    txn::Vote refusal{xid, preparation(branch), branch, txn::VoteKind::refused, {}};
    refusal.error = std::make_shared<txn::Refusal>(txn::Refusal{code, "message", "remedy", retryable});
    (void)coordinator().transactions().vote(refusal);
  }
};

TEST_F(LateVoteServiceTest, EnlistmentNeedsAnOpenSession) {
  const txn::Xid xid = begin();
  const txn::SessionNumber session = open_session();
  EXPECT_EQ(enlist(xid, "a", session).verdict, Verdict::accepted);

  coordinator().sessions().close_session(session);
  EXPECT_EQ(enlist(xid, "b", session).reason, txn::Reason::unknown_session);
  EXPECT_EQ(enlist(xid, "b", txn::SessionNumber()).reason, txn::Reason::unknown_session);
}

TEST_F(LateVoteServiceTest, ErrorThatWouldRecurIsKeptUntilTheDeadline) {
  const txn::Xid xid = begin();
  const txn::SessionNumber session = open_session();
  for (const char* branch : {"a", "b", "c"}) (void)enlist(xid, branch, session);

  refuse(xid, "a", "VOW-5023", /*retryable=*/true);
  refuse(xid, "b", "VOW-5217", /*retryable=*/false);
  refuse(xid, "c", "VOW-5023", /*retryable=*/true);
  EXPECT_EQ(coordinator().find_refusal(xid)->code, "VOW-5217");

  node.advance(31'000);
  EXPECT_EQ(coordinator().find_refusal(xid), nullptr);
}

TEST_F(LateVoteServiceTest, ErrorThatNoOpenSessionPaysForIsDropped) {
  const txn::SessionNumber open = open_session();
  const txn::SessionNumber of_other_term(open.value() + (std::uint64_t{1} << 28));

  for (const txn::SessionNumber session : {txn::SessionNumber(), of_other_term}) {
    const txn::Xid xid = begin();
    const txn::Enlistment shared{xid, preparation("a").branch, "a", session, /*enlistment=*/7};
    ASSERT_EQ(coordinator().transactions().enlist(shared).verdict, Verdict::accepted);

    refuse(xid, "a", "VOW-5217", /*retryable=*/false);
    EXPECT_EQ(coordinator().find_refusal(xid), nullptr);
  }
}

TEST_F(LateVoteServiceTest, CommitWaitsOnlyBrieflyForTheVoteOfAClosedSession) {
  const txn::Xid xid = begin();
  const txn::SessionNumber session = open_session();
  (void)enlist(xid, "a", session);
  request_commit(xid, "a");

  coordinator().sessions().close_session(session);
  node.advance(1'000);
  EXPECT_EQ(watch(xid).verdict, Verdict::open);

  node.advance(1'000);
  EXPECT_EQ(watch(xid).reason, txn::Reason::vote_missing);
}

TEST_F(LateVoteServiceTest, ErrorOfABranchThatWasNotEnlistedIsDropped) {
  const txn::Xid xid = begin();
  refuse(xid, "a", "VOW-5217", /*retryable=*/false);
  EXPECT_EQ(coordinator().find_refusal(xid), nullptr);
}

TEST_F(LateVoteServiceTest, FullBacklogRejectsEnlistmentsButNotTheirVotes) {
  const txn::Xid xid = begin();
  const txn::SessionNumber session = open_session();
  (void)enlist(xid, "a", session);

  for (std::size_t i = 0; i < max_backlog; ++i) commit(begin_with_votes());
  node.turn();

  EXPECT_EQ(enlist(begin(), "a", session).verdict, Verdict::overloaded);
  EXPECT_EQ(vote(xid, "a"), Verdict::accepted);
}

TEST_F(LateVoteServiceTest, StatelessVoteStillNeedsAnAgent) {
  node.advance(5'000);
  const txn::Xid xid = begin();
  (void)enlist(xid, "a", open_session());

  txn::Vote late{xid, preparation("a"), "a", txn::VoteKind::prepared, {}};
  late.is_stateless = true;
  EXPECT_EQ(coordinator().transactions().vote(late).reason, txn::Reason::resource_unserved);
}

class OptionalSessionTest : public NodeCoordinatorTest {
 protected:
  OptionalSessionTest() : NodeCoordinatorTest(with_limit(options())) {}

  static CoordinatorOptions with_limit(CoordinatorOptions options) {
    options.leader.delivery.max_optional_sessions = 2;
    return options;
  }
  bool admits(bool is_optional) {
    return coordinator()
        .sessions()
        .open_session({.process = "test", .resources = {}, .is_optional = is_optional})
        .ok();
  }
};

TEST_F(OptionalSessionTest, LeavesCapacityForOthers) {
  EXPECT_TRUE(admits(/*is_optional=*/false));
  EXPECT_TRUE(admits(/*is_optional=*/true));
  EXPECT_FALSE(admits(/*is_optional=*/true));
  EXPECT_TRUE(admits(/*is_optional=*/false));
}

}  // namespace
}  // namespace vow::services
