// Asynchronous interface to the disk. The event loop never blocks: it submits jobs and later receives events.
//
// Jobs run on two lanes, each in submission order. The log lane batches many jobs into one sync. Snapshot
// jobs are slow and have their own lane so that they do not delay the log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "coordinator/node/state_machine.h"
#include "coordinator/node/transport.h"
#include "coordinator/raft/output.h"
#include "storage/log/log_store.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::node {

struct LogJob {
  raft::PersistSeq seq;
  storage::LogWrite write;
};

// Saves the state machine as the latest snapshot.
struct SaveSnapshot {
  storage::LogPosition position;
  std::string configuration;
  std::unique_ptr<StateMachine::Frozen> frozen;
  // Snapshots that are being sent to followers and must be retained. nullopt means the snapshot that is the
  // latest before this job runs.
  std::vector<std::optional<storage::SnapshotId>> in_transfer;
};
// Rebuilds the state machine from the latest snapshot.
struct LoadSnapshot {
  std::unique_ptr<StateMachine::Loader> loader;
};
// Reads a chunk of a snapshot file for a follower. Uses the latest snapshot if `id` is nullopt.
struct ReadSnapshot {
  NodeId follower;  // 0 for a backup
  std::optional<storage::SnapshotId> id;
  std::uint64_t offset = 0;
};
// Stores a chunk received from the leader.
struct ReceiveSnapshot {
  SnapshotChunk chunk;
};
using SnapshotJob = std::variant<SaveSnapshot, LoadSnapshot, ReadSnapshot, ReceiveSnapshot>;

// All log jobs up to `seq` are durable.
struct LogWritten {
  raft::PersistSeq seq;
};
// The disk is full. Nothing was written, and the jobs wait for retry_log().
struct LogFull {
  std::string message;
};
// The state of the disk is unknown, so the node must stop.
struct DiskFailed {
  storage::Error error;
};
struct SnapshotSaved {
  storage::Result<storage::SnapshotMeta> result;
};
struct SnapshotLoaded {
  storage::Result<storage::SnapshotMeta> result;  // fails only with the transient Fault::no_space
  std::unique_ptr<StateMachine::Loader> loader;
};
struct SnapshotRead {
  NodeId follower;
  std::optional<storage::SnapshotId> requested;  // the `id` of the ReadSnapshot job
  storage::SnapshotId id;
  std::uint64_t offset = 0;
  storage::Result<Payload> bytes;
};
struct SnapshotStored {
  SnapshotChunk chunk;  // with `bytes` cleared
  storage::Result<storage::ReceiveProgress> result;
};
using DiskEvent = std::variant<LogWritten, LogFull, DiskFailed, SnapshotSaved, SnapshotLoaded, SnapshotRead,
                               SnapshotStored>;

class Disk {
 public:
  virtual ~Disk() = default;
  virtual void submit(LogJob job) = 0;
  virtual void submit(SnapshotJob job) = 0;
  // Retries the pending log jobs after LogFull.
  virtual void retry_log() = 0;
};

// Executes the jobs of a lane synchronously, on a disk thread or in the simulator. Clears `jobs` on success.
[[nodiscard]] DiskEvent execute(std::vector<LogJob>& jobs, storage::LogStore& store);
[[nodiscard]] DiskEvent execute(SnapshotJob job, storage::SnapshotStore& store);
// Feeds the latest snapshot to `loader`.
[[nodiscard]] storage::Result<storage::SnapshotMeta> load_latest(storage::SnapshotStore& store,
                                                                 StateMachine::Loader& loader);

}  // namespace vow::node
