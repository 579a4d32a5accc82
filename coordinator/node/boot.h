// Prepares a new disk, and reads from a disk what a node starts with.
#pragma once

#include "coordinator/node/state_machine.h"
#include "coordinator/raft/options.h"
#include "storage/log/log_store.h"
#include "storage/snapshot/snapshot_store.h"

namespace vow::node {

// Writes a first snapshot, of the machine as it is, to a new and empty disk. The first nodes of a cell all
// begin with the same configuration. A node that joins later begins with an empty one, and learns.
[[nodiscard]] storage::Result<void> bootstrap(storage::SnapshotStore& snapshots, StateMachine& machine,
                                              const raft::Configuration& configuration);

// Loads the newest snapshot into `machine`, brings the log into agreement with it, and reads it.
//
// A crash may have come between installing a received snapshot and restarting the log after it. So a log that
// does not hold the snapshot's position is restarted there; what it held beyond was never committed. A log
// that begins after the newest snapshot has lost entries: Fault::damaged.
[[nodiscard]] storage::Result<raft::Restored> recover(storage::LogStore& log,
                                                      storage::SnapshotStore& snapshots,
                                                      StateMachine& machine);

}  // namespace vow::node
