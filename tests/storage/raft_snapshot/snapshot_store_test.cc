// Tests the snapshot store under crashes, disk errors and full disks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "storage/disk/memory_disk.h"
#include "storage/disk/posix_disk.h"
#include "storage/raft_snapshot/snapshot_format.h"
#include "storage/raft_snapshot/snapshot_names.h"
#include "tests/storage/raft_snapshot/snapshot_contract.h"
#include "tests/storage/raft_snapshot/snapshot_crashes.h"
#include "tests/storage/raft_snapshot/snapshot_samples.h"
#include "tests/support/faulty_disk.h"
#include "tests/support/sampled.h"
#include "tests/support/temporary_directory.h"

namespace vow::storage {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using vow::testing::DiskFault;
using vow::testing::FaultyDisk;
using vow::testing::TemporaryDirectory;

// A PosixDisk that owns its temporary directory.
class TemporaryDisk final : public Disk {
 public:
  Result<std::unique_ptr<File>> open(const std::string& name, OpenMode mode) override {
    return disk_->open(name, mode);
  }
  Result<bool> exists(const std::string& name) override { return disk_->exists(name); }
  Result<void> rename(const std::string& from, const std::string& to) override {
    return disk_->rename(from, to);
  }
  Result<void> remove(const std::string& name) override { return disk_->remove(name); }
  Result<void> sync_directory() override { return disk_->sync_directory(); }
  Result<std::vector<std::string>> list() override { return disk_->list(); }

 private:
  TemporaryDirectory directory_;
  std::unique_ptr<PosixDisk> disk_ = PosixDisk::open_directory(directory_.path()).value();
};

INSTANTIATE_TEST_SUITE_P(
    Disks, SnapshotContract,
    ::testing::Values(SnapshotDiskFactory{"Memory", [] { return std::make_unique<MemoryDisk>(); }},
                      SnapshotDiskFactory{"Posix", [] { return std::make_unique<TemporaryDisk>(); }},
                      SnapshotDiskFactory{"Faulty", [] { return std::make_unique<FaultyDisk>(Random(1)); }}),
    disk_name);

TEST(SnapshotStore, ChunkMaySpanRecords) {
  std::string large(snapshot_format::max_content_bytes, 'x');
  large += "end";
  const SampleSnapshot snapshot{{Index(1), Term(1)}, "", {"first", large, "last"}};
  MemoryDisk disk;
  const auto store = open_store(disk);

  const SnapshotMeta meta = must_install(*store, snapshot);
  EXPECT_TRUE(read_back(*store, meta.id).value() == snapshot);
}

// Outcomes per crash point: kill -9, loss of all unsynced data, and random partial losses.
const std::uint64_t outcomes = sampled(100);

class SnapshotCrashes : public ::testing::TestWithParam<CrashScenario> {};

TEST_P(SnapshotCrashes, InstallIsAtomicAtEveryCrashPoint) {
  const CrashReport report = crash_at_every_step(GetParam(), outcomes);
  EXPECT_EQ(report.violation, std::nullopt);
  EXPECT_GT(report.runs, outcomes * 8);
  EXPECT_GT(report.kept_older, 0u);
  EXPECT_GT(report.found_newer, 0u);
  EXPECT_EQ(report.resumed > 0, GetParam().receives);
}

TEST_P(SnapshotCrashes, InstallIsAtomicAtEveryDiskError) {
  const CrashReport report = fail_at_every_call(GetParam(), outcomes);
  EXPECT_EQ(report.violation, std::nullopt);
  EXPECT_GT(report.runs, outcomes * 15);
  EXPECT_GT(report.kept_older, 0u);
  EXPECT_GT(report.found_newer, 0u);
}

INSTANTIATE_TEST_SUITE_P(Scenarios, SnapshotCrashes,
                         ::testing::Values(CrashScenario{false, false}, CrashScenario{true, false},
                                           CrashScenario{false, true}, CrashScenario{true, true}),
                         [](const auto& scenario) {
                           return std::string(scenario.param.receives ? "Received" : "Written") +
                                  (scenario.param.has_older ? "OverOlder" : "First");
                         });

class FileSnapshots : public ::testing::Test {
 protected:
  FaultyDisk disk_{Random(1)};
  std::unique_ptr<FileSnapshotStore> store_ = open_store(disk_);
};

TEST_F(FileSnapshots, FullDiskLeavesNoTemporaryFile) {
  const SnapshotMeta installed = must_install(*store_, sample(10));
  const std::uint64_t used = disk_.bytes_used();
  for (std::uint64_t free_bytes = 0; free_bytes <= installed.id.size; free_bytes += 100) {
    disk_.set_capacity(used + free_bytes);
    const auto result = install(*store_, sample(20));
    ASSERT_FALSE(result.ok()) << "in " << free_bytes << " bytes";
    ASSERT_EQ(result.error().fault, Fault::no_space);
    ASSERT_EQ(must_have_latest(*store_), installed);
    ASSERT_EQ(disk_.bytes_used(), used) << "a temporary file remains";
  }
  disk_.heal();
  EXPECT_EQ(must_install(*store_, sample(20)).id.position, sample(20).position);
}

TEST_F(FileSnapshots, ResumesReceivingAfterFullDisk) {
  const PeerFile file = peer_file(sample(10));
  ASSERT_EQ(store_->receive(file.id, 0, file.bytes.substr(0, 1000)).value().offset, 1000u);
  disk_.set_capacity(1100);
  EXPECT_EQ(store_->receive(file.id, 1000, file.bytes.substr(1000)).error().fault, Fault::no_space);
  disk_.heal();
  EXPECT_EQ(store_->receive(file.id, 0, "").value().offset, 1000u);
  EXPECT_EQ(send(*store_, file, 1000).value().id, file.id);
  EXPECT_EQ(read_back(*store_, file.id).value(), sample(10));
}

TEST_F(FileSnapshots, OpenRemovesOnlyStrayFiles) {
  const SnapshotId older = must_install(*store_, sample(10)).id;
  const std::string older_bytes(*disk_.peek(snapshot_names::installed(older)));
  const SnapshotId newer = must_install(*store_, sample(20)).id;
  const std::string outdated_partial = snapshot_names::partial(peer_file(sample(15)).id);
  const std::string partial = snapshot_names::partial(peer_file(sample(30)).id);
  for (const std::string& name : {snapshot_names::installed(older), outdated_partial, partial,
                                  std::string(snapshot_names::written_temporary),
                                  std::string(snapshot_names::received_temporary), std::string("log.db")})
    ASSERT_TRUE(disk_.open(name, Disk::OpenMode::create).value()->write(0, older_bytes).ok());
  store_ = open_store(disk_);
  EXPECT_THAT(disk_.names(), ElementsAre("log.db", snapshot_names::installed(newer), partial));
  EXPECT_EQ(must_have_latest(*store_)->id, newer);
}

TEST_F(FileSnapshots, AllowsOneWriterAtATime) {
  make_checks_throw();
  const auto writer = store_->begin(sample(10).position, "").value();
  EXPECT_THROW((void)store_->begin(sample(20).position, ""), CheckFailed);
}

TEST(SnapshotNames, ParsesOnlyCanonicalNames) {
  const SnapshotId id{{Index(1), Term(2)}, 3, ~0ull};
  EXPECT_EQ(snapshot_names::installed(id),
            "snapshot-0000000000000001-0000000000000002-0000000000000003-ffffffffffffffff");
  EXPECT_EQ(snapshot_names::parse_installed(snapshot_names::installed(id)), id);
  EXPECT_EQ(snapshot_names::parse_partial(snapshot_names::partial(id)), id);
  EXPECT_EQ(snapshot_names::parse_installed(snapshot_names::partial(id)), std::nullopt);
  EXPECT_EQ(snapshot_names::parse_partial(snapshot_names::installed(id)), std::nullopt);
  for (const std::string name :
       {"", "log.db", "snapshot-", snapshot_names::written_temporary,
        "snapshot-0000000000000001-0000000000000002-0000000000000003-FFFFFFFFFFFFFFFF",
        "snapshot-000000000000000x-0000000000000002-0000000000000003-ffffffffffffffff"})
    EXPECT_EQ(snapshot_names::parse_installed(name), std::nullopt) << name;
}

}  // namespace
}  // namespace vow::storage
