// Reads a snapshot file and trusts nothing in it. Bytes are returned only after their checksum, which is
// chained to everything before it, has been verified.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/disk/disk.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/snapshot_store.h"

namespace vow::storage {

// From the header over the chunks to the footer. The file must outlive the scan.
class SnapshotScan {
 public:
  // Verifies the header. The name is only used in messages.
  [[nodiscard]] static Result<SnapshotScan> begin(File& file, std::string name);

  // The next chunk; none once the footer has been verified and the file ends there.
  [[nodiscard]] Result<std::optional<std::string>> next();

  // Every byte before this one has been verified.
  [[nodiscard]] std::uint64_t position() const { return position_; }
  // What the file is. To be called only after next() has found the end.
  [[nodiscard]] SnapshotMeta meta() const;
  [[nodiscard]] LogPosition at() const { return at_; }
  [[nodiscard]] const std::string& configuration() const { return configuration_; }

 private:
  SnapshotScan(File& file, std::string name) : file_(&file), name_(std::move(name)) {}
  [[nodiscard]] Result<void> read_header();
  [[nodiscard]] Result<std::string> read_chunk(const std::string& frame);
  [[nodiscard]] Result<void> read_footer();
  // Reads exactly this many bytes after the verified ones.
  [[nodiscard]] Result<std::string> peek(std::size_t bytes);
  void accept(std::string_view record);
  [[nodiscard]] Failure<Error> damage(std::string_view what) const;

  File* file_;
  std::string name_;
  std::uint64_t size_ = 0;
  std::uint64_t position_ = 0;
  std::uint64_t checksum_ = 0;  // the last one verified
  snapshot_format::Totals totals_;
  LogPosition at_;
  std::string configuration_;
};

// Reads all of it. Fault::damaged unless it is, byte for byte, the file that the id names.
[[nodiscard]] Result<SnapshotMeta> verify_whole(File& file, const SnapshotId& id);
// Reads the header and the footer, and checks that size, position and digest are those of the id. Damage
// between the two is left for next() to find.
[[nodiscard]] Result<SnapshotMeta> verify_ends(File& file, const SnapshotId& id);

}  // namespace vow::storage
