// Tests the rules of holds (docs/protocol.md#holds) in virtual time.
#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

class HoldTest : public RegisteredTest {
 protected:
  explicit HoldTest(const CoordinatorOptions& config = registered_options()) : RegisteredTest(config) {}

  struct HoldSpec {
    std::int32_t limit_ms = 500;
    std::int32_t wait_ms = 1'000;
    bool allow_unknown = true;
  };

  template <class Response>
  auto store_in(const Reply<Response>& reply) {
    return with_context(origin_,
                        [reply](Result<Response, Error> result) { reply.slot->emplace(std::move(result)); });
  }
  Reply<wire::Hold> acquire(const std::vector<std::string>& resources, const HoldSpec& spec) {
    wire::AcquireHoldRequest request;
    request.resources = resources;
    request.limit_ms = spec.limit_ms;
    request.wait_ms = spec.wait_ms;
    request.allow_unknown = spec.allow_unknown;

    const Reply<wire::Hold> reply{};
    coordinator().holds().acquire_hold(request, store_in(reply));
    node.turn();
    return reply;
  }
  Reply<wire::Hold> acquire(const std::vector<std::string>& resources) {
    return acquire(resources, HoldSpec());
  }
  Reply<wire::ReleaseHoldResponse> release(const Reply<wire::Hold>& granted) {
    wire::ReleaseHoldRequest request;
    request.hold = granted->hold;

    const Reply<wire::ReleaseHoldResponse> reply{};
    coordinator().holds().release_hold(request, store_in(reply));
    node.turn();
    return reply;
  }

  // Requests the commit of a new transaction with one branch.
  txn::Xid commit_on(const char* resource, const char* branch = "x") {
    const txn::Xid xid = begin();
    const txn::Vote prepared{xid, preparation(branch), resource, txn::VoteKind::prepared, {}, 0};
    EXPECT_EQ(coordinator().transactions().vote(prepared).verdict, Verdict::accepted);
    coordinator().transactions().commit({xid, {preparation(branch)}, 0}, [](const txn::Response&) {});
    node.turn();
    return xid;
  }
  void confirm(const char* resource) { (void)serve(open_session({{resource}})); }

  bool is_paused() { return coordinator().leader_state()->context().pause.is_active(); }
  static auto mentions(const std::string& text) { return ::testing::HasSubstr(text); }
};

TEST_F(HoldTest, PausesOnlyTheCommitsOnItsResources) {
  const txn::Xid undecided = begin_with_votes();
  const auto hold = acquire({"a"});
  ASSERT_FALSE(hold.is_pending()) << "a prepared branch without a decision delays no hold";

  const txn::Xid paused = commit_on("a");
  EXPECT_EQ(outcome(paused), Verdict::pending);
  EXPECT_THAT(coordinator().status().show(paused)->blocked_on, mentions("the end of a hold"));
  EXPECT_EQ(outcome(commit_on("b")), Verdict::committed);
  EXPECT_EQ(outcome(commit_on("a", "-tcc")), Verdict::committed);

  // The queued commit counts as proposed.
  roll_back(undecided);
  roll_back(paused);
  EXPECT_EQ(outcome(undecided), Verdict::rolled_back);
  EXPECT_EQ(outcome(paused), Verdict::pending);

  node.advance(100);
  const auto released = release(hold);
  EXPECT_TRUE(released->intact);
  EXPECT_EQ(released->paused_ms, 100);
  EXPECT_EQ(outcome(paused), Verdict::committed);

  EXPECT_FALSE(release(hold)->intact);
  EXPECT_EQ(metric_value("vow_holds_total", "intact"), 1);
}

TEST_F(HoldTest, PausedCommitKeepsItsRowsBeyondItsDeadline) {
  ASSERT_FALSE(acquire({"a"}, {.limit_ms = 5'000}).is_pending());
  const txn::Xid paused = coordinator().transactions().begin(/*timeout_s=*/1)->xid;
  ASSERT_EQ(vote(paused, "a"), Verdict::accepted);
  ASSERT_EQ(vote(paused, "b"), Verdict::accepted);
  commit(paused);

  // Another commit overtakes it, and advances the replicated time beyond its deadline.
  node.advance(1'500);
  ASSERT_EQ(outcome(commit_on("other")), Verdict::committed);
  node.advance(2'500);

  ASSERT_EQ(outcome(paused), Verdict::pending);
  EXPECT_GT(finished_before("other"), paused.deadline_ms());
  EXPECT_EQ(finished_before("a"), paused.deadline_ms());
}

TEST_F(HoldTest, PausesTheDecisionThatTheLastVoteOfASharedBranchCauses) {
  const txn::SessionNumber session = open_session({{"a"}});
  const txn::Xid xid = begin();
  TxnApi& transactions = coordinator().transactions();
  ASSERT_EQ(transactions.enlist({xid, preparation("x").branch, "a", session, 7}).verdict, Verdict::accepted);
  transactions.commit({xid, {preparation("x", 0)}, 0}, [](const txn::Response&) {});
  const auto hold = acquire({"a"});

  (void)transactions.vote({xid, preparation("x"), "a", txn::VoteKind::prepared, session, 7});
  node.turn();
  EXPECT_EQ(outcome(xid), Verdict::pending);

  EXPECT_TRUE(release(hold)->intact);
  EXPECT_EQ(outcome(xid), Verdict::committed);
}

TEST_F(HoldTest, QueuedDecisionKeepsItsRowsBeyondItsDeadline) {
  // Fill the first page of the table, so that the pass takes several ticks.
  for (int i = 0; i < 300; ++i) (void)begin_with_votes();
  const txn::Xid paused = begin_with_votes();
  node.advance(29'900);
  const auto hold = acquire({"a"}, {.limit_ms = 1'500});
  commit(paused);

  // Another commit overtakes the queued one, and advances the replicated time beyond its deadline.
  node.advance(200);
  commit_on("other");
  node.advance(1'100);
  ASSERT_GT(finished_before("other"), paused.deadline_ms());
  EXPECT_EQ(finished_before("a"), paused.deadline_ms());
  EXPECT_EQ(finished_before("b"), paused.deadline_ms());

  EXPECT_TRUE(release(hold)->intact);
  EXPECT_EQ(outcome(paused), Verdict::committed);
}

TEST_F(HoldTest, AwaitsADecisionInFlight) {
  const txn::Xid xid = begin_with_votes();
  node.set_disk_available(false);
  commit(xid);
  node.turn();

  const auto hold = acquire({"a"});
  EXPECT_TRUE(hold.is_pending());
  EXPECT_FALSE(is_paused());

  node.set_disk_available(true);
  confirm("a");
  EXPECT_TRUE(release(hold)->intact);
}

TEST_F(HoldTest, StuckBranchFailsTheRequestWithoutAPauseAndDelaysNoOtherHold) {
  const txn::Xid stuck = begin_with_votes();
  commit(stuck);
  node.turn();
  const auto blocked = acquire({"b"});
  EXPECT_FALSE(is_paused());

  // Only the branches on the held resources count, even within the stuck transaction.
  confirm("a");
  EXPECT_TRUE(release(acquire({"a"}))->intact);

  node.advance(1'000);
  EXPECT_EQ(blocked.error().code, Code::not_ready);
  EXPECT_THAT(blocked.error().message,
              mentions(to_string(stuck) + " is waiting for branch b of b to commit: no process"));
  EXPECT_EQ(metric_value("vow_holds_total", "rejected"), 1);
  EXPECT_EQ(metric_value("vow_holds_total", "expired"), 0);
}

TEST_F(HoldTest, GrantAwaitsTheCommitsThatBeganWhileTheRequestWaitedForItsTurn) {
  (void)acquire({"b"}, {.limit_ms = 50});
  const auto hold = acquire({"a"});
  (void)commit_on("a");

  node.advance(500);
  EXPECT_TRUE(is_paused());
  EXPECT_TRUE(hold.is_pending());

  confirm("a");
  EXPECT_TRUE(release(hold)->intact);
}

TEST_F(HoldTest, WaitEndsAlthoughLaterCommitsAreUnfinished) {
  const txn::Xid earlier = commit_on("a");
  const auto hold = acquire({"a"});
  (void)commit_on("a");
  EXPECT_FALSE(is_paused());

  coordinator().sessions().report({}, {earlier, preparation("x"), txn::Action::commit, true, {}});
  node.turn();
  EXPECT_TRUE(is_paused());
  EXPECT_TRUE(hold.is_pending());

  // The grant awaits the later commit, but not one that the pause has queued.
  const txn::Xid queued = commit_on("a");
  confirm("a");
  ASSERT_FALSE(hold.is_pending());
  EXPECT_EQ(outcome(queued), Verdict::pending);
  EXPECT_TRUE(release(hold)->intact);
}

TEST_F(HoldTest, AwaitsTheCommitsOfEveryResource) {
  (void)commit_on("a");
  (void)commit_on("b");
  (void)conclude(open_with({{.protocol = xa, .resource = "other"}}), true);
  restart();

  const auto hold = acquire({"other", "b", "db", "a", "b"});
  confirm("a");
  confirm("b");
  EXPECT_FALSE(is_paused());

  EXPECT_EQ(serve(connect()), Ids{1});
  EXPECT_TRUE(release(hold)->intact);
}

TEST_F(HoldTest, ExpiryBeforeTheGrantNamesTheBranch) {
  (void)acquire({"b"}, {.limit_ms = 50});
  const auto hold = acquire({"a"});
  const txn::Xid stuck = commit_on("a");

  node.advance(1'000);
  EXPECT_FALSE(is_paused());
  EXPECT_THAT(hold.error().message, mentions(to_string(stuck) + " is waiting for branch x of a"));
}

TEST_F(HoldTest, DeadHolderPausesCommitsForItsLimit) {
  const auto hold = acquire({"a"}, {.limit_ms = 300});
  const txn::Xid xid = commit_on("a");

  node.advance(250);
  EXPECT_EQ(outcome(xid), Verdict::pending);
  EXPECT_EQ(coordinator().timer_delay_ms().value_or(0), 50u);
  node.advance(50);
  EXPECT_EQ(outcome(xid), Verdict::committed);

  const auto released = release(hold);
  EXPECT_FALSE(released->intact);
  EXPECT_EQ(released->reason, "the hold expired after 300 ms");
  EXPECT_EQ(metric_value("vow_holds_total", "expired"), 1);
}

TEST_F(HoldTest, LoopsOfHoldsPauseCommitsForATenthOfTheTime) {
  const HoldSpec spec{.limit_ms = 200, .wait_ms = 60'000};
  Reply<wire::Hold> first = acquire({"a"}, spec);
  Reply<wire::Hold> other = acquire({"b"}, spec);

  int paused_steps = 0;
  for (int step = 0; step < 400; ++step) {
    if (!first.is_pending()) first = acquire({"a"}, spec);
    if (!other.is_pending()) other = acquire({"b"}, spec);
    if (is_paused()) ++paused_steps;
    node.advance(50);
  }
  EXPECT_EQ(paused_steps, 40);
}

TEST_F(HoldTest, ClientsTakeTurns) {
  const HoldSpec spec{.limit_ms = 50, .wait_ms = 60'000};
  call_from("greedy");
  for (int i = 0; i < 2; ++i) (void)acquire({"a"}, spec);
  const auto third = acquire({"a"}, spec);
  call_from("modest");
  const auto modest = acquire({"a"}, spec);
  const auto impatient = acquire({"a"}, {.wait_ms = 100});

  node.advance(1'000);
  EXPECT_FALSE(modest->hold.empty());
  EXPECT_TRUE(third.is_pending());
  EXPECT_EQ(impatient.error().code, Code::overloaded);
}

TEST_F(HoldTest, ClientKeepsItsTurnWhenItRepeatsARequest) {
  const HoldSpec spec{.limit_ms = 50, .wait_ms = 60'000};
  call_from("greedy");
  (void)acquire({"a"}, spec);
  call_from("impatient");
  const auto timed_out = acquire({"a"}, {.wait_ms = 100});
  node.advance(200);
  ASSERT_EQ(timed_out.error().code, Code::overloaded);

  call_from("greedy");
  const auto second = acquire({"a"}, spec);
  call_from("impatient");
  const auto repeated = acquire({"a"}, spec);
  node.advance(500);
  EXPECT_FALSE(repeated.is_pending());
  EXPECT_TRUE(second.is_pending());
}

TEST_F(HoldTest, LimitsTheWaitingRequestsAndDropsCancelledOnes) {
  (void)commit_on("a");
  call_from("greedy");
  for (int i = 0; i < 32; ++i) ASSERT_TRUE(acquire({"a"}).is_pending());
  EXPECT_THAT(acquire({"a"}).error().message, mentions("hold_requests"));

  cancel_calls();
  EXPECT_EQ(coordinator().leader_state()->ledger().usage(Limit::holds).used, 0u);
}

TEST_F(HoldTest, CancelledWaitDoesNotBlameAnEarlierCommit) {
  (void)commit_on("a");
  call_from("reporter");
  const auto waiting = acquire({"a"});

  cancel_calls();
  EXPECT_EQ(waiting.error().code, Code::overloaded);
  EXPECT_THAT(waiting.error().message, mentions("budget.calls"));
}

TEST_F(HoldTest, RejectsUnknownResources) {
  const HoldSpec strict{.allow_unknown = false};
  EXPECT_EQ(acquire({}).error().code, Code::invalid);
  EXPECT_EQ(acquire({"a"}, strict).error().code, Code::not_ready) << "its service may be reconnecting";

  node.advance(5'000);
  (void)open_session({{"a"}});
  (void)connect("orders", {"db"});
  const auto rejected = acquire({"a", "typo"}, strict);
  EXPECT_EQ(rejected.error().code, Code::not_found);
  EXPECT_THAT(rejected.error().message, mentions("typo"));
  EXPECT_TRUE(release(acquire({"a", "db"}, strict))->intact);
}

TEST_F(HoldTest, RejectsServedNamesThatAreNoResources) {
  node.advance(5'000);
  (void)open_session({{"a"}, {"a/step"}, {"saga:a"}, {"eu/b"}});
  (void)connect("orders", {"db"});

  EXPECT_THAT(acquire({"app:*/db"}).error().message, mentions("name only its resource, \"db\""));
  EXPECT_EQ(acquire({"app:orders/db"}).error().code, Code::invalid);
  EXPECT_EQ(acquire({"saga:a"}).error().code, Code::invalid);
  EXPECT_EQ(acquire({"a/step"}, {.allow_unknown = false}).error().code, Code::not_found);
  EXPECT_TRUE(release(acquire({"eu/b"}, {.allow_unknown = false}))->intact);
}

TEST_F(HoldTest, ForcedBranchFailsTheRequest) {
  const txn::Xid stuck = commit_on("a");
  const auto hold = acquire({"a"});
  const auto unaffected = acquire({"b"});

  force_branch(stuck, "x", true, [](const Result<void, Error>&) {});
  node.turn();
  EXPECT_THAT(hold.error().message, mentions(to_string(stuck) + " was finished without a confirmation"));
  EXPECT_TRUE(release(unaffected)->intact);
}

TEST_F(HoldTest, PausesOnlyTheXaBranchesOfSeata) {
  const txn::Xid paused = open_with({{.protocol = xa}});
  const txn::Xid aborted = open_with({{.protocol = xa}});
  const txn::Xid other = open_with({{.rows = "a"}, {.protocol = tcc}});
  const auto hold = acquire({"db"});

  const auto committed = conclude(paused, true);
  EXPECT_TRUE(committed.is_pending());
  EXPECT_THAT(coordinator().status().show(paused)->blocked_on, mentions("the end of a hold"));
  EXPECT_FALSE(conclude(aborted, false).is_pending());
  EXPECT_FALSE(conclude(other, true).is_pending());

  EXPECT_TRUE(release(hold)->intact);
  EXPECT_EQ(committed->verdict, wire::Verdict::committed);
}

TEST_F(HoldTest, CommitThatEscapesTheQueueBreaksTheHold) {
  const txn::Xid xid = open();
  const auto hold = acquire({"db"});

  // The transaction has no branch yet when its commit is proposed.
  node.set_disk_available(false);
  (void)add(xid, 1, {.protocol = xa});
  (void)conclude(xid, true);
  node.set_disk_available(true);
  EXPECT_FALSE(is_paused());

  const auto released = release(hold);
  EXPECT_FALSE(released->intact);
  EXPECT_THAT(released->reason, mentions(to_string(xid) + " committed during the hold"));
  EXPECT_EQ(metric_value("vow_holds_total", "broken"), 1);
}

TEST_F(HoldTest, IgnoresTheParametersOfAJdbcUrl) {
  const std::string database = "jdbc:postgresql://db/shop";
  (void)connect("orders", {database});
  const txn::Xid xid = open_with({{.protocol = xa, .resource = database + "?currentSchema=sales"}});

  const auto hold = acquire({database + "?user=shop"}, {.allow_unknown = false});
  EXPECT_TRUE(conclude(xid, true).is_pending());
  EXPECT_TRUE(release(hold)->intact);
}

TEST_F(HoldTest, GrantListsAnUnknownXaBranchUnderTheRequestedName) {
  const std::string url = "jdbc:mysql://db/shop?password=secret";
  const txn::SessionNumber session = connect("orders", {url});
  const txn::Xid xid = open_with({{.protocol = xa, .resource = url}});
  (void)conclude(xid, true);

  const auto hold = acquire({display_resource(url)}, {.allow_unknown = false});
  EXPECT_TRUE(hold.is_pending());
  EXPECT_EQ(serve(session, wire::BranchFailure::unknown_branch), Ids{1});

  ASSERT_EQ(hold->unconfirmed.size(), 1u);
  EXPECT_EQ(hold->unconfirmed[0].xid, to_string(xid));
  EXPECT_EQ(hold->unconfirmed[0].branch_id, 1);
  EXPECT_EQ(hold->unconfirmed[0].resource, "jdbc:mysql://db/shop?password=***");
}

TEST_F(HoldTest, EndsWithTheTerm) {
  const auto hold = acquire({"a"});
  const txn::Xid queued = commit_on("a");

  restart();
  EXPECT_FALSE(release(hold)->intact);
  EXPECT_EQ(outcome(queued), Verdict::rolled_back);
}

TEST_F(HoldTest, LeaderWithoutAMajorityNeverRespondsIntact) {
  add_silent_member();

  wire::ReleaseHoldRequest request;
  request.hold = acquire({"a"})->hold;
  const auto waiting = acquire({"a"});
  const Reply<wire::ReleaseHoldResponse> released{};
  coordinator().holds().release_hold(request, store_in(released));

  depose();
  EXPECT_EQ(released.error().code, Code::not_ready);
  EXPECT_FALSE(waiting.is_pending());
}

TEST_F(HoldTest, RestoredClusterGrantsNoHoldOverATransactionInDoubt) {
  const txn::Xid xid = open_with({{.protocol = xa}});
  (void)open();  // stores the commit index of the branch
  node.restore(node.log());
  EXPECT_THAT(acquire({"a"}).error().message, mentions("recovery mode"));

  ASSERT_EQ(finish_recovery(/*holders_stopped=*/true), "done");
  EXPECT_THAT(acquire({"db"}, {.wait_ms = 0}).error().message,
              mentions(to_string(xid) + " is waiting for an admin"));
  EXPECT_TRUE(release(acquire({"a"}))->intact);
}

class SlowResumeHoldTest : public HoldTest {
 protected:
  SlowResumeHoldTest() : HoldTest(one_entry_per_batch()) {}
  static CoordinatorOptions one_entry_per_batch() {
    CoordinatorOptions config = registered_options();
    config.leader.transactions.resume_batch_size = 1;
    return config;
  }
};

TEST_F(SlowResumeHoldTest, NewLeaderAwaitsTheCommitsThatItHasNotResumed) {
  for (int i = 0; i < 50; ++i) (void)commit_on("a");
  const txn::Xid last = commit_on("b");

  node.restart_as_leader();
  ASSERT_EQ(coordinator().leader_state()->transactions().open().find(last), nullptr);
  const auto hold = acquire({"b"}, {.wait_ms = 60'000});
  node.advance(5'000);
  ASSERT_TRUE(hold.is_pending());

  confirm("b");
  node.advance(400);
  EXPECT_TRUE(release(hold)->intact);
}

// An iteration examines one transaction or branch here, so a hold that examined these would take many ticks.
TEST_F(SlowResumeHoldTest, RegisteredBranchesOnOtherResourcesCostNothing) {
  const BranchSpec hostile{.protocol = xa, .resource = "bad-" + std::string(508, '=')};
  for (int i = 0; i < 20; ++i) (void)conclude(open_with(std::vector<BranchSpec>(8, hostile)), true);

  const auto hold = acquire({"db"});
  ASSERT_FALSE(hold.is_pending());
  const auto released = release(hold);
  EXPECT_TRUE(released->intact);
  EXPECT_EQ(released->paused_ms, 0);
}

TEST_F(SlowResumeHoldTest, NativeTransactionsOnOtherResourcesCostNothing) {
  for (int i = 0; i < 50; ++i) (void)commit_on("b");
  for (int i = 0; i < 1'000; ++i) ASSERT_EQ(vote(begin(), "c"), Verdict::accepted);
  node.advance(5'000);
  ASSERT_FALSE(coordinator().leader_state()->transactions().is_resuming());

  const auto hold = acquire({"a"});
  ASSERT_FALSE(hold.is_pending());
  const auto released = release(hold);
  EXPECT_TRUE(released->intact);
  EXPECT_EQ(released->paused_ms, 0);
}

TEST_F(SlowResumeHoldTest, FindsTheCoveredBranchAfterSeveralBatchesOfOthers) {
  const BranchSpec other{.protocol = xa, .resource = "another-db"};
  (void)conclude(open_with({other, other, other, {.protocol = xa}}), true);

  const auto hold = acquire({"db"});
  node.advance(1'100);
  EXPECT_THAT(hold.error().message, mentions("branch 4 of db"));
}

}  // namespace
}  // namespace vow::services
