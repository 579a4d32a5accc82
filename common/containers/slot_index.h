// A hash index from keys to slot numbers. It stores no keys; the caller compares them.
//
// An entry has eight bytes: the slot and part of the hash. Open addressing lets most lookups, including
// misses, touch one cache line. The index is sharded into small tables that grow and shrink independently, so
// a rehash takes microseconds.
//
// Invariant: there is no empty bucket between an entry's home bucket and its actual bucket.
#pragma once

#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include "common/base/check.h"

namespace vow {

class SlotIndex {
 public:
  using Slot = std::uint32_t;
  static constexpr Slot no_slot = ~Slot{0};
  // The memory per entry at the lowest load factor of a growing index, which is 3/8.
  static constexpr std::size_t entry_bytes = 22;

  // Returns the first slot with this hash for which `matches` is true, or no_slot.
  template <class Predicate>
  [[nodiscard]] Slot find(std::size_t hash, Predicate matches) const {
    const Table& table = tables_[table_index(hash)];
    if (table.entries.empty()) return no_slot;

    const auto tag = static_cast<std::uint32_t>(hash);
    for (std::size_t bucket = tag & table.mask();; bucket = (bucket + 1) & table.mask()) {
      const Entry& entry = table.entries[bucket];
      if (entry.slot == no_slot) return no_slot;
      if (entry.tag == tag && matches(entry.slot)) return entry.slot;
    }
  }
  // Adds a slot. Several slots may have the same hash.
  void insert(std::size_t hash, Slot slot) {
    VOW_CHECK(slot != no_slot, "the limit of {} slots is reached", no_slot);

    // Keep the load factor at most 3/4, so that every probe sequence ends at an empty bucket.
    Table& table = tables_[table_index(hash)];
    if ((table.size + 1) * 4 > table.entries.size() * 3) {
      table.resize(table.entries.empty() ? min_buckets : table.entries.size() * 2);
    }

    table.place({static_cast<std::uint32_t>(hash), slot});
    ++size_;
  }
  // Removes a slot, which must be present.
  void erase(std::size_t hash, Slot slot) {
    Table& table = tables_[table_index(hash)];
    const auto tag = static_cast<std::uint32_t>(hash);
    VOW_CHECK(!table.entries.empty(), "slot {} is not in the index", slot);

    std::size_t bucket = tag & table.mask();
    while (table.entries[bucket].slot != slot) {
      VOW_CHECK(table.entries[bucket].slot != no_slot, "slot {} is not in the index", slot);
      bucket = (bucket + 1) & table.mask();
    }
    table.vacate(bucket);
    --size_;

    const bool is_sparse = table.size * 4 < table.entries.size();
    if (is_sparse && table.entries.size() > min_buckets) table.resize(table.entries.size() / 2);
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Entry {
    std::uint32_t tag = 0;  // the lower half of the hash
    Slot slot = no_slot;
  };
  struct Table {
    std::vector<Entry> entries;  // the size is a power of two; the load factor is at most 3/4
    std::size_t size = 0;

    [[nodiscard]] std::size_t mask() const { return entries.size() - 1; }
    void place(const Entry& entry) {
      std::size_t bucket = entry.tag & mask();
      while (entries[bucket].slot != no_slot) bucket = (bucket + 1) & mask();
      entries[bucket] = entry;
      ++size;
    }
    // Backward-shift deletion, which preserves the invariant.
    void vacate(std::size_t hole) {
      for (std::size_t bucket = (hole + 1) & mask(); entries[bucket].slot != no_slot;
           bucket = (bucket + 1) & mask()) {
        // An entry may fill the hole only if that does not move it before its home bucket.
        const std::size_t home_distance = (bucket - entries[bucket].tag) & mask();
        const std::size_t hole_distance = (bucket - hole) & mask();
        if (home_distance < hole_distance) continue;
        entries[hole] = entries[bucket];
        hole = bucket;
      }

      entries[hole] = {};
      --size;
    }
    void resize(std::size_t buckets) {
      const auto old = std::exchange(entries, std::vector<Entry>(buckets));
      size = 0;
      for (const Entry& entry : old) {
        if (entry.slot != no_slot) place(entry);
      }
    }
  };
  static constexpr std::size_t min_buckets = 16;
  // Small enough for the table headers to stay in the CPU cache.
  static constexpr std::size_t table_count = 128;
  // Uses different hash bits from those that select the bucket.
  static std::size_t table_index(std::size_t hash) { return hash >> 40 & (table_count - 1); }

  std::array<Table, table_count> tables_;
  std::size_t size_ = 0;
};

}  // namespace vow
