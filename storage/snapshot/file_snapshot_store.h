// Snapshots as files on a Disk; the format is in docs/formats/snapshot.md, the names in snapshot_names.h.
//
// How a snapshot becomes installed, and what a crash leaves at each step
//
//   written under a temporary name       a stray temporary, removed when the store is next opened
//   file synced                          the same
//   renamed to its final name            either the older snapshot or this one
//   directory synced: it is installed    this one
//   older ones removed                   this one; older ones that reappear are removed when next opened
//
// Older ones that are kept for peers are removed later. Only their raw bytes are still read.
//
// Opening syncs the directory before it removes anything, since a process that died after the rename may have
// left a name that only the page cache knows.
//
// A received file that is complete and verified is renamed before it is synced, so that it no longer counts
// as a partial one. If that sync fails, its pages count as clean, and a later process must not take the file
// up and believe a second sync.
//
// latest() verifies the header and the footer, and that they match the file's name. SnapshotReader::next()
// verifies what lies between as it is read, and a received file is verified as a whole before it is
// installed. read_raw() verifies nothing: the peer does.
//
// A damaged snapshot stays the latest, and is reported as damaged, until a newer one or the same file
// replaces it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/disk.h"
#include "storage/snapshot/partial_snapshot.h"
#include "storage/snapshot/snapshot_store.h"

namespace vow::storage {

class FileSnapshotStore final : public SnapshotStore {
 public:
  // The disk must outlive the store, and the store its writers.
  [[nodiscard]] static Result<std::unique_ptr<FileSnapshotStore>> open_on(Disk& disk);

  [[nodiscard]] Result<std::optional<SnapshotMeta>> latest() override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotReader>> open(const SnapshotId& id) override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> begin(LogPosition at,
                                                              std::string_view configuration) override;
  [[nodiscard]] Result<std::string> read_raw(const SnapshotId& id, std::uint64_t offset,
                                             std::size_t bytes_max) override;
  void keep(const std::vector<std::optional<SnapshotId>>& sent) override;
  [[nodiscard]] Result<Received> receive(const SnapshotId& id, std::uint64_t offset,
                                         std::string_view bytes) override;

 private:
  friend class FileSnapshotWriter;
  explicit FileSnapshotStore(Disk& disk) : disk_(disk) {}

  [[nodiscard]] Result<void> clean_up();
  // The newest, or kept for a peer.
  [[nodiscard]] bool is_needed(const SnapshotId& id) const;
  [[nodiscard]] Result<std::unique_ptr<File>> open_installed(const SnapshotId& id);
  // The installed snapshot that makes this one unnecessary, verified as a whole. None if this one is newer,
  // or is the same file and repairs a damaged one.
  [[nodiscard]] Result<std::optional<SnapshotMeta>> superseding(const SnapshotId& id);
  // Drops the partial file of any other snapshot.
  [[nodiscard]] Result<void> take_up_partial(const SnapshotId& id);
  [[nodiscard]] Result<Received> install_partial();
  // Installs the file that has this temporary name.
  [[nodiscard]] Result<void> install(File& file, const std::string& temporary, const SnapshotId& id);
  void remove_outdated();
  void drop_partial();

  Disk& disk_;
  std::optional<SnapshotId> newest_;  // installed; its file may be damaged
  std::vector<SnapshotId> kept_;      // for peers; may hold the newest one, too
  std::optional<PartialSnapshot> partial_;
  bool writing_ = false;
};

}  // namespace vow::storage
