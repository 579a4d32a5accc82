// Verifying reader for snapshot files. Data is returned only after its chained checksum has been verified.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/disk/disk.h"
#include "storage/raft_snapshot/snapshot_format.h"
#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage {

// A sequential scan of the header, the chunks and the footer. The file must outlive the scan.
class SnapshotScan {
 public:
  // Verifies the header. The name is used only in error messages.
  [[nodiscard]] static Result<SnapshotScan> begin(File& file, std::string name);

  // Returns the next chunk, or nullopt after verifying the footer and that the file ends there.
  [[nodiscard]] Result<std::optional<std::string>> next();

  // Returns the number of bytes verified so far.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  // Returns the snapshot's metadata. Requires that next() has reached the end.
  [[nodiscard]] SnapshotMeta meta() const;
  [[nodiscard]] LogPosition log_position() const { return log_position_; }
  [[nodiscard]] const std::string& configuration() const { return configuration_; }

 private:
  SnapshotScan(File& file, std::string name) : file_(&file), name_(std::move(name)) {}
  [[nodiscard]] Result<void> read_header();
  [[nodiscard]] Result<std::string> read_chunk(const std::string& frame);
  [[nodiscard]] Result<void> read_footer();
  // Reads exactly `bytes` bytes after the verified prefix.
  [[nodiscard]] Result<std::string> peek(std::size_t bytes);
  void accept(std::string_view record);
  [[nodiscard]] Failure<Error> corruption_here(std::string_view reason) const;

  File* file_;
  std::string name_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t checksum_ = 0;  // the last verified checksum
  snapshot_format::Totals totals_;
  LogPosition log_position_;
  std::string configuration_;
};

// Reads the whole file. Returns Fault::corrupt unless it is exactly the snapshot `id`.
[[nodiscard]] Result<SnapshotMeta> verify_file(File& file, const SnapshotId& id);
// Verifies the header and the footer, and that the size, position and digest match `id`. Corruption of the
// chunks is left for next() to detect.
[[nodiscard]] Result<SnapshotMeta> verify_header_and_footer(File& file, const SnapshotId& id);

}  // namespace vow::storage
