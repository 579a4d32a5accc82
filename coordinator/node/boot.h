// Bootstrap of a new disk and recovery at startup.
#pragma once

#include "coordinator/node/state_machine.h"
#include "coordinator/raft/options.h"
#include "storage/log/log_store.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::node {

// Writes the initial snapshot of `machine` to an empty disk. All initial members of a cluster must pass the
// same configuration. A node that joins later passes an empty one and learns the members from the leader.
// `start` is the position after which the log of an initial member starts.
[[nodiscard]] storage::Result<void> bootstrap(storage::SnapshotStore& snapshots, StateMachine& machine,
                                              const raft::Configuration& configuration,
                                              storage::LogPosition start = {Index(1), Term(1)});

// Loads the latest snapshot into `machine`, reconciles the log with it, and reads the log.
//
// The node may have crashed between installing a received snapshot and restarting the log after it. A log
// that does not contain the snapshot's position is therefore restarted there; its later entries were never
// committed. Returns Fault::corrupt if the log starts after the snapshot, because entries are then missing.
[[nodiscard]] storage::Result<raft::RecoveredState> recover(storage::LogStore& log,
                                                            storage::SnapshotStore& snapshots,
                                                            StateMachine& machine);

// The result of replay_committed().
struct Replayed {
  storage::LogPosition position;
  raft::Configuration configuration;  // the snapshot's members, with the cluster version at `position`
  std::uint64_t skipped = 0;          // entries that are not known to be committed
};

// Loads the latest snapshot into `machine`, and applies the entries that are known to be committed. A later
// leader may have replaced the others, and reported their transactions as rolled back. Changes neither store.
[[nodiscard]] storage::Result<Replayed> replay_committed(storage::LogStore& log,
                                                         storage::SnapshotStore& snapshots,
                                                         StateMachine& machine);

}  // namespace vow::node
