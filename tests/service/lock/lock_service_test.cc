// Tests LockService in virtual time.
#include <map>

#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using wire::LockState;

class LockServiceTest : public NodeCoordinatorTest {
 protected:
  LockServiceTest() : NodeCoordinatorTest(with_little_room()) {}
  static CoordinatorOptions with_little_room() {
    CoordinatorOptions little = options();
    little.leader.locks = {.requests_max = 20, .leases_max = 3};
    return little;
  }

  template <class Asked, class Answer>
  Result<Answer, Problem> call(void (LockApi::*which)(const Asked&, Done<Answer>), const Asked& request) {
    std::optional<Result<Answer, Problem>> answer;
    (coordinator().locks().*which)(request, [&](Result<Answer, Problem> told) { answer = std::move(told); });
    node.turn();
    return answer.value();
  }
  Result<wire::Lease, Problem> open(std::int32_t ttl_ms) {
    wire::OpenLease request;
    request.process = "p" + std::to_string(ttl_ms);
    request.ttl_ms = ttl_ms;
    return call(&LockApi::open_lease, request);
  }
  Result<wire::Lease, Problem> renew(std::int64_t lease) {
    wire::OfLease request;
    request.lease = lease;
    return call(&LockApi::renew_lease, request);
  }
  static wire::AcquireLock job(std::int64_t lease, std::int64_t number = 1, std::optional<txn::Xid> of = {}) {
    wire::AcquireLock request;
    request.lease = lease;
    request.number = number;
    request.name = "job";
    request.wait_ms = 0;
    if (of) request.__set_xid(to_string(*of));
    return request;
  }
  Result<wire::LockAnswer, Problem> acquire(const wire::AcquireLock& request) {
    return call(&LockApi::acquire_lock, request);
  }
  void bob_waits(std::int32_t wait_ms = 60'000) {
    wire::AcquireLock request = job(bob);
    request.wait_ms = wait_ms;
    told_bob.reset();
    coordinator().locks().acquire_lock(request, [this](const auto& answer) { told_bob = answer.value(); });
    node.turn();
  }
  [[nodiscard]] bool bob_holds() const { return told_bob && told_bob->state == LockState::held; }
  void change_leader() {
    node.restart();
    node.until_it_leads();
    bob_waits();
  }

  const std::int64_t ann = (node.pass(200), open(1'000)->lease);
  const std::int64_t bob = open(600'000)->lease;
  std::optional<wire::LockAnswer> told_bob;
};

TEST_F(LockServiceTest, LeaseExpiresWithTenPercentMargin) {
  ASSERT_EQ(acquire(job(ann))->state, LockState::held);
  bob_waits();
  node.pass(500);
  const Index before = coordinator().machine().applied().index;
  ASSERT_TRUE(renew(ann).ok());
  node.pass(1'050);
  EXPECT_EQ(coordinator().machine().applied().index, before) << "a renewal writes nothing";
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
  EXPECT_EQ(acquire(job(ann, 2)).error().code, Problem::Code::not_found);
}

TEST_F(LockServiceTest, RejectsRenewalOfExpiringLease) {
  node.set_disk_works(false);
  node.pass(1'100);
  ASSERT_EQ(coordinator().machine().locks().leases().size(), 2u);
  EXPECT_FALSE(renew(ann).ok());
}

TEST_F(LockServiceTest, NewTermRestartsLeaseTtl) {
  const std::int64_t token = acquire(job(ann))->token;
  node.pass(900);
  change_leader();
  EXPECT_EQ(acquire(job(ann))->token, token) << "a repeated request finds its lock";
  node.pass(1'050);
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, TimedOutWaiterLearnsHolderAndKeepsPosition) {
  (void)acquire(job(ann));
  bob_waits(200);
  (void)acquire(job(bob, 2));
  node.pass(200);
  EXPECT_EQ(told_bob.value().holder.process, "p1000");
  node.pass(1'000);
  EXPECT_EQ(acquire(job(bob))->state, LockState::held);
}

TEST_F(LockServiceTest, RejectsReusedRequestNumber) {
  wire::AcquireLock request = job(ann);
  (void)acquire(request);
  request.name = "another";
  EXPECT_EQ(acquire(request).error().code, Problem::Code::invalid);
}

TEST_F(LockServiceTest, RevokedLockIsHeldUntilHolderIsNotified) {
  (void)acquire(job(ann));
  wire::RevokeLock revoke;
  revoke.name = "job";
  ASSERT_TRUE(call(&LockApi::revoke_lock, revoke).ok());
  change_leader();
  for (int renewals = 0; renewals < 3; ++renewals) {
    EXPECT_FALSE(told_bob);
    EXPECT_THAT(renew(ann)->revoked, ::testing::ElementsAre(1));
    node.pass(500);
  }
  EXPECT_TRUE(bob_holds());
  EXPECT_TRUE(renew(ann).ok()) << "its other locks stay";
}

TEST_F(LockServiceTest, HoldsLockOfCommitUntilBranchesFinish) {
  const txn::Xid xid = begin_with_votes();
  (void)acquire(job(ann, 1, xid));
  commit(xid);
  node.pass(2'000);
  change_leader();
  const auto session = open_session({{"a"}, {"b"}});
  for (const Command& each : poll(session).commands) {
    node.pass(100);
    EXPECT_FALSE(told_bob);
    report_done(session, each);
  }
  node.turn();
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, LeaseExpiryRollsBackTransactionBeforeRelease) {
  const auto session = open_session({{"a"}, {"b"}});
  const txn::Xid xid = begin_with_votes(session);
  (void)acquire(job(ann, 1, xid));
  bob_waits();
  node.pass(1'500);
  EXPECT_EQ(outcome(xid), Verdict::rolled_back);
  EXPECT_FALSE(told_bob);
  for (const Command& each : poll(session).commands) report_done(session, each);
  node.turn();
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, ReadOnlyCommitWithLockConfirmsLeadership) {
  const txn::Xid xid = begin();
  (void)acquire(job(ann, 1, xid));
  for (int times = 0; times < 2; ++times)
    coordinator().transactions().commit({xid, {}},
                                        [this](const txn::Answer& answer) { answers.push_back(answer); });
  EXPECT_TRUE(answers.empty());
  node.turn();
  EXPECT_EQ(answers, std::vector(2, txn::Answer{Verdict::nothing_to_commit}));
}

TEST_F(LockServiceTest, ReleasesLockOfIdleTransactionAtDeadline) {
  (void)acquire(job(bob, 2, begin()));
  bob_waits();
  node.pass(29'000);
  EXPECT_FALSE(told_bob);
  node.pass(2'000);
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, RejectsTransactionsOfOtherTermsOrFuture) {
  const txn::Xid xid = begin();
  (void)acquire(job(bob, 2, xid));
  change_leader();
  node.pass(50);
  EXPECT_TRUE(bob_holds());
  EXPECT_EQ(acquire(job(bob, 3, xid))->state, LockState::transaction_not_open);
  txn::Xid future = begin();
  future.begin_ms += 86'400'000;
  EXPECT_EQ(acquire(job(bob, 4, future))->state, LockState::transaction_not_open);
}

TEST_F(LockServiceTest, FairShareCountsConcurrentRequests) {
  for (std::int64_t number = 1; number <= 100; ++number)
    coordinator().locks().acquire_lock(job(ann, number), [](const auto&) {});
  EXPECT_TRUE(acquire(job(bob)).ok());
  EXPECT_EQ(refused("locks.requests_max"), 90);
  EXPECT_THAT(acquire(job(ann, 101)).error().what, ::testing::HasSubstr("locks.requests_max"));
  coordinator().locks().open_lease({}, [](const auto&) {});
  EXPECT_EQ(open(1'000).error().code, Problem::Code::overloaded);
}

TEST_F(LockServiceTest, ReleasesARevokedLockAfterTheLeasePlusATenth) {
  (void)acquire(job(ann));
  bob_waits();
  wire::RevokeLock revoke;
  revoke.name = "job";
  ASSERT_TRUE(call(&LockApi::revoke_lock, revoke).ok());
  node.pass(50);  // the leader counts from the tick at which it first sees the revocation
  node.pass(500);
  ASSERT_TRUE(renew(ann).ok());
  node.pass(550);
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, ExpiresANewLeaseAfterItsTtlPlusATenth) {
  (void)acquire(job(ann));
  bob_waits();
  node.pass(1'050);
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, CountsARenewalFromItsConfirmationByAMajority) {
  (void)acquire(job(ann));
  bob_waits();
  wire::OfLease request;
  request.lease = ann;
  bool is_renewed = false;
  coordinator().locks().renew_lease(request, [&](const auto& response) { is_renewed = response.ok(); });
  EXPECT_FALSE(is_renewed);
  node.pass(50);
  ASSERT_TRUE(is_renewed);
  node.pass(1'050);
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
}

TEST_F(LockServiceTest, KeepsATransactionLockUntilTheDeadline) {
  (void)acquire(job(bob, 2, begin()));
  bob_waits();
  node.pass(29'950);
  EXPECT_FALSE(told_bob);
  node.pass(50);
  EXPECT_TRUE(bob_holds());
}

}  // namespace
}  // namespace vow::services
