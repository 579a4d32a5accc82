// A node's data directory:
//
//   node         whose it is (identity.h)
//   log/         the log of consensus (docs/formats/log.md)
//   snapshots/   of the replicated state (docs/formats/snapshot.md)
//   history/     what has ended, for people (docs/formats/history.md). It may be removed
//
// Only one process can use it at a time: each of the directories is locked.
#pragma once

#include <memory>
#include <string>

#include "coordinator/common/base/random.h"
#include "coordinator/node/state_machine.h"
#include "coordinator/raft/configuration.h"
#include "coordinator/server/identity.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/snapshot/file_snapshot_store.h"

namespace vow::server {

class NodeStore {
 public:
  // Makes the directory if there is none, and draws an id for a new one.
  [[nodiscard]] static storage::Result<std::unique_ptr<NodeStore>> open(const std::string& directory,
                                                                        Random random);

  [[nodiscard]] const NodeIdentity& identity() const { return identity_; }
  [[nodiscard]] bool has_cell() const { return identity_.cell != 0; }
  // Makes the node a member of a cell: writes a first snapshot, of `machine` as it is, and an empty log. This
  // is durable when it returns; until then the node has no cell.
  [[nodiscard]] storage::Result<void> begin(std::uint32_t cell, std::uint32_t incarnation,
                                            node::StateMachine& machine,
                                            const raft::Configuration& configuration);
  // Opens log and snapshots; the node must have a cell. Verifies all of the log, which takes a while.
  [[nodiscard]] storage::Result<void> open_log();

  // The directory of the history, made if there is none.
  [[nodiscard]] storage::Result<std::unique_ptr<storage::Disk>> open_history() const;

  [[nodiscard]] storage::SqliteLogStore& log() { return *log_; }
  [[nodiscard]] storage::FileSnapshotStore& snapshots() { return *snapshots_; }

 private:
  NodeStore() = default;
  [[nodiscard]] storage::LogPlace log_place() const { return {*log_disk_, directory_ + "/log/", nullptr}; }
  [[nodiscard]] storage::Identity log_identity() const { return {CellId(identity_.cell), identity_.node}; }

  std::string directory_;
  NodeIdentity identity_;
  std::unique_ptr<storage::PosixDisk> disk_;
  std::unique_ptr<storage::PosixDisk> log_disk_;
  std::unique_ptr<storage::PosixDisk> snapshot_disk_;
  std::unique_ptr<storage::SqliteLogStore> log_;
  std::unique_ptr<storage::FileSnapshotStore> snapshots_;
};

}  // namespace vow::server
