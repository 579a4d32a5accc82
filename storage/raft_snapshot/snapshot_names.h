// File names of the snapshot store. A name contains the snapshot ID, so files can be identified after a
// crash, and a file that does not match its name is known to be corrupt.
#pragma once

#include <optional>
#include <string>

#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage::snapshot_names {

// Temporary files, which are discarded after a crash.
inline constexpr const char* written_temporary = "snapshot-written.tmp";
inline constexpr const char* received_temporary = "snapshot-received.tmp";

[[nodiscard]] std::string installed(const SnapshotId& id);
// Returns the name of a partially received snapshot.
[[nodiscard]] std::string partial(const SnapshotId& id);

[[nodiscard]] std::optional<SnapshotId> parse_installed(const std::string& name);
[[nodiscard]] std::optional<SnapshotId> parse_partial(const std::string& name);

}  // namespace vow::storage::snapshot_names
