// A node's data directory:
//
//   node         the node's identity (identity.h)
//   log/         the Raft log (docs/internals/formats/log.md)
//   snapshots/   snapshots of the replicated state (docs/internals/formats/raft-snapshot.md)
//   history/     finished transactions and sagas (docs/internals/formats/history.md); safe to delete
//
// Each directory is locked, so only one process can use it at a time.
#pragma once

#include <memory>
#include <string>

#include "common/base/random.h"
#include "coordinator/node/state_machine.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/server/identity.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"

namespace vow::server {

class NodeStore {
 public:
  // Opens the directory. If it is new, creates it and generates a node id.
  [[nodiscard]] static storage::Result<std::unique_ptr<NodeStore>> open(const std::string& directory,
                                                                        Random random);

  [[nodiscard]] const NodeIdentity& identity() const { return identity_; }
  [[nodiscard]] bool has_cluster() const { return identity_.cluster_id != 0; }
  // Returns whether the directories of the log and the snapshots contain files, which init_cluster() would
  // remove.
  [[nodiscard]] storage::Result<bool> has_files();
  // Makes the node a cluster member by durably writing an initial snapshot of `machine` and an empty log. If
  // this is interrupted, the node has no cluster.
  [[nodiscard]] storage::Result<void> init_cluster(std::uint32_t cluster_id, std::uint32_t incarnation,
                                                   node::StateMachine& machine,
                                                   const raft::Configuration& configuration,
                                                   storage::LogPosition start = {Index(1), Term(1)});
  // Opens the log and snapshots. Requires has_cluster(). Verifies the whole log, which can be slow.
  [[nodiscard]] storage::Result<void> open_log();

  // Opens the history directory, creating it if necessary.
  [[nodiscard]] storage::Result<std::unique_ptr<storage::Disk>> open_history() const;

  [[nodiscard]] storage::SqliteLogStore& log() { return *log_; }
  [[nodiscard]] storage::FileSnapshotStore& snapshots() { return *snapshots_; }

 private:
  NodeStore() = default;
  [[nodiscard]] storage::LogLocation log_location() const {
    return {*log_disk_, directory_ + "/log/", nullptr};
  }

  std::string directory_;
  NodeIdentity identity_;
  std::unique_ptr<storage::PosixDisk> disk_;
  std::unique_ptr<storage::PosixDisk> log_disk_;
  std::unique_ptr<storage::PosixDisk> snapshot_disk_;
  std::unique_ptr<storage::SqliteLogStore> log_;
  std::unique_ptr<storage::FileSnapshotStore> snapshots_;
};

}  // namespace vow::server
