// Tests that running out of file descriptors is a transient error, like a full disk, and loses no data.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_connection.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/support/fd_exhaustion.h"
#include "tests/support/temporary_directory.h"

namespace vow::storage {
namespace {

using ::testing::HasSubstr;
using vow::testing::ScopedFdExhaustion;

Result<SnapshotMeta> save(SnapshotStore& store, std::uint64_t index) {
  auto writer = store.begin({Index(index), Term(1)}, "members");
  if (!writer) return Failure{writer.error()};
  if (auto status = (*writer)->append("state"); !status) return Failure{status.error()};
  return (*writer)->finish();
}

TEST(OpenFiles, SnapshotSucceedsAfterDescriptorsAreFreed) {
  const vow::testing::TemporaryDirectory directory;
  const auto disk = PosixDisk::open_directory(directory.path()).value();
  const auto store = FileSnapshotStore::open_on(*disk).value();
  ASSERT_TRUE(save(*store, 1).ok());
  {
    const ScopedFdExhaustion limit;
    const auto failed = save(*store, 2);
    ASSERT_FALSE(failed.ok());
    EXPECT_EQ(failed.error().fault, Fault::no_space);
    EXPECT_THAT(failed.error().message, HasSubstr("raise the limit"));
    EXPECT_EQ(store->latest().error().fault, Fault::no_space);
  }
  EXPECT_EQ(store->latest().value()->id.position.index, Index(1));
  ASSERT_TRUE(save(*store, 2).ok());
  EXPECT_EQ(store->latest().value()->id.position.index, Index(2));
}

TEST(OpenFiles, SqliteReportsNoSpace) {
  const vow::testing::TemporaryDirectory directory;
  const auto open = [&] {
    return Connection::open(directory.path() + "/log", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, nullptr);
  };
  {
    const ScopedFdExhaustion limit;
    const auto failed = open();
    ASSERT_FALSE(failed.ok());
    EXPECT_EQ(failed.error().fault, Fault::no_space);
    EXPECT_THAT(failed.error().message, HasSubstr("raise the limit"));
  }
  EXPECT_TRUE(open().ok());
}

}  // namespace
}  // namespace vow::storage
