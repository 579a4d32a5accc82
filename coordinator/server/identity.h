// The file `node`, which identifies the owner of a data directory. It is written when the directory is
// created, and again when the node joins a cluster.
//
//    absent ──first start──▶ node id ──log and initial snapshot are durable──▶ node id, cluster id
//
// If the file has no cluster id, all other contents of the directory are leftovers of an interrupted start.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/ids.h"
#include "storage/disk/disk.h"

namespace vow::server {

struct NodeIdentity {
  NodeId node;
  // 0 until the node belongs to a cluster.
  std::uint32_t cluster_id = 0;
  std::uint32_t incarnation = 0;
  bool operator==(const NodeIdentity&) const = default;
};

// Returns nullopt for a new directory, and an error if the file is corrupt.
[[nodiscard]] storage::Result<std::optional<NodeIdentity>> load_identity(storage::Disk& disk);
// Replaces the file atomically and durably.
[[nodiscard]] storage::Result<void> save_identity(storage::Disk& disk, const NodeIdentity& identity);

}  // namespace vow::server
