// Bootstrap of a new disk and recovery at startup.
#pragma once

#include "coordinator/node/state_machine.h"
#include "coordinator/raft/options.h"
#include "storage/log/log_store.h"
#include "storage/snapshot/snapshot_store.h"

namespace vow::node {

// Writes the initial snapshot of `machine` to an empty disk. All initial members of a cluster must pass the
// same configuration. A node that joins later passes an empty one and learns the members from the leader.
[[nodiscard]] storage::Result<void> bootstrap(storage::SnapshotStore& snapshots, StateMachine& machine,
                                              const raft::Configuration& configuration);

// Loads the latest snapshot into `machine`, reconciles the log with it, and reads the log.
//
// The node may have crashed between installing a received snapshot and restarting the log after it. A log
// that does not contain the snapshot's position is therefore restarted there; its later entries were never
// committed. Returns Fault::corrupt if the log starts after the snapshot, because entries are then missing.
[[nodiscard]] storage::Result<raft::RecoveredState> recover(storage::LogStore& log,
                                                            storage::SnapshotStore& snapshots,
                                                            StateMachine& machine);

}  // namespace vow::node
