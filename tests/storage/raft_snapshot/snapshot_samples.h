// Small sample snapshots and helpers to write and read them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/raft_snapshot/file_snapshot_store.h"

namespace vow::storage {

struct SampleSnapshot {
  LogPosition position;
  std::string configuration;
  std::vector<std::string> chunks;
  bool operator==(const SampleSnapshot&) const = default;
};

// Returns a snapshot whose content depends on the index, with an empty chunk and chunks larger than a sector.
[[nodiscard]] SampleSnapshot sample(std::uint64_t index, std::uint64_t term = 3);

// These helpers fail a check if the store returns an error.
[[nodiscard]] std::unique_ptr<FileSnapshotStore> open_store(Disk& disk);
SnapshotMeta must_install(SnapshotStore& store, const SampleSnapshot& snapshot);
[[nodiscard]] std::optional<SnapshotMeta> must_have_latest(SnapshotStore& store);

[[nodiscard]] Result<SnapshotMeta> install(SnapshotStore& store, const SampleSnapshot& snapshot);
[[nodiscard]] Result<SampleSnapshot> read_back(SnapshotStore& store, const SnapshotId& id);

// A snapshot file as a peer would send it.
struct PeerFile {
  SnapshotId id;
  std::string bytes;
};
[[nodiscard]] PeerFile peer_file(const SampleSnapshot& snapshot);
// Sends the file in chunks, from the offsets that the receiver requests, until it is installed.
[[nodiscard]] Result<SnapshotMeta> send(SnapshotStore& receiver, const PeerFile& file,
                                        std::size_t chunk_bytes);

}  // namespace vow::storage
