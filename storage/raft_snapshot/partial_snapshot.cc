#include "storage/raft_snapshot/partial_snapshot.h"

#include "storage/raft_snapshot/snapshot_names.h"
#include "storage/raft_snapshot/snapshot_scan.h"

namespace vow::storage {
namespace {

// Returns the length of the prefix that consists of intact records of snapshot `id`.
Result<std::uint64_t> intact_bytes(File& file, const SnapshotId& id) {
  auto scan = SnapshotScan::begin(file, snapshot_names::partial(id));
  if (!scan.ok()) {
    if (scan.error().fault == Fault::failed) return Failure{scan.error()};
    return std::uint64_t{0};
  }
  if (scan->log_position() != id.position) return std::uint64_t{0};

  // The prefix ends at the first invalid record. Only an I/O error is a failure.
  for (;;) {
    const auto chunk = scan->next();
    if (!chunk.ok() && chunk.error().fault == Fault::failed) return Failure{chunk.error()};
    if (!chunk.ok() || !chunk->has_value()) break;
  }
  return scan->offset() <= id.size ? scan->offset() : 0;
}

}  // namespace

Result<PartialSnapshot> PartialSnapshot::resume(Disk& disk, const SnapshotId& id) {
  auto file = disk.open(snapshot_names::partial(id), Disk::OpenMode::create);
  if (!file.ok()) return Failure{file.error()};
  PartialSnapshot partial(id, std::move(file).value());

  const auto intact = intact_bytes(*partial.file_, id);
  if (!intact.ok()) return Failure{intact.error()};
  if (auto truncated = partial.file_->truncate(*intact); !truncated.ok()) return Failure{truncated.error()};
  partial.size_ = *intact;
  return partial;
}

Result<void> PartialSnapshot::append(std::string_view bytes) {
  const std::string_view accepted = bytes.substr(0, id_.size - size_);
  auto written = file_->write(size_, accepted);
  if (written.ok()) size_ += accepted.size();
  return written;
}

}  // namespace vow::storage
