// A SnapshotStore that keeps snapshots as files on a Disk. See docs/internals/formats/raft-snapshot.md for the format and
// snapshot_names.h for the file names.
//
//   Installation step                 State after a crash
//   write under a temporary name      a temporary file, which the next open removes
//   sync the file                     the same
//   rename to the final name          either the old snapshot or the new one
//   sync the directory (installed)    the new snapshot
//   remove older snapshots            the new snapshot; the next open removes old files that reappear
//
// Older snapshots that are retained for peers are removed later. They are accessible only through read_raw().
//
// Opening syncs the directory before removing anything, because a process that died after the rename may have
// left a name that exists only in the page cache.
//
// A complete and verified received file is renamed before it is synced, so that it is no longer a partial
// file. If the sync fails, its pages are marked clean, and a later process must not resume the file and trust
// a second sync.
//
// latest() verifies the header, the footer, and that they match the file name. SnapshotReader::next()
// verifies each chunk as it is read. A received file is fully verified before installation. read_raw() leaves
// verification to the peer.
//
// A corrupt snapshot remains the latest, and is reported as corrupt, until a newer snapshot or an intact copy
// replaces it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/disk.h"
#include "storage/raft_snapshot/partial_snapshot.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage {

class FileSnapshotStore final : public SnapshotStore {
 public:
  // The disk must outlive the store, and the store must outlive its writers.
  [[nodiscard]] static Result<std::unique_ptr<FileSnapshotStore>> open_on(Disk& disk);

  [[nodiscard]] Result<std::optional<SnapshotMeta>> latest() override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotReader>> open(const SnapshotId& id) override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> begin(LogPosition position,
                                                              std::string_view configuration) override;
  [[nodiscard]] Result<std::string> read_raw(const SnapshotId& id, std::uint64_t offset,
                                             std::size_t max_bytes) override;
  void retain(const std::vector<std::optional<SnapshotId>>& in_transfer) override;
  [[nodiscard]] Result<ReceiveProgress> receive(const SnapshotId& id, std::uint64_t offset,
                                                std::string_view bytes) override;

 private:
  friend class FileSnapshotWriter;
  explicit FileSnapshotStore(Disk& disk) : disk_(disk) {}

  [[nodiscard]] Result<void> clean_up();
  // Returns true if the snapshot is the latest or is retained for a peer.
  [[nodiscard]] bool is_needed(const SnapshotId& id) const;
  [[nodiscard]] Result<std::unique_ptr<File>> open_installed(const SnapshotId& id);
  // Returns the installed snapshot, fully verified, if it makes `id` redundant. Returns nullopt if `id` is
  // newer, or is the same snapshot and can replace a corrupt file.
  [[nodiscard]] Result<std::optional<SnapshotMeta>> find_superseding(const SnapshotId& id);
  // Opens or creates the partial file for `id` and removes all other partial files.
  [[nodiscard]] Result<void> resume_partial(const SnapshotId& id);
  [[nodiscard]] Result<ReceiveProgress> install_partial();
  // Installs the file named `temporary`.
  [[nodiscard]] Result<void> install(File& file, const std::string& temporary, const SnapshotId& id);
  void remove_outdated();
  void drop_partial();

  Disk& disk_;
  std::optional<SnapshotId> newest_;  // installed, but its file may be corrupt
  std::vector<SnapshotId> retained_;  // retained for peers; may include newest_
  std::optional<PartialSnapshot> partial_;
  bool writing_ = false;
};

}  // namespace vow::storage
