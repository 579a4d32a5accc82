// Tests the Finish records and the compaction of decisions.
#include "coordinator/common/base/limits.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

TEST_F(NodeCoordinatorTest, CompactedDecisionStaysCommitted) {
  const auto session = open_session({{"a", 1}, {"b", 1}});
  const txn::Xid xid = begin_with_votes(session);
  commit(xid);
  node.turn();
  for (const Command& command : poll(session).commands) report_done(session, command);
  node.pass(2'000);
  EXPECT_EQ(coordinator().machine().decisions().size(), 1u);
  node.pass(32'000);
  EXPECT_EQ(coordinator().machine().decisions().size(), 0u);
  EXPECT_EQ(outcome(xid), Verdict::committed);
  // The preparations are only in this node's cache.
  EXPECT_EQ(coordinator().transactions().outcome(xid, preparation("a"), txn::Asker::involved).verdict,
            Verdict::committed);
  EXPECT_EQ(coordinator().transactions().outcome(xid, preparation("a", 9), txn::Asker::involved).verdict,
            Verdict::rolled_back);
  node.restart();
  node.until_it_leads();
  EXPECT_EQ(outcome(xid), Verdict::committed);
  EXPECT_EQ(coordinator().transactions().outcome(xid, preparation("a"), txn::Asker::involved).verdict,
            Verdict::forgotten);
}

TEST_F(NodeCoordinatorTest, BatchesFinishRecords) {
  const auto session = open_session({{"a", 1}, {"b", 1}});
  const Index before = node.node().applied().index;
  constexpr std::uint64_t count = 50;
  for (std::uint64_t i = 0; i < count; ++i) {
    commit(begin_with_votes(session));
    node.turn();
  }
  for (const Command& command : poll(session).commands) report_done(session, command);
  node.pass(2'000);
  EXPECT_EQ(coordinator().machine().decisions().unfinished(), 0u);
  EXPECT_LE(node.node().applied().index - before, count + 1);
}

TEST_F(NodeCoordinatorTest, RecordsDoNotAccumulateWhileDiskIsStalled) {
  const auto session = open_session({{"a", 1}, {"b", 1}});
  commit(begin_with_votes(session));
  node.turn();
  for (const Command& command : poll(session).commands) report_done(session, command);
  node.pass(2'000);
  node.set_disk_works(false);
  node.pass(60'000);
  const raft::Status status = node.node().raft().status();
  EXPECT_LE(status.last.index - status.commit, 4u) << "compaction is proposed only once";
  node.set_disk_works(true);
  node.pass(1'000);
  EXPECT_EQ(coordinator().machine().decisions().size(), 0u);
}

// A participant confirms many transactions in a single loop iteration.
class BulkConfirmationTest : public NodeCoordinatorTest {
 protected:
  static constexpr std::size_t count = 33'000;
  BulkConfirmationTest() : NodeCoordinatorTest(without_limits()) {}
  static CoordinatorOptions without_limits() {
    CoordinatorOptions options;
    options.leader.delivery.in_flight_max = count;
    options.leader.delivery.assigned_max = count;
    return options;
  }
  // Commits and confirms `count` single-branch transactions.
  void finish_all(std::uint32_t timeout_s) {
    const auto session = open_session({{"a", 1}});
    for (std::size_t i = 0; i < count; ++i) {
      const txn::Xid xid = coordinator().transactions().begin(timeout_s)->xid;
      ASSERT_EQ(vote(xid, "a", session), Verdict::taken);
      coordinator().transactions().commit({xid, {preparation("a")}, 0}, [](const txn::Answer&) {});
    }
    node.turn();
    std::vector<Command> commands;
    coordinator().sessions().poll(
        {session, count, 0}, [&](Result<Polled, Problem> polled) { commands = std::move(polled->commands); });
    node.turn();
    ASSERT_EQ(commands.size(), count);
    for (const Command& command : commands) report_done(session, command);
    node.turn();
  }
};

TEST_F(BulkConfirmationTest, SplitsBatchLargerThanLogEntry) {
  static_assert(count * 32 > limits::entry_bytes_max);
  finish_all(30);
  node.pass(100);
  EXPECT_EQ(coordinator().machine().decisions().unfinished(), 0u);
}

TEST_F(BulkConfirmationTest, CompactionOutpacesPeakCommitRate) {
  // Peak transactions per second on one node, from docs/performance.md.
  constexpr std::size_t decided_in_a_tick = 154'000 / 20;
  finish_all(1);
  const auto on_record = [&] { return coordinator().machine().decisions().size(); };
  for (int ticks = 0; ticks < 100 && on_record() == count; ++ticks) node.pass(50);
  EXPECT_LT(on_record(), count - decided_in_a_tick);
  EXPECT_GT(on_record(), 0u) << "dropping all decisions together would block the loop";
  node.pass(150);
  EXPECT_EQ(on_record(), 0u);
}

TEST_F(NodeCoordinatorTest, RollbacksAndReadOnlyCommitsWriteNoRecord) {
  const Index before = node.node().applied().index;
  const txn::Xid refused = begin();
  EXPECT_EQ(vote(refused, "a"), Verdict::taken);
  EXPECT_EQ(vote(refused, "b", {}, txn::Ballot::refused), Verdict::rolled_back);
  const txn::Xid reader = begin();
  EXPECT_EQ(vote(reader, "a", {}, txn::Ballot::read_only), Verdict::taken);
  EXPECT_EQ(vote(reader, "b", {}, txn::Ballot::read_only), Verdict::taken);
  commit(reader);
  node.turn();
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].verdict, Verdict::nothing_to_commit);
  EXPECT_EQ(outcome(reader), Verdict::nothing_to_commit);
  EXPECT_EQ(node.node().applied().index, before);
}

}  // namespace
}  // namespace vow::services
