#include "coordinator/node/boot.h"

#include <gtest/gtest.h>

#include "storage/log/memory_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/node/journal_machine.h"
#include "tests/support/faulty_disk.h"

namespace vow::node {
namespace {

using storage::Fault;
using storage::LogPosition;
using storage::LogWrite;

LogPosition pos(std::uint64_t index, std::uint64_t term) { return {Index(index), Term(term)}; }

class Boot : public ::testing::Test {
 protected:
  static raft::Configuration members() { return {.voters = {NodeId(1), NodeId(2), NodeId(3)}}; }

  void append(std::uint64_t from, std::uint64_t to, std::uint64_t term) {
    LogWrite write;
    write.hard_state = storage::HardState{Term(term), NodeId(1)};
    for (std::uint64_t i = from; i <= to; ++i) {
      write.entries.push_back({Index(i), Term(term), storage::EntryKind::command, Payload("x")});
    }
    ASSERT_TRUE(log.write(std::span(&write, 1)).ok());
  }
  void snapshot(LogPosition position, const std::string& content) {
    auto writer = snapshots->begin(position, raft::encode(members()));
    ASSERT_TRUE(writer.ok());
    ASSERT_TRUE((*writer)->append(content).ok());
    ASSERT_TRUE((*writer)->finish().ok());
  }

  vow::testing::FaultyDisk disk{Random(1)};
  std::unique_ptr<storage::SnapshotStore> snapshots = *storage::FileSnapshotStore::open_on(disk);
  storage::MemoryLogStore log{{ClusterId(1), NodeId(1)}};
  JournalMachine machine;
};

TEST_F(Boot, RecoveryFailsWithoutBootstrap) {
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_FALSE(restored.ok());
  EXPECT_EQ(restored.error().fault, Fault::not_found);
}

TEST_F(Boot, InitialMemberStartsWithConfiguration) {
  ASSERT_TRUE(bootstrap(*snapshots, machine, members()).ok());
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(restored->configuration, members());
  EXPECT_EQ(restored->snapshot, pos(1, 1)) << "must be ahead of any node that joins later";
  EXPECT_TRUE(restored->entries.empty());
}

TEST_F(Boot, JoiningNodeStartsAtIndexZero) {
  ASSERT_TRUE(bootstrap(*snapshots, machine, {}).ok());
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(restored->snapshot, pos(0, 0));
}

TEST_F(Boot, RejectsSecondBootstrap) {
  ASSERT_TRUE(bootstrap(*snapshots, machine, members()).ok());
  const auto second = bootstrap(*snapshots, machine, {});
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.error().fault, Fault::wrong_identity);
}

TEST_F(Boot, RecoversSnapshotAndLog) {
  append(1, 9, 2);
  snapshot(pos(5, 2), "state at 5");
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(machine.journal(), std::vector<std::string>{"state at 5"});
  EXPECT_EQ(restored->snapshot, pos(5, 2));
  EXPECT_EQ(restored->log_base, pos(0, 0));
  EXPECT_EQ(restored->entries.size(), 9U);
  EXPECT_EQ(restored->hard_state, (storage::HardState{Term(2), NodeId(1)}));
}

// Simulates a crash after a received snapshot was installed but before the log was restarted.
TEST_F(Boot, RestartsLogThatEndsBeforeSnapshot) {
  append(1, 3, 1);
  snapshot(pos(10, 4), "state at 10");
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(restored->log_base, pos(10, 4));
  EXPECT_TRUE(restored->entries.empty());
  EXPECT_EQ(log.base(), pos(10, 4)) << "the restart must be persisted";
  EXPECT_EQ(restored->hard_state.term, Term(4)) << "the snapshot's term may exceed the persisted term";
  EXPECT_TRUE(restored->hard_state.vote.is_zero());
}

TEST_F(Boot, RestartsLogThatConflictsWithSnapshot) {
  append(1, 20, 1);
  snapshot(pos(10, 4), "state at 10");
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_TRUE(restored.ok()) << restored.error().message;
  EXPECT_EQ(restored->log_base, pos(10, 4));
  EXPECT_TRUE(restored->entries.empty()) << "the later entries were never committed";
}

TEST_F(Boot, ReportsGapBetweenSnapshotAndLog) {
  append(1, 9, 2);
  snapshot(pos(3, 2), "state at 3");
  LogWrite compact;
  compact.compact_to = pos(6, 2);
  ASSERT_TRUE(log.write(std::span(&compact, 1)).ok());
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_FALSE(restored.ok());
  EXPECT_EQ(restored.error().fault, Fault::corrupt);
}

TEST_F(Boot, RejectsUndecodableSnapshot) {
  snapshot(pos(1, 1), "invalid");
  const auto restored = recover(log, *snapshots, machine);
  ASSERT_FALSE(restored.ok());
  EXPECT_EQ(restored.error().fault, Fault::corrupt);
}

}  // namespace
}  // namespace vow::node
