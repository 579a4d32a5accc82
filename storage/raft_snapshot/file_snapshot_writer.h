// Writes a snapshot of the local state machine to a FileSnapshotStore. After a failure the writer can only be
// destroyed. After Fault::no_space, a new writer may be started once space is available.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "storage/raft_snapshot/file_snapshot_store.h"
#include "storage/raft_snapshot/snapshot_format.h"

namespace vow::storage {

class FileSnapshotWriter final : public SnapshotWriter {
 public:
  // Starts an empty file named snapshot_names::written_temporary.
  [[nodiscard]] static Result<std::unique_ptr<SnapshotWriter>> begin(FileSnapshotStore& store,
                                                                     LogPosition position,
                                                                     std::string_view configuration);
  ~FileSnapshotWriter() override;
  FileSnapshotWriter(const FileSnapshotWriter&) = delete;
  FileSnapshotWriter& operator=(const FileSnapshotWriter&) = delete;

  [[nodiscard]] Result<void> append(std::string_view chunk) override;
  // Returns the installed snapshot instead if the store has meanwhile received one that is at least as new.
  [[nodiscard]] Result<SnapshotMeta> finish() override;

 private:
  FileSnapshotWriter(FileSnapshotStore& store, std::unique_ptr<File> file, LogPosition position,
                     std::string_view configuration);
  [[nodiscard]] Result<void> append_record(snapshot_format::RecordKind kind, std::string_view content);
  [[nodiscard]] Result<void> write(const std::string& record);
  [[nodiscard]] Result<void> maybe_sync();

  static constexpr std::uint64_t sync_interval_bytes = 1u << 20;

  FileSnapshotStore& store_;
  std::unique_ptr<File> file_;
  LogPosition position_;
  std::string configuration_;
  std::uint64_t size_ = 0;
  std::uint64_t synced_ = 0;
  std::uint64_t checksum_ = 0;  // checksum of the last record
  snapshot_format::Totals totals_;
  bool closed_ = false;  // failed or finished
  bool installed_ = false;
};

}  // namespace vow::storage
