// The contents of a simulated file, with power-loss semantics.
//
// `bytes_` is the page cache, and `changes_` is the undo log since the last sync. The cost of a write is
// proportional to its own size, not the file's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/random.h"

namespace vow::testing {

// The durability of a change in the page cache.
enum class SyncState : std::uint8_t {
  pending,    // not synced yet
  abandoned,  // its sync failed; the kernel marked it clean, so later syncs skip it
  durable,    // synced, but kept in the undo log because it follows an abandoned change
};

class FileImage {
 public:
  // The unit of atomic writes.
  static constexpr std::uint64_t sector_bytes = 512;

  [[nodiscard]] const std::string& bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t size() const { return bytes_.size(); }
  [[nodiscard]] std::string read(std::uint64_t offset, std::size_t bytes) const;

  void write(std::uint64_t offset, std::string_view bytes);
  void truncate(std::uint64_t size);
  void sync();
  // Records a failed sync: pending changes stay visible but are abandoned.
  void abandon_pending();
  // Keeps each non-durable sector and size change with probability `survival`. Gaps read as zeros.
  void lose_power(Random& random, double survival);
  // Flips a visible bit. A power loss undoes the flip if it reverts a pending write to that bit.
  void flip_bit(std::uint64_t bit);

 private:
  struct Change {
    bool truncation = false;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    std::uint64_t size_before = 0;
    std::uint64_t size_after = 0;
    std::string before;  // the overwritten or truncated bytes, starting at `offset`
    SyncState state = SyncState::pending;
  };

  void undo(const Change& change);
  [[nodiscard]] std::string affected_sectors(const Change& change) const;
  void overwrite(std::uint64_t offset, std::string_view bytes);

  std::string bytes_;
  std::vector<Change> changes_;  // oldest first
};

}  // namespace vow::testing
