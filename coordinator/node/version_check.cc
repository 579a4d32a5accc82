#include "coordinator/node/version_check.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/errors/codes.h"
#include "storage/disk/memory_disk.h"
#include "storage/raft_snapshot/snapshot_scan.h"

namespace vow::node {

std::uint32_t version_of_configuration(std::string_view encoded) { return ByteReader(encoded).u32(); }

std::uint32_t version_of_entries(std::span<const storage::Entry> entries) {
  std::uint32_t version = 0;
  for (const storage::Entry& entry : entries) {
    if (entry.kind == storage::EntryKind::configuration)
      version = std::max(version, version_of_configuration(entry.payload.view()));
  }
  return version;
}

std::uint32_t version_of_snapshot(std::string_view start) {
  storage::MemoryDisk disk;
  const auto file = disk.open("start", storage::Disk::OpenMode::create);
  if (!file || !(*file)->write(0, start)) return 0;
  const auto scan = storage::SnapshotScan::begin(**file, "start");
  return scan ? version_of_configuration(scan->configuration()) : 0;
}

storage::Result<void> check_version(std::string_view subject, std::uint32_t found, std::uint32_t supported) {
  if (found <= supported) return {};
  return storage::failure(
      storage::Fault::wrong_version,
      fmt::format("{} has cluster version {}, but this binary supports at most version {}; install the newer "
                  "release, because a finalized upgrade cannot be rolled back",
                  subject, found, supported),
      codes::data_from_a_newer_version);
}

}  // namespace vow::node
