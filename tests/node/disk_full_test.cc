// Tests that a node recovers from a full disk and from running out of file descriptors, and that it stops before
// it stores data of a newer cluster version.
#include <deque>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "coordinator/node/boot.h"
#include "coordinator/node/node.h"
#include "storage/log/memory_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/node/journal_machine.h"
#include "tests/support/faulty_disk.h"

namespace vow::node {
namespace {

// A joining node with a disk whose snapshot lane runs only on request.
class DiskFull : public ::testing::Test, private Transport, private Disk {
 protected:
  static constexpr NodeId leader{1};
  static constexpr NodeId self{2};
  static constexpr Term term{5};

  DiskFull() {
    EXPECT_TRUE(bootstrap(*snapshots_, machine_, {}).ok());
    auto restored = recover(log_, *snapshots_, machine_);
    options_.raft.self = self;
    node_ = std::make_unique<Node>(options_, *std::move(restored), Node::Dependencies{*this, *this, machine_},
                                   Random(1));
    node_->receive(PeerMessage(raft::Message{leader, self, term, raft::Heartbeat{}}));
    process();
  }
  void process() {
    node_->process();
    for (DiskEvent& event : std::exchange(events_, {})) {
      node_->disk_event(std::move(event));
      node_->process();
    }
  }
  void run_snapshot_jobs() {
    for (SnapshotJob& job : std::exchange(jobs_, {})) events_.push_back(execute(std::move(job), *snapshots_));
    process();
  }
  // Returns, as one chunk, the snapshot of a state machine that has applied one command.
  SnapshotChunk snapshot_from_leader(std::uint32_t version = 1) {
    vow::testing::FaultyDisk disk(Random(3));
    const auto store = *storage::FileSnapshotStore::open_on(disk);
    JournalMachine machine;
    (void)machine.apply({}, "a command");
    auto writer = store->begin({Index(7), Term(4)},
                               raft::encode({.voters = {leader}, .learners = {self}, .version = version}));
    EXPECT_TRUE((*writer)->append(*machine.freeze()->next_chunk()).ok());
    const auto meta = (*writer)->finish();
    return {leader, self, term, meta->id, 0, Payload(*store->read_raw(meta->id, 0, meta->id.size))};
  }

  vow::testing::FaultyDisk disk_{Random(2)};
  std::unique_ptr<storage::SnapshotStore> snapshots_ = *storage::FileSnapshotStore::open_on(disk_);
  storage::MemoryLogStore log_{{ClusterId(1), self}};
  JournalMachine machine_;
  Options options_;
  std::unique_ptr<Node> node_;
  std::deque<SnapshotJob> jobs_;

 private:
  void send(PeerMessage) override {}
  void submit(LogJob job) override {
    std::vector<LogJob> jobs;
    jobs.push_back(std::move(job));
    events_.push_back(execute(jobs, log_));
  }
  void submit(SnapshotJob job) override { jobs_.push_back(std::move(job)); }
  void retry_log() override {}

  std::vector<DiskEvent> events_;
};

TEST_F(DiskFull, RetriesSnapshotLoad) {
  node_->receive(PeerMessage(snapshot_from_leader()));
  run_snapshot_jobs();
  ASSERT_EQ(jobs_.size(), 1u) << "the snapshot should be stored and a load queued";
  disk_.set_fds_exhausted(true);
  run_snapshot_jobs();
  EXPECT_FALSE(node_->stopped().has_value());
  EXPECT_TRUE(machine_.journal().empty());

  disk_.set_fds_exhausted(false);
  for (std::uint32_t tick = 0; tick < options_.disk_retry_ticks; ++tick) {
    EXPECT_TRUE(jobs_.empty()) << "the retry must wait for the backoff";
    node_->tick();
  }
  run_snapshot_jobs();
  EXPECT_EQ(machine_.journal(), std::vector<std::string>{"a command"});
  EXPECT_EQ(node_->applied().index, Index(7));
}

TEST_F(DiskFull, ReportsWriteErrorUntilResolved) {
  EXPECT_EQ(node_->write_error(), "");
  node_->disk_event(LogFull{"the disk is full"});
  EXPECT_EQ(node_->write_error(), "the disk is full");
  node_->disk_event(LogWritten{});
  EXPECT_EQ(node_->write_error(), "");
}

TEST_F(DiskFull, FailedSnapshotReadDoesNotStopNode) {
  disk_.set_fds_exhausted(true);
  node_->disk_event(execute(ReadSnapshot{.follower = NodeId(3), .id = {}}, *snapshots_));
  EXPECT_FALSE(node_->stopped().has_value());
}

class NewerVersion : public DiskFull {
 protected:
  void expect_stopped() const {
    ASSERT_TRUE(node_->stopped().has_value());
    EXPECT_EQ(node_->stopped()->fault, storage::Fault::wrong_version);
    EXPECT_TRUE(machine_.journal().empty());
  }
};

TEST_F(NewerVersion, StopsNodeBeforeEntryIsStored) {
  const Payload configuration(raft::encode({.voters = {leader}, .learners = {self}, .version = 2}));
  raft::Append append;
  append.entries = {{Index(1), term, storage::EntryKind::configuration, configuration}};
  node_->receive(PeerMessage(raft::Message{leader, self, term, append}));
  process();
  expect_stopped();
  EXPECT_EQ(log_.last().index, Index());
}

TEST_F(NewerVersion, StopsNodeIfConfigurationHasNewerFormat) {
  const auto receive = [this](std::uint32_t version) {
    const Payload configuration(raft::encode({.voters = {leader}, .version = version}) + "a new field");
    raft::Append append;
    append.entries = {{Index(1), term, storage::EntryKind::configuration, configuration}};
    node_->receive(PeerMessage(raft::Message{leader, self, term, append}));
  };
  receive(1);
  EXPECT_FALSE(node_->stopped().has_value()) << "an invalid entry of a supported version is only rejected";
  receive(2);
  expect_stopped();
}

TEST_F(NewerVersion, StopsNodeBeforeSnapshotIsStored) {
  node_->receive(PeerMessage(snapshot_from_leader(2)));
  expect_stopped();
  EXPECT_TRUE(jobs_.empty());
}

TEST_F(NewerVersion, StopsNodeBeforeResumedSnapshotIsLoaded) {
  SnapshotChunk chunk = snapshot_from_leader(2);
  const std::string bytes(chunk.bytes.view());
  chunk.offset = bytes.size() - 1;
  chunk.bytes = Payload(bytes.substr(chunk.offset));
  ASSERT_TRUE(snapshots_->receive(chunk.id, 0, bytes.substr(0, chunk.offset)).ok());
  node_->receive(PeerMessage(chunk));
  run_snapshot_jobs();
  expect_stopped();
  EXPECT_TRUE(jobs_.empty());
}

}  // namespace
}  // namespace vow::node
