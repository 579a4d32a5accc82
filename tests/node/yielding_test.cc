// Tests a node that yields between the commands of an entry.
#include <utility>
#include <vector>

#include <gmock/gmock.h>

#include "coordinator/node/boot.h"
#include "coordinator/node/node.h"
#include "storage/log/memory_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/node/journal_machine.h"
#include "tests/support/faulty_disk.h"

namespace vow::node {
namespace {

using ::testing::ElementsAre;

// A sole voter with a learner, which has applied one of the three commands of an entry.
class Yielding : public ::testing::Test, private Transport, private Disk {
 protected:
  static constexpr NodeId self{1};
  static constexpr NodeId learner{2};

  Yielding() {
    EXPECT_TRUE(bootstrap(*snapshots, machine, {.voters = {self}, .learners = {learner}}).ok());
    Options options;
    options.raft.self = self;
    node = std::make_unique<Node>(options, *recover(log, *snapshots, machine),
                                  Node::Dependencies{*this, *this, machine}, Random(1));
    for (int tick = 0; tick < 100 && node->raft().leadership().role != raft::Role::leader; ++tick) {
      node->tick();
      run_slice(100);
    }

    before = node->applied();
    for (const char* command : {"a", "b", "c"}) submit_command(command);
    run_slice(1);
  }

  void submit_command(const char* command) {
    node->submit(Payload(std::string(command)),
                 [this](const CommandResult& result) { outcomes.push_back(result.outcome); });
  }
  void run_slice(int commands) {
    node->begin_slice([commands]() mutable { return --commands == 0; });
    do {
      for (DiskEvent& event : std::exchange(events_, {})) node->disk_event(std::move(event));
      node->process();
    } while (!events_.empty());
    node->check_invariants();
  }

  vow::testing::FaultyDisk disk{Random(2)};
  std::unique_ptr<storage::SnapshotStore> snapshots = *storage::FileSnapshotStore::open_on(disk);
  storage::MemoryLogStore log{{ClusterId(1), self}};
  JournalMachine machine;
  std::unique_ptr<Node> node;
  storage::LogPosition before;
  std::vector<Outcome> outcomes;
  int heartbeats = 0;

 private:
  void send(PeerMessage message) override {
    const auto* const sent = std::get_if<raft::Message>(&message);
    if (sent != nullptr && std::holds_alternative<raft::Heartbeat>(sent->body)) ++heartbeats;
  }
  void submit(LogJob job) override {
    std::vector<LogJob> jobs;
    jobs.push_back(std::move(job));
    events_.push_back(execute(jobs, log));
  }
  void submit(SnapshotJob job) override { events_.push_back(execute(std::move(job), *snapshots)); }
  void retry_log() override {}

  std::vector<DiskEvent> events_;
};

TEST_F(Yielding, ContinuesEntryInNextSlice) {
  EXPECT_THAT(machine.journal(), ElementsAre("a"));
  EXPECT_THAT(outcomes, ElementsAre(Outcome::applied));
  EXPECT_TRUE(node->is_behind());
  EXPECT_EQ(node->applied(), before);

  run_slice(2);
  EXPECT_THAT(machine.journal(), ElementsAre("a", "b", "c"));
  EXPECT_EQ(outcomes.size(), 3u);
  EXPECT_FALSE(node->is_behind());
  EXPECT_EQ(node->applied().index, before.index.next());
}

TEST_F(Yielding, SendsHeartbeatsWhileBehind) {
  heartbeats = 0;
  for (std::uint32_t tick = 0; tick < raft::Options().heartbeat_ticks; ++tick) node->tick();
  run_slice(1);
  EXPECT_TRUE(node->is_behind());
  EXPECT_EQ(heartbeats, 1);
}

TEST_F(Yielding, ReadWaitsForWholeEntry) {
  std::size_t seen = 0;
  node->read([&](std::optional<raft::RejectReason>) { seen = machine.journal().size(); });
  run_slice(1);
  run_slice(1);
  EXPECT_EQ(seen, 3u);
}

TEST_F(Yielding, BackupWaitsForEndOfEntry) {
  bool is_exported = false;
  node->export_snapshot(std::nullopt, 0, [&](const SnapshotRead& read) { is_exported = read.bytes.ok(); });

  // The slice ends within the following entry.
  for (const char* command : {"d", "e"}) submit_command(command);
  run_slice(3);
  ASSERT_TRUE(node->is_within_entry());
  ASSERT_TRUE(is_exported);

  JournalMachine restored;
  EXPECT_EQ(recover(log, *snapshots, restored)->snapshot.index, before.index.next());
  EXPECT_THAT(restored.journal(), ElementsAre("a", "b", "c"));
}

TEST_F(Yielding, LosingLeadershipCompletesEachCommandOnce) {
  const Term later = node->raft().term().next();
  node->receive(PeerMessage(raft::Message{learner, self, later, raft::Heartbeat{}}));
  run_slice(1);
  EXPECT_THAT(outcomes, ElementsAre(Outcome::applied, Outcome::applied, Outcome::unknown));

  run_slice(1);
  EXPECT_THAT(machine.journal(), ElementsAre("a", "b", "c"));
  EXPECT_EQ(outcomes.size(), 3u);
}

}  // namespace
}  // namespace vow::node
