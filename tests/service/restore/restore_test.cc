// Lost history: a node that starts from a copy of its disk, and a node that is restored.
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RestoreTest : public SagaServiceTest {
 protected:
  static constexpr std::uint64_t day_ms = 86'400'000;

  txn::Xid commit_one() {
    const txn::Xid xid = begin_with_votes();
    commit(xid);
    node.turn();
    EXPECT_EQ(responses.back().verdict, Verdict::committed);
    return xid;
  }
  // Takes a backup that includes everything so far. The log records a commit index only with the next write.
  storage::MemoryLogStore backup() {
    (void)commit_one();
    return node.log();
  }
  bool force(const txn::Xid& xid, bool commits) {
    wire::ForceOutcomeRequest request;
    request.xid = to_string(xid);
    request.committed = commits;
    request.reason = "no evidence";

    bool is_forced = false;
    coordinator().restore().force_outcome(
        request, [&](const Result<void, Error>& result) { is_forced = result.ok(); });
    node.turn();
    return is_forced;
  }
  // The second query follows the confirmation of the leadership.
  txn::Response query(const txn::Xid& xid) {
    (void)coordinator().transactions().outcome(xid, preparation("a"), txn::CallerRole::involved);
    node.turn();
    return coordinator().transactions().outcome(xid, preparation("a"), txn::CallerRole::involved);
  }
  // Returns the token of a lock under a new lease, or 0 if it is not granted.
  std::int64_t lock_token() {
    wire::AcquireLockRequest request;
    request.number = 1;
    request.name = "job";
    request.wait_ms = 0;
    coordinator().locks().open_lease(wire::OpenLeaseRequest(), [&](const Result<wire::Lease, Error>& lease) {
      request.lease = lease->lease;
    });
    node.turn();
    std::int64_t token = 0;
    coordinator().locks().acquire_lock(request, [&](const Result<wire::AcquireLockResponse, Error>& held) {
      token = held ? held->token : 0;
    });
    node.turn();
    return token;
  }
  Result<OpenSessionResponse, Error> open_session_after(const OpenSessionResponse& earlier) {
    OpenSessionRequest request{"test", {}};
    request.known_epoch.emplace();
    request.known_epoch->incarnation = static_cast<std::int32_t>(earlier.incarnation);
    request.known_epoch->term = number(earlier.term.value());
    request.known_epoch->epoch = static_cast<std::int32_t>(earlier.epoch);
    return coordinator().sessions().open_session(request);
  }

  static constexpr txn::Response lost{Verdict::forgotten, txn::Reason::history_lost};
};

TEST_F(RestoreTest, SupersededClusterRejectsASessionThatKnowsIt) {
  const auto incarnation = static_cast<std::int32_t>(coordinator().machine().decisions().incarnation());
  OpenSessionRequest request{"agent", {{"a"}}};

  request.superseded_incarnations = {incarnation};
  EXPECT_FALSE(coordinator().sessions().open_session(request).ok());

  request.superseded_incarnations = {incarnation ^ 1};
  EXPECT_TRUE(coordinator().sessions().open_session(request).ok());
}

TEST_F(RestoreTest, CopyOfStoppedNodeNeverRollsBackLaterCommits) {
  const storage::MemoryLogStore copy = node.log();
  std::vector<txn::Xid> committed;
  for (int term = 0; term < 3; ++term) {
    node.restart_as_leader();
    committed.push_back(commit_one());
  }
  node.log() = copy;
  for (int term = 0; term < 5; ++term) {
    node.restart_as_leader();
    for (const txn::Xid& xid : committed) EXPECT_EQ(query(xid), lost) << "term " << term;
  }
}

TEST_F(RestoreTest, CopyOfRunningNodeNeverRollsBackCommitsOfALaterEpoch) {
  const storage::MemoryLogStore copy = node.log();
  node.advance(txn::Epochs::interval_ms + 100);
  const txn::Xid xid = commit_one();
  node.log() = copy;
  for (int term = 0; term < 3; ++term) {
    node.restart_as_leader();
    EXPECT_EQ(query(xid), lost);
  }
}

TEST_F(RestoreTest, IntactClusterRollsBackInEveryEpoch) {
  const txn::SessionNumber session = open_session();
  const std::uint32_t first = poll(session).epoch;
  const txn::Xid early = begin_with_votes();
  node.advance(txn::Epochs::interval_ms);
  const txn::Xid late = begin_with_votes();
  EXPECT_EQ(early.epoch, first);
  EXPECT_EQ(late.epoch, first + 1);
  EXPECT_EQ(poll(open_session()).epoch, first + 1);
  node.restart_as_leader();
  for (const txn::Xid& xid : {early, late}) EXPECT_EQ(query(xid).verdict, Verdict::rolled_back);
}

TEST_F(RestoreTest, RewoundClusterRejectsOnlyClientsThatKnowMore) {
  const storage::MemoryLogStore copy = node.log();
  node.restart_as_leader();
  const OpenSessionResponse earlier = *coordinator().sessions().open_session({"test", {}});
  node.restart_as_leader();
  EXPECT_TRUE(open_session_after(earlier).ok());
  node.log() = copy;
  node.restart_as_leader();
  EXPECT_THAT(open_session_after(earlier).error().message, HasSubstr("has lost history"));
  EXPECT_TRUE(coordinator().sessions().open_session({"test", {}}).ok());
  node.restore(copy);
  EXPECT_THAT(open_session_after(earlier)->superseded_incarnations, ElementsAre(SingleNode::incarnation));
}

TEST_F(RestoreTest, KeepsCommittedEntriesAndLeavesOutTheTail) {
  const txn::Xid rolled_back = begin_with_votes();
  node.restart_as_leader();
  const txn::Xid kept = commit_one();
  const txn::Xid open = begin_with_votes();
  const txn::Xid in_tail = commit_one();
  node.restore(node.log());
  EXPECT_EQ(query(rolled_back).verdict, Verdict::rolled_back);
  EXPECT_EQ(query(kept).verdict, Verdict::committed);
  EXPECT_EQ(query(open), lost);
  EXPECT_EQ(query(in_tail), lost);
  EXPECT_EQ(query(commit_one()).verdict, Verdict::committed) << "new transactions commit in recovery mode";
}

TEST_F(RestoreTest, ForcesOnlyLostOutcomes) {
  const txn::Xid kept = commit_one();
  const storage::MemoryLogStore copy = backup();
  const txn::Xid xid = commit_one();
  node.restore(copy);
  EXPECT_FALSE(force(kept, false));
  EXPECT_FALSE(force(begin_with_votes(), true));
  EXPECT_TRUE(force(xid, false));
  EXPECT_TRUE(force(xid, false));
  EXPECT_FALSE(force(xid, true));
  node.restart_as_leader();
  EXPECT_EQ(query(xid), (txn::Response{Verdict::rolled_back, txn::Reason::forced}));
  EXPECT_EQ(coordinator().status().show(xid)->reason, "forced");
}

TEST_F(RestoreTest, EmptyStateLosesTheHistoryOfEveryTerm) {
  const txn::Xid committed = commit_one();
  node.restore_empty();

  // The lost cluster may have been restored itself, so its terms can be on either side of the new one.
  const auto own_term = static_cast<std::uint32_t>(coordinator().leader_state()->term().value());
  std::vector<txn::Xid> xids;
  for (const std::uint32_t term : {committed.term, own_term - 1, own_term, own_term + 1, own_term + 5'000}) {
    for (const std::uint32_t kind : {0u, txn::Xid::registered_bit}) {
      txn::Xid& xid = xids.emplace_back(committed);
      xid.term = term;
      xid.session |= kind;
      xid.epoch ^= 0x800000;  // the test's nodes draw the same epochs after each start
    }
  }
  for (const txn::Xid& xid : xids) {
    EXPECT_EQ(query(xid), lost) << to_string(xid);
    EXPECT_EQ(coordinator().status().show(xid).value().reason, "history_lost");
  }

  // The operator takes a week, in which the horizon passes the deadlines and the leader changes.
  node.jump_wall_clock(7 * day_ms);
  node.restart_as_leader();
  const txn::AdvanceTime advance{.timestamp_ms = node.now().wall_ms, .horizon_ms = node.now().wall_ms};
  node.node().submit(Payload(machine::encode(advance)), [](const auto&) {});
  node.turn();
  ASSERT_TRUE(coordinator().machine().decisions().is_beyond_horizon(committed));

  for (const txn::Xid& xid : xids) {
    EXPECT_EQ(query(xid), lost) << to_string(xid);
    EXPECT_TRUE(force(xid, false)) << to_string(xid);
    EXPECT_EQ(query(xid), (txn::Response{Verdict::rolled_back, txn::Reason::forced}));
  }
}

TEST_F(RestoreTest, EmptyStateServesTheClientsOfTheLostCluster) {
  const OpenSessionResponse earlier = *coordinator().sessions().open_session({"test", {}});
  node.restore_empty();

  const auto reopened = open_session_after(earlier);
  ASSERT_TRUE(reopened.ok());
  EXPECT_EQ(reopened->cluster_id, earlier.cluster_id);
  EXPECT_GT(reopened->term, Term(40 * 4'096)) << "the lost cluster may have been restored many times";
  EXPECT_TRUE(coordinator().sessions().reconcile({})->keep_rows);
  EXPECT_EQ(query(commit_one()).verdict, Verdict::committed);
}

TEST_F(RestoreTest, EmptyStateGrantsTokensAboveThoseOfManyRestores) {
  const auto after_forty_restores = number((node.now().wall_ms + 40 * 7 * day_ms) * 1'000);
  node.restore_empty();

  EXPECT_EQ(lock_token(), 0);
  ASSERT_EQ(finish_recovery(true), "done");
  EXPECT_GT(lock_token(), after_forty_restores);
}

TEST_F(RestoreTest, ListsForcedOutcomesInPages) {
  const std::vector<txn::Xid> xids{commit_one(), commit_one(), commit_one()};
  node.restore_empty();
  for (const txn::Xid& xid : xids) ASSERT_TRUE(force(xid, xid == xids[1]));

  wire::ListForcedOutcomesRequest request;
  request.limit = 2;
  const auto first = coordinator().restore().list_forced_outcomes(request);
  ASSERT_EQ(first.outcomes.size(), 2u);
  EXPECT_EQ(first.outcomes[0].xid, to_string(xids[0]));
  EXPECT_FALSE(first.outcomes[0].committed);
  EXPECT_EQ(first.outcomes[0].reason, "no evidence");
  EXPECT_TRUE(first.outcomes[1].committed);

  request.__set_after(first.next_cursor);
  const auto second = coordinator().restore().list_forced_outcomes(request);
  ASSERT_EQ(second.outcomes.size(), 1u);
  EXPECT_EQ(second.outcomes[0].xid, to_string(xids[2]));
  EXPECT_FALSE(second.__isset.next_cursor);
}

TEST_F(RestoreTest, NamesTheServedResourcesWithoutSagaSteps) {
  open_session({{"stock"}, {"eu/orders"}, {"hotels/book"}, {"saga:trip"}});
  ReconcileRequest request;
  request.scan.resource = "eu/orders";
  ASSERT_TRUE(coordinator().sessions().reconcile(request).ok());

  EXPECT_THAT(coordinator().restore().show_recovery({}).served_resources, ElementsAre("eu/orders", "stock"));
}

TEST_F(RestoreTest, GrantsNoLockUntilTheLongestLeaseHasExpired) {
  const storage::MemoryLogStore copy = backup();
  ASSERT_GT(lock_token(), 0);
  node.restore(copy);
  node.advance(RestoreService::lease_wait_ms - 100);
  EXPECT_THAT(finish_recovery(false), HasSubstr("may hold a lock"));
  EXPECT_EQ(lock_token(), 0);
  node.advance(100);
  EXPECT_EQ(lock_token(), 0) << "only an admin ends recovery mode";
  EXPECT_EQ(finish_recovery(false), "done");
  EXPECT_GT(lock_token(), 0);
}

TEST_F(RestoreTest, ParticipantsKeepTheirRowsInRecoveryMode) {
  const auto keeps_rows = [&] { return coordinator().sessions().reconcile({})->keep_rows; };
  node.restore(backup());
  EXPECT_TRUE(keeps_rows());
  ASSERT_EQ(finish_recovery(true), "done");
  EXPECT_FALSE(keeps_rows());
}

TEST_F(RestoreTest, TokensRiseIfTheClockIsADayBehind) {
  const storage::MemoryLogStore copy = backup();
  node.jump_wall_clock(2 * day_ms);
  node.restart_as_leader();
  const std::int64_t before = lock_token();
  node.jump_wall_clock(-static_cast<std::int64_t>(day_ms));
  node.restore(copy);
  ASSERT_EQ(finish_recovery(true), "done");
  EXPECT_GT(lock_token(), before);
}

TEST_F(RestoreTest, TokensRiseByAWeekIfTheBackupHasNoTime) {
  const std::int64_t before = lock_token();
  node.restore(node.log());
  ASSERT_EQ(finish_recovery(true), "done");
  EXPECT_NEAR(static_cast<double>(lock_token() - before) / 1'000 / day_ms, 7, 0.1);
}

TEST_F(RestoreTest, TokensRiseIfTheCounterIsAYearAhead) {
  constexpr std::int64_t year_ms = 365 * day_ms;
  node.jump_wall_clock(year_ms);
  node.restart_as_leader();
  ASSERT_GT(lock_token(), 0);
  node.jump_wall_clock(-year_ms);
  node.restart_as_leader();
  const storage::MemoryLogStore copy = backup();
  node.advance(12'000);  // the first holder's lease expires
  const std::int64_t before = lock_token();
  ASSERT_GT(before, 0);
  node.restore(copy);
  ASSERT_EQ(finish_recovery(true), "done");
  EXPECT_GT(lock_token(), before);
}

TEST_F(RestoreTest, SagaPastItsDeadlineWaitsForResume) {
  const sagas::SagaId id =
      start(R"({"name": "hotel", "call": "hotels/book"}, {"name": "car", "call": "hotels/book"})");
  const storage::MemoryLogStore copy = backup();
  node.jump_wall_clock(number(show(id).deadline_ms - show(id).start_time_ms) + 1'000);
  node.restore(copy);
  ASSERT_EQ(finish_recovery(true), "done");
  node.restart_as_leader();
  const txn::SessionNumber session = open_session({{"hotels/book"}});
  node.advance(3'000);
  const Index before = node.node().applied().index;
  node.advance(2'000);
  EXPECT_THAT(poll(session).commands, IsEmpty());
  EXPECT_EQ(show(id).state, "running");
  EXPECT_TRUE(show(id).suspended);
  EXPECT_EQ(node.node().applied().index, before) << "the leader must not keep proposing an abort";

  Command stale{.action = txn::Action::execute_step, .xid = id.xid, .key = StepKey{}, .resource = {}};
  EXPECT_EQ(commit_step(session, stale, begin()).reason, txn::Reason::step_obsolete)
      << "it may have run already";

  EXPECT_EQ(manage(id, sagas::AdminAction::Kind::skip, "hotel"), "done");
  EXPECT_EQ(coordinator().machine().sagas().suspended(), 1u);
  EXPECT_EQ(manage(id, sagas::AdminAction::Kind::resume), "done");
  EXPECT_EQ(show(id).state, "compensating");
  EXPECT_EQ(coordinator().machine().sagas().suspended(), 0u);
}

TEST_F(RestoreTest, SuspendedSagaEndsOnlyWhenItIsResumed) {
  const sagas::SagaId id = start(R"({"name": "hotel", "call": "hotels/book"})");
  node.restore(backup());
  EXPECT_EQ(manage(id, sagas::AdminAction::Kind::skip, "hotel"), "done");
  node.advance(1'000);
  EXPECT_EQ(show(id).state, "running");
  EXPECT_EQ(manage(id, sagas::AdminAction::Kind::resume), "done");
  EXPECT_EQ(show(id).state, "completed");
}

}  // namespace
}  // namespace vow::services
