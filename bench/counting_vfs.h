// A SQLite VFS wrapper that counts syncs by purpose.
#pragma once

#include <cstdint>

namespace vow::bench {

struct SyncCounts {
  std::uint64_t commits = 0;      // WAL syncs after frames were written
  std::uint64_t headers = 0;      // WAL syncs after the header was rewritten
  std::uint64_t checkpoints = 0;  // database syncs, and WAL syncs before a checkpoint

  [[nodiscard]] std::uint64_t total() const { return commits + headers + checkpoints; }
  SyncCounts operator-(const SyncCounts& other) const {
    return {commits - other.commits, headers - other.headers, checkpoints - other.checkpoints};
  }
};

inline constexpr const char* counting_vfs_name = "counting";

void register_counting_vfs();
[[nodiscard]] SyncCounts sync_counts();

}  // namespace vow::bench
