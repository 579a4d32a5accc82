// The received prefix of a peer's snapshot file, stored under a name that contains the snapshot ID.
//
// Received bytes are not synced. Instead, resuming after a restart verifies the file and keeps only intact
// records, so a power loss merely causes some bytes to be sent again.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "storage/disk/disk.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage {

class PartialSnapshot {
 public:
  // Opens the existing partial file for `id`, or creates one.
  [[nodiscard]] static Result<PartialSnapshot> resume(Disk& disk, const SnapshotId& id);

  [[nodiscard]] const SnapshotId& id() const { return id_; }
  // Returns the number of bytes received, which is the offset of the next byte.
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] bool is_complete() const { return size_ == id_.size; }
  // Ignores bytes beyond the snapshot's size. On failure, size() is unchanged.
  [[nodiscard]] Result<void> append(std::string_view bytes);
  [[nodiscard]] File& file() { return *file_; }

 private:
  PartialSnapshot(const SnapshotId& id, std::unique_ptr<File> file) : id_(id), file_(std::move(file)) {}

  SnapshotId id_;
  std::unique_ptr<File> file_;
  std::uint64_t size_ = 0;
};

}  // namespace vow::storage
