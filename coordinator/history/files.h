// A series of files with blocks of entries, which only grows at its end. When it is too large or too old, its first files are
// removed. docs/formats/history.md has the format.
//
// Nothing waits for the disk to sync: after a loss of power the end may be missing, and is noticed by its checksum.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/common/base/ids.h"
#include "storage/disk/disk.h"

namespace vow::history {

struct Block {
  Index applied;  // the last entry of the log that counts as kept
  // Times of its entries: none is older than the first or newer than the last.
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;
  std::string entries;
};

class Files {
 public:
  struct Options {
    std::string name;
    std::uint64_t bytes_max = 0;
    std::uint64_t file_bytes = 16u << 20;
  };
  // A file whose end is damaged is used up to there.
  [[nodiscard]] static storage::Result<Files> open(storage::Disk& disk, Options options);

  // Of what was kept before: the last block's.
  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] std::uint64_t last_ms() const { return last_ms_; }
  // When the oldest entry was made; 0: there is none.
  [[nodiscard]] std::uint64_t first_ms() const { return files_.empty() ? 0 : files_.front().first_ms; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  [[nodiscard]] storage::Result<void> append(const Block& block);
  // Removes files whose entries are all older.
  [[nodiscard]] storage::Result<void> remove_before(std::uint64_t ms);
  // Reads the entries of the blocks that may have some of this time, the latest first, until `each` returns false. It is also told
  // that none of them is older than this.
  using Each = std::function<bool(std::uint64_t first_ms, std::string_view entries)>;
  [[nodiscard]] storage::Result<void> read_back(std::uint64_t since_ms, std::uint64_t until_ms,
                                                const Each& each) const;

 private:
  // Blocks that follow one another. A search reads only those parts of a file whose time it wants.
  struct Part {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
    std::uint64_t first_ms = 0;
    std::uint64_t last_ms = 0;
  };
  struct One {
    std::uint64_t number = 0;
    std::uint64_t first_ms = 0;
    std::uint64_t size = 0;
    mutable std::vector<Part> parts{};  // of a file from before this start: empty until it is first read

    void note_block(std::uint64_t bytes, std::uint64_t from_ms, std::uint64_t to_ms) const;
  };
  Files(storage::Disk& disk, Options options) : disk_(&disk), options_(std::move(options)) {}
  [[nodiscard]] std::string name_of(std::uint64_t number) const;
  [[nodiscard]] storage::Result<void> add(std::uint64_t number);
  [[nodiscard]] storage::Result<void> begin_file(std::uint64_t first_ms);
  [[nodiscard]] storage::Result<void> remove_first();

  storage::Disk* disk_;
  Options options_;
  std::deque<One> files_;
  std::unique_ptr<storage::File> last_;  // null: the next block begins a file
  std::uint64_t bytes_ = 0;
  Index applied_;
  std::uint64_t last_ms_ = 0;
};

}  // namespace vow::history
