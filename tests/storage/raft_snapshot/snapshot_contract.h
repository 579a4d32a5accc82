// Contract tests for storage/raft_snapshot/snapshot_store.h, instantiated for each Disk:
//
//   INSTANTIATE_TEST_SUITE_P(Posix, SnapshotContract, Values(SnapshotDiskFactory{...}), disk_name);
#pragma once

#include <functional>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "storage/raft_snapshot/file_snapshot_store.h"

namespace vow::storage {

struct SnapshotDiskFactory {
  std::string name;
  std::function<std::unique_ptr<Disk>()> make_disk;
};

inline std::string disk_name(const ::testing::TestParamInfo<SnapshotDiskFactory>& info) {
  return info.param.name;
}

class SnapshotContract : public ::testing::TestWithParam<SnapshotDiskFactory> {
 protected:
  SnapshotContract();
  // Reopens the store, as after a restart.
  void reopen();

  std::unique_ptr<Disk> disk_;
  std::unique_ptr<FileSnapshotStore> store_;
};

}  // namespace vow::storage
