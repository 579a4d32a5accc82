// Reads a backup and restores it to an empty data directory (docs/operate/runbooks/restore.md).
//
// The source is a snapshot file from `vow backup save`, or the data directory of a stopped member or
// standby. All of them may lack committed entries, so they are treated alike. So is the empty state that
// takes their place if nothing is left of a cluster.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "coordinator/node/boot.h"
#include "coordinator/server/serve_config.h"
#include "coordinator/service/context/replica.h"

namespace vow::server {

class Backup {
 public:
  // Verifies the whole source and loads its state.
  [[nodiscard]] static storage::Result<Backup> load(const std::string& path);
  // Verifies the checksums of a snapshot file, and loads only the cluster's identity and time. Uses little
  // memory.
  [[nodiscard]] static storage::Result<Backup> load_header(const std::string& path);
  // Returns an empty state under the ID of a lost cluster. It takes the members and the options from `config`,
  // as a new cluster does.
  [[nodiscard]] static Backup empty(std::uint32_t cluster_id, const ServeConfig& config,
                                    std::uint64_t now_ms);

  [[nodiscard]] const machine::Machine& state() const { return replica_->machine(); }
  // Returns the number of log entries of a data directory that are not known to be committed, and were left
  // out.
  [[nodiscard]] std::uint64_t skipped_entries() const { return source_.skipped; }
  // Returns a digest of the encoded state in a snapshot file, or nullopt if the source is a data directory.
  [[nodiscard]] std::optional<std::uint64_t> digest() const { return digest_; }
  // Encodes the loaded state, and returns its digest. It equals digest() if loading has changed nothing, and
  // this release wrote the file.
  [[nodiscard]] std::uint64_t reencoded_digest() const;

  // Makes `directory` the only voter of a new incarnation of the cluster, and returns its node id. Chooses
  // the node id, the incarnation and the resources in `restore`. Fails, and changes nothing, if the directory belongs to a
  // cluster.
  [[nodiscard]] storage::Result<NodeId> restore_to(const std::string& directory, machine::Restore restore);

 private:
  Backup() = default;
  [[nodiscard]] storage::Result<void> read_file(const std::string& path, bool header_only);
  [[nodiscard]] storage::Result<void> read_directory(const std::string& path);

  std::unique_ptr<services::Replica> replica_ = std::make_unique<services::Replica>();
  node::Replayed source_;
  std::optional<std::uint64_t> digest_;
};

}  // namespace vow::server
