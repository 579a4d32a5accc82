// An append-only series of files that contain blocks of entries (docs/internals/formats/history.md). The oldest files
// are removed when the series exceeds its size or age limit.
//
// Writes are not synced. A power loss may lose the tail, and checksums detect a torn block.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "storage/disk/disk.h"

namespace vow::history {

struct Block {
  Index applied;  // the last log index that the history covers
  // Bounds on the timestamps of the entries.
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;
  std::string entries;
};

class FileSeries {
 public:
  struct Options {
    std::string name;
    std::uint64_t max_bytes = 0;
    std::uint64_t file_bytes = 16u << 20;
  };
  // Opens the series, and truncates the last file after its last intact block.
  [[nodiscard]] static storage::Result<FileSeries> open(storage::Disk& disk, Options options);

  // Visits the entries of all intact blocks without modifying the series. Returns the names of the damaged
  // files.
  [[nodiscard]] static storage::Result<std::vector<std::string>> salvage(
      storage::Disk& disk, const std::string& name, std::uint64_t since_ms,
      const std::function<void(std::string_view entries)>& visit);

  // Returns the log index of the last block.
  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] std::uint64_t last_ms() const { return last_ms_; }
  // Returns the timestamp of the oldest entry, or 0 if the series is empty.
  [[nodiscard]] std::uint64_t first_ms() const { return files_.empty() ? 0 : files_.front().first_ms; }
  // Returns true if older entries have been removed.
  [[nodiscard]] bool is_trimmed() const { return !files_.empty() && files_.front().number > 1; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  [[nodiscard]] storage::Result<void> append(const Block& block);
  // Removes the files whose entries are all older than `ms`.
  [[nodiscard]] storage::Result<void> remove_before(std::uint64_t ms);
  // read_reverse() visits the blocks that overlap the time range, newest first, until the visitor returns
  // false. `first_ms` is a lower bound on the timestamps in the block.
  using Visitor = std::function<bool(std::uint64_t first_ms, std::string_view entries)>;
  [[nodiscard]] storage::Result<void> read_reverse(std::uint64_t since_ms, std::uint64_t until_ms,
                                                   const Visitor& visit) const;

 private:
  // A run of consecutive blocks. A search reads only the extents that overlap its time range.
  struct Extent {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
    std::uint64_t first_ms = 0;
    std::uint64_t last_ms = 0;
  };
  struct FileInfo {
    std::uint64_t number = 0;
    std::uint64_t first_ms = 0;
    std::uint64_t size = 0;
    mutable std::vector<Extent> extents{};  // built on first read for files that predate this process

    void index_block(std::uint64_t bytes, std::uint64_t from_ms, std::uint64_t to_ms) const;
  };
  FileSeries(storage::Disk& disk, Options options) : disk_(&disk), options_(std::move(options)) {}
  [[nodiscard]] std::string file_name(std::uint64_t number) const;
  [[nodiscard]] storage::Result<void> add(std::uint64_t number);
  [[nodiscard]] storage::Result<void> start_file(std::uint64_t first_ms);
  [[nodiscard]] storage::Result<void> remove_oldest();

  storage::Disk* disk_;
  Options options_;
  std::deque<FileInfo> files_;
  std::unique_ptr<storage::File> active_file_;  // null if the next block starts a new file
  std::uint64_t bytes_ = 0;
  Index applied_;
  std::uint64_t last_ms_ = 0;
};

}  // namespace vow::history
