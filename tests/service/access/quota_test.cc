// The share of each principal in the leader's limits, in virtual time. The greedy principal uses a new session or lease for
// every request, so that only its own quota can stop it.
#include "coordinator/service/status/diagnostics.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using ::testing::HasSubstr;
using txn::Reason;

class QuotaTest : public NodeCoordinatorTest {
 protected:
  using Adjust = std::function<void(LeaderOptions&)>;
  explicit QuotaTest(const Adjust& adjust) : NodeCoordinatorTest(adjusted(adjust)) {
    for (const RequestContext* client : {&greedy, &modest})
      coordinator().admin().change_access(*client->caller->grant, [](const auto&) {});
    node.turn();
  }
  static CoordinatorOptions adjusted(const Adjust& adjust) {
    CoordinatorOptions result = options();
    result.leader.delivery.max_backlog = 1'000;
    adjust(result.leader);
    return result;
  }
  static RequestContext context_of(const std::string& principal) {
    const access::Grant grant{principal, bit(access::Role::participant), {"*"}};
    return {std::make_shared<Caller>(
        Caller{.principal = principal, .grant = std::make_shared<access::Grant>(grant)})};
  }

  // Returns how often `attempt` succeeds before its first failure.
  static int successes(const std::function<bool()>& attempt) {
    int count = 0;
    while (count < 2'000 && attempt()) ++count;
    return count;
  }
  Result<OpenSessionResponse, Error> open_as(const RequestContext& client, std::size_t resources = 0) {
    OpenSessionRequest request{"test", {}, client.caller};
    for (std::size_t i = 0; i < resources; ++i) request.resources.push_back({"r" + std::to_string(++names)});
    return coordinator().sessions().open_session(request);
  }
  txn::Xid new_xid(const RequestContext& client) {
    txn::Xid xid = begin();
    const txn::SessionNumber session = open_as(client)->session;
    xid.session = txn::session_index(session);
    coordinator().sessions().close_session(session);
    return xid;
  }
  // Returns the reason why a transaction did not commit. Its branch finishes if `is_finished` is set.
  Reason run(const RequestContext& client, bool is_finished, const std::string& resource = "a") {
    const txn::Xid xid = new_xid(client);
    txn::Response response =
        coordinator().transactions().vote({xid, preparation("a"), resource, txn::VoteKind::prepared, {}, 0});
    if (response.verdict != Verdict::accepted) return response.reason;
    coordinator().transactions().commit({xid, {preparation("a")}},
                                        [&](const auto& result) { response = result; });
    node.turn();
    if (is_finished)
      coordinator().sessions().report({}, {xid, preparation("a"), txn::Action::commit, true, {}});
    node.turn();
    return response.reason;
  }
  // Requests the commit of a transaction whose branch never votes.
  txn::Response park(const RequestContext& client, std::vector<sagas::Definition> sagas) {
    const txn::Xid xid = new_xid(client);
    const txn::Preparation branch = preparation("a", 0);
    EXPECT_EQ(coordinator().transactions().enlist({xid, branch.branch, "a", {}, 1}).verdict,
              Verdict::accepted);
    responses = {{Verdict::pending}};
    coordinator().transactions().commit({xid, {branch}, 0, std::move(sagas)},
                                        [this](const auto& result) { responses.push_back(result); });
    return responses.back();
  }
  Result<wire::Lease, Error> lease(const RequestContext& client) {
    std::optional<Result<wire::Lease, Error>> response;
    coordinator().locks().open_lease(
        {}, with_context(&client, [&](auto result) { response = std::move(result); }));
    node.turn();
    return response.value();
  }
  bool lock(const RequestContext& client) {
    wire::AcquireLockRequest request;
    request.lease = lease(client)->lease;
    request.number = 1;
    request.name = std::to_string(++names);
    bool is_held = false;
    coordinator().locks().acquire_lock(request, [&](const auto& result) { is_held = result.ok(); });
    node.turn();
    return is_held;
  }

  const RequestContext greedy = context_of("cert:greedy"), modest = context_of("cert:modest");
  int names = 0;
};

// Defines a test in which one limit is 40.
#define QUOTA_TEST(name, limit)                                                    \
  struct name##Quota : QuotaTest {                                                 \
    name##Quota() : QuotaTest([](LeaderOptions& leader) { leader.limit = 40; }) {} \
  };                                                                               \
  TEST_F(name##Quota, LeavesHalfForOthers)

QUOTA_TEST(Session, max_sessions) {
  const txn::SessionNumber large = open_as(greedy, 950)->session;
  EXPECT_EQ(successes([&] { return open_as(greedy).ok(); }), 10) << "the first session counts ten times";
  EXPECT_THAT(open_as(greedy).error().message,
              ::testing::AllOf(HasSubstr("cert:greedy"), HasSubstr("sessions.max_sessions")));
  EXPECT_TRUE(open_as(modest).ok());
  EXPECT_EQ(rejection_count("sessions.max_sessions"), 2);
  node.advance(50);
  EXPECT_THAT(current_status().findings.at(0).message,
              HasSubstr("cert:greedy has reached its quota (sessions.max_sessions)"));

  coordinator().sessions().close_session(large);
  EXPECT_EQ(successes([&] { return open_as(greedy).ok(); }), 10);
  node.advance(12'000);
  EXPECT_EQ(successes([&] { return open_as(greedy).ok(); }), 20) << "after the sessions have expired";
}

QUOTA_TEST(ServedName, transactions.open.max_resources) {
  EXPECT_EQ(successes([&] { return open_as(greedy, 5).ok(); }), 4);
  EXPECT_TRUE(open_as(greedy).ok());
  EXPECT_TRUE(open_as(modest, 5).ok());
}

QUOTA_TEST(DecidedName, transactions.open.max_resources) {
  const auto with_new_name = [&] { return run(greedy, true, std::to_string(++names)) == Reason::none; };
  EXPECT_EQ(successes(with_new_name), 20);
  EXPECT_EQ(run(greedy, true, "1"), Reason::none);
  EXPECT_EQ(run(modest, true), Reason::none);
  node.advance(35'000);
  EXPECT_EQ(successes(with_new_name), 20);
}

QUOTA_TEST(OpenTransaction, transactions.open.max_open) {
  const auto open = [&] { return vote(new_xid(greedy), "a") == Verdict::accepted; };
  EXPECT_EQ(successes(open), 20);
  EXPECT_EQ(run(modest, true), Reason::none);
  node.advance(31'000);
  EXPECT_EQ(successes(open), 20);
}

QUOTA_TEST(Undelivered, transactions.open.max_undelivered) {
  EXPECT_EQ(successes([&] { return run(greedy, false) == Reason::none; }), 20);
  EXPECT_EQ(run(greedy, false), Reason::too_many_undelivered);
  EXPECT_EQ(run(modest, false), Reason::none);
}

struct RefusalQuota : QuotaTest {
  RefusalQuota() : QuotaTest([](LeaderOptions& leader) { leader.max_state_bytes = 2u << 20; }) {}

  // Lets a service refuse a late vote in a transaction of `modest`. Returns whether the leader keeps the error.
  bool keeps_error(txn::SessionNumber service) {
    const txn::Xid xid = new_xid(modest);
    const txn::Preparation branch = preparation("a");
    (void)coordinator().transactions().enlist({xid, branch.branch, "a", service, 0, branch.nonce});

    txn::Vote refusal{xid, branch, "a", txn::VoteKind::refused, {}};
    refusal.error =
        std::make_shared<txn::Refusal>(txn::Refusal{"VOW-5217", std::string(1'000, 'x'), "", false});
    EXPECT_EQ(coordinator().transactions().vote(refusal).verdict, Verdict::accepted);
    return coordinator().find_refusal(xid) != nullptr;
  }
};

TEST_F(RefusalQuota, ChargesTheServiceInsteadOfItsCaller) {
  const txn::SessionNumber service = open_as(greedy)->session;
  EXPECT_THAT(successes([&] { return keeps_error(service); }),
              ::testing::AllOf(::testing::Gt(10), ::testing::Lt(100)));
  EXPECT_TRUE(keeps_error(open_as(modest)->session));
}

struct StateQuota : QuotaTest {
  static constexpr double admitted_bytes = 180'000;
  StateQuota() : QuotaTest([](LeaderOptions& leader) { leader.max_state_bytes = 200'000; }) {}

  // Commits in one session after another, so that only the principal's share can stop it. Returns the usage then.
  double fill(const RequestContext& client) {
    Reason reason = Reason::none;
    while (reason == Reason::none) reason = run(client, true);
    EXPECT_EQ(reason, Reason::state_quota_full);
    return static_cast<double>(coordinator().status().state_bytes());
  }
};

TEST_F(StateQuota, DecisionsLeaveCapacityForOthers) {
  EXPECT_LT(fill(greedy), admitted_bytes - 20'000);
  const std::size_t decisions = coordinator().machine().decisions().size();
  EXPECT_FALSE(lease(greedy).ok());
  node.advance(25'000);
  EXPECT_EQ(run(modest, true), Reason::none);
  EXPECT_EQ(run(greedy, true), Reason::state_quota_full);
  node.advance(10'000);
  ASSERT_EQ(coordinator().machine().decisions().size(), 1u);
  EXPECT_LT(fill(greedy), admitted_bytes);
  EXPECT_GT(coordinator().machine().decisions().size(), decisions / 4) << "its decisions were dropped";
}

TEST_F(StateQuota, LocksCountAgainstTransactions) {
  EXPECT_EQ(successes([&] { return lease(greedy).ok(); }), 10) << "half of the quota";
  EXPECT_THAT(lease(greedy).error().message, HasSubstr("budget.state"));
  EXPECT_EQ(run(greedy, true), Reason::state_quota_full);
  EXPECT_TRUE(lock(modest));
  node.advance(12'000);
  EXPECT_EQ(run(greedy, true), Reason::none);
}

TEST_F(StateQuota, CountsProposalsAndLetsAdmittedWorkFinish) {
  const txn::Xid admitted = begin_with_votes(), with_saga = begin_with_votes();
  wire::AcquireLockRequest request;
  request.lease = lease({})->lease;
  int held = 0;
  for (request.number = 1; request.number <= 200; ++request.number) {
    request.name = std::to_string(request.number);
    coordinator().locks().acquire_lock(request, [&](const auto& result) { held += result.ok(); });
  }
  node.turn();
  EXPECT_NEAR(held, 82, 1);
  EXPECT_EQ(vote(begin(), "a"), Verdict::overloaded);
  coordinator().transactions().commit(
      {with_saga, {preparation("a"), preparation("b")}, 0, {sagas::Definition()}},
      [&](const txn::Response& response) { responses.push_back(response); });
  commit(admitted);
  node.turn();
  EXPECT_THAT(responses, ::testing::ElementsAre(txn::Response{Verdict::overloaded, Reason::state_quota_full},
                                                txn::Response{Verdict::committed, Reason::none, 2}));
  EXPECT_EQ(rejection_count("budget.state"), 202 - held);
  EXPECT_EQ(coordinator().leader_state()->ledger().charged()[Limit::state], 0u);
}

struct SmallStateQuota : QuotaTest {
  SmallStateQuota() : QuotaTest([](LeaderOptions& leader) { leader.max_state_bytes = 40'000; }) {}
};

TEST_F(SmallStateQuota, DecisionsBlockOnlyTheirSession) {
  txn::Xid xid = new_xid({});
  const auto finishes = [&] {
    ++xid.sequence;
    if (vote(xid, "a") != Verdict::accepted) return false;

    coordinator().transactions().commit({xid, {preparation("a")}}, [](const auto&) {});
    node.turn();
    coordinator().sessions().report({}, {xid, preparation("a"), txn::Action::commit, true, {}});
    node.turn();
    return true;
  };
  while (finishes()) {
  }

  const auto session_bytes = static_cast<double>(coordinator().machine().decisions().session_bytes(xid));
  EXPECT_NEAR(session_bytes, 18'000, 200) << "half of nine tenths";
  EXPECT_EQ(run({}, true), Reason::none) << "in another session";
}

TEST_F(StateQuota, AdmittedTransactionsGrowUntilTheLastTwentieth) {
  const txn::Xid admitted = begin_with_votes();
  auto& ledger = const_cast<Ledger&>(coordinator().leader_state()->ledger());
  const auto fill_to = [&](std::size_t bytes) {
    return ledger.charge(Limit::state, nullptr, bytes - ledger.usage(Limit::state).used);
  };

  const Charge full = fill_to(180'000);
  EXPECT_EQ(vote(begin(), "a"), Verdict::overloaded);
  EXPECT_EQ(
      coordinator().describe_overload(),
      "the cluster is at a limit, or this client at its share: 180000 of 180000 bytes of state are in use "
      "(budget.state); retry later, or raise memory.budget");
  for (const char* branch : {"c", "d"}) EXPECT_EQ(vote(admitted, branch), Verdict::accepted);

  const Charge exhausted = fill_to(190'000);
  EXPECT_EQ(vote(admitted, "e"), Verdict::overloaded);
}

struct MeasuredMemory : QuotaTest {
  static constexpr std::size_t max_bytes = 384u << 20;
  MeasuredMemory() : QuotaTest([](LeaderOptions& leader) { leader.max_heap_bytes = max_bytes; }) {}
};

TEST_F(MeasuredMemory, RejectsNewWorkButFinishesExistingWork) {
  const txn::Xid admitted = begin_with_votes();
  coordinator().set_heap_bytes(max_bytes);

  EXPECT_EQ(run(modest, true), Reason::state_quota_full);
  EXPECT_THAT(lease(modest).error().message,
              HasSubstr("bytes of measured memory are in use (memory.budget)"));
  coordinator().transactions().commit({begin(), {}, 0, {sagas::Definition()}},
                                      [&](const txn::Response& response) { responses.push_back(response); });
  EXPECT_EQ(responses.back().verdict, Verdict::overloaded);
  coordinator().registered().begin_registered({}, [](const auto& begun) { EXPECT_FALSE(begun.ok()); });
  EXPECT_EQ(rejection_count("memory.budget"), 4);

  const wire::Finding finding = diagnose(coordinator().status(), {}).at(0);
  EXPECT_EQ(finding.message,
            "The leader has allocated 384 MiB, and rejects new work from 384 MiB (memory.budget).");
  EXPECT_TRUE(finding.critical);

  EXPECT_TRUE(open_as(modest).ok()) << "a participant needs a session to finish its branches";
  commit(admitted);
  node.turn();
  EXPECT_EQ(responses.back().verdict, Verdict::committed);

  coordinator().set_heap_bytes(max_bytes - 1);
  EXPECT_EQ(run(modest, true), Reason::none);
}

QUOTA_TEST(Tombstone, transactions.open.max_tombstones) {
  for (int i = 0; i < 100; ++i) roll_back(new_xid(greedy));
  EXPECT_EQ(coordinator().leader_state()->transactions().open().tombstones(), 20u);
  for (int i = 0; i < 100; ++i) {
    const txn::Xid xid = new_xid(greedy);
    vote(xid, "a", {}, txn::VoteKind::read_only);
    roll_back(xid);
  }
  node.advance(5'000);
  EXPECT_LE(coordinator().leader_state()->transactions().open().tombstones(), 20u);

  txn::Xid xid = new_xid(modest);
  for (int i = 0; i < 3; ++i, ++xid.sequence) roll_back(xid);
  EXPECT_EQ(vote(xid, "a"), Verdict::accepted) << "its session has no abort watermark";
}

QUOTA_TEST(Lease, locks.max_leases) {
  int opened = 0;
  for (int i = 0; i < 40; ++i)
    coordinator().locks().open_lease(
        {}, with_context(&greedy, [&](const auto& result) { opened += result.ok(); }));
  node.turn();
  EXPECT_EQ(opened, 20) << "proposed leases count too";
  node.restart_as_leader();
  EXPECT_THAT(lease(greedy).error().message, HasSubstr("locks.max_leases"));
  EXPECT_TRUE(lease(modest).ok());
  node.advance(12'000);
  EXPECT_EQ(successes([&] { return lease(greedy).ok(); }), 20);
}

QUOTA_TEST(LockRequest, locks.max_requests) {
  EXPECT_EQ(successes([&] { return lock(greedy); }), 20);
  EXPECT_TRUE(lock(modest));
  node.advance(12'000);
  EXPECT_EQ(successes([&] { return lock(greedy); }), 20);
}

QUOTA_TEST(LeaseRequest, locks.max_lease_requests) {
  wire::AcquireLockRequest request;
  request.lease = lease(greedy)->lease;
  std::string error;
  for (request.number = 1; request.number <= 50; ++request.number) {
    request.name = std::to_string(++names);
    coordinator().locks().acquire_lock(request, [&](const auto& result) {
      if (!result) error = result.error().message;
    });
  }
  node.turn();

  EXPECT_EQ(coordinator().machine().locks().entries().size(), 40u);
  EXPECT_THAT(error, HasSubstr("40 of 40 lock requests of one lease"));
  EXPECT_TRUE(lock(greedy)) << "with another lease";
}

QUOTA_TEST(Branch, transactions.open.max_open) {
  std::vector<txn::Xid> xids;
  for (int i = 0; i < 10; ++i) vote(xids.emplace_back(new_xid(greedy)), "a");
  int branches = 0;
  const auto grow = [&] {
    ++branches;
    return vote(xids[branches % 10], ("b" + std::to_string(branches)).c_str()) == Verdict::accepted;
  };
  EXPECT_EQ(successes(grow), 30) << "ten transactions with a weight of two";
  EXPECT_EQ(run(modest, true), Reason::none);
}

QUOTA_TEST(UnconfirmedRollback, transactions.open.max_tombstones) {
  const auto abandon = [&] {
    const txn::Xid xid = new_xid(greedy);
    const bool is_accepted = vote(xid, "a") == Verdict::accepted;
    roll_back(xid);
    return is_accepted;
  };
  EXPECT_EQ(successes(abandon), 27);
  EXPECT_EQ(run(modest, true), Reason::none);
}

QUOTA_TEST(PendingName, transactions.open.max_resources) {
  for (int i = 0; i < 50; ++i) ASSERT_EQ(park(greedy, {}).verdict, Verdict::pending);
  EXPECT_EQ(run(modest, true, "new"), Reason::none);
}

struct ByteQuota : QuotaTest {
  ByteQuota()
      : QuotaTest([](LeaderOptions& leader) {
          leader.transactions.max_saga_bytes = 800'000;
          leader.transactions.committed_bits_bytes = 4 * 30 * sizeof(txn::CommittedBits::Chunk);
        }) {}
};

TEST_F(ByteQuota, SagasOfCommitsThatWaitForVotes) {
  sagas::Definition saga;
  saga.input.assign(20'000, 'x');
  const auto parks = [&] { return park(greedy, {saga}).verdict == Verdict::pending; };
  EXPECT_EQ(successes(parks), 5);
  EXPECT_EQ(park(modest, {saga}).verdict, Verdict::pending);
  node.advance(100'000);
  EXPECT_EQ(successes(parks), 5);
}

TEST_F(ByteQuota, OutputsOfTransactionalStepsThatNeverConfirm) {
  sagas::Definition saga;
  saga.steps.emplace_back().call = "hotels/book";
  std::vector<sagas::SagaId> ids(100);
  for (sagas::SagaId& id : ids) {
    id = {begin(), 0};
    coordinator().transactions().commit({id.xid, {}, 0, {saga}}, [](const auto&) {});
    node.turn();
  }
  for (const sagas::SagaId& id : ids) {
    CommitRequest request{begin(), {preparation("a")}};
    request.step = {id, {0, false}, std::string(20'000, '1'), request.xid};
    ASSERT_EQ(vote(request.xid, "a"), Verdict::accepted);
    coordinator().transactions().commit(request, [](const auto&) {});
    node.advance(100);
  }
  EXPECT_NEAR(static_cast<double>(coordinator().machine().sagas().bytes()), 860'000, 60'000);
}

TEST_F(ByteQuota, RejectedCommitChargesNothing) {
  sagas::Definition saga;
  saga.input.assign(20'000, 'x');
  while (park(greedy, {saga}).verdict == Verdict::pending) {
  }

  // Each of these commits would touch another chunk of the bitmap, of which a principal may add 30.
  for (int i = 0; i < 40; ++i) ASSERT_EQ(park(greedy, {saga}).reason, Reason::too_many_sagas);
  EXPECT_EQ(run(greedy, true), Reason::none);
}

TEST_F(ByteQuota, SparseCommitBitmap) {
  EXPECT_EQ(successes([&] { return run(greedy, true) == Reason::none; }), 30);
  EXPECT_EQ(rejection_count("budget.committed_bits"), 1);
  EXPECT_EQ(run(modest, true), Reason::none);
}

struct FixedQuota : QuotaTest {
  FixedQuota() : QuotaTest([](LeaderOptions&) {}) {}
};

TEST_F(FixedQuota, StatusWaiters) {
  wire::StatusRequest request;
  request.wait_ms = 60'000;
  coordinator().status().await_status(request, [&](const auto& status) { request.after = status->version; });
  const auto rejections = std::make_shared<int>(0);
  const auto waits = [&](const RequestContext& client) {
    const int before = *rejections;
    coordinator().status().await_status(request,
                                        with_context(&client, [rejections](const auto&) { ++*rejections; }));
    return *rejections == before;
  };
  EXPECT_EQ(successes([&] { return waits(greedy); }), 500);
  EXPECT_TRUE(waits(modest));
}

TEST_F(FixedQuota, LockWaits) {
  const auto reports = [&](const RequestContext& client) {
    return coordinator()
        .sessions()
        .find_deadlocks(open_as(client)->session, std::vector<wire::LockWait>(1'000))
        .ok();
  };
  EXPECT_EQ(successes([&] { return reports(greedy); }), 10);
  EXPECT_TRUE(reports(modest));
}

TEST_F(FixedQuota, DeadlockSearch) {
  const auto wait = [](const std::string& xid, std::int64_t start_ms, std::vector<std::string> held,
                       const std::string& awaited) {
    wire::LockWait result;
    result.xid = xid;
    result.start_time_ms = start_ms;
    result.held_resources = std::move(held);
    result.awaited_resource = awaited;
    return result;
  };
  std::vector<wire::LockWait> expensive;
  for (int i = 0; i < 300; ++i)
    expensive.push_back(wait("x", 1, {"h" + std::to_string(i)}, "w" + std::to_string(i)));
  CallBudget budget;
  Ledger ledger({}, budget);
  DeadlockDetector detector(ledger);
  (void)detector.report(txn::SessionNumber(1), expensive, 0, ledger.account("cert:greedy"));
  const std::vector<wire::LockWait> cycle{wait("y", 2, {"a"}, "b"), wait("z", 3, {"b"}, "a")};
  std::size_t victims = 0;
  for (std::uint64_t now_ms = 10; now_ms < 400; now_ms += 10) {
    (void)detector.report(txn::SessionNumber(1), expensive, now_ms, ledger.account("cert:greedy"));
    victims = detector.report(txn::SessionNumber(2), cycle, now_ms, ledger.account("cert:modest"))->size();
  }
  EXPECT_EQ(victims, 1u);
}

TEST_F(FixedQuota, ExpiryOfManyBranchesIsSpreadOverTicks) {
  txn::Xid xid = new_xid(greedy);
  for (int i = 0; i < 1'500; ++i, ++xid.sequence) {
    for (int branch = 0; branch < 32; ++branch) vote(xid, ("b" + std::to_string(branch)).c_str());
  }
  const txn::OpenTransactions& table = coordinator().leader_state()->transactions().open();
  coordinator().wake({node.now().monotonic_ms + 31'000, node.now().wall_ms + 31'000});
  coordinator().tick();
  EXPECT_GT(table.undecided(), 100u);
  coordinator().tick();
  EXPECT_EQ(table.undecided(), 0u);
}

TEST_F(FixedQuota, ReusedSequenceNumberIsRolledBack) {
  txn::Xid first = new_xid(greedy), second = first;
  first.timeout_s = 1;
  for (const txn::Xid& xid : {first, second})
    for (const char* branch : {"a", "b"}) vote(xid, branch);
  commit(first);
  node.turn();
  for (const char* branch : {"a", "b"})
    coordinator().sessions().report({}, {first, preparation(branch), txn::Action::commit, true, {}});
  node.advance(5'000);
  commit(second);
  node.turn();
  EXPECT_EQ(responses.back(), (txn::Response{Verdict::rolled_back, Reason::preparation_mismatch, 2}));
}

TEST(CallBudgetQuota, LeavesCapacityForTheWaitingCallsOfOthers) {
  CallBudget budget(1'000);
  PrincipalUsage greedy, modest;
  while (budget.try_charge(0, "rollbacks", 10, CallBudget::Share::reserved, &greedy)) {
  }
  EXPECT_EQ(greedy.pending_bytes, 400u);
  EXPECT_TRUE(budget.try_charge(1, "commit", 30, CallBudget::Share::waiting, &modest));
  budget.release(0, 400, &greedy);
  EXPECT_EQ(greedy.pending_bytes, 0u);
}

}  // namespace
}  // namespace vow::services
