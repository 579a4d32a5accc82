// Compacted commit decisions: one bit for each committed transaction whose decision was dropped.
//
// Each session has a chunked bitmap of its committed sequence numbers. A chunk is dropped once all of its
// deadlines are before the horizon (decisions.h).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <unordered_map>

#include "common/base/checksum.h"
#include "common/containers/paged_array.h"
#include "common/types/xid.h"

namespace vow::txn {

class CommittedBits {
 public:
  static constexpr std::uint32_t chunk_bits = 1024;
  struct Chunk {
    std::uint32_t term = 0;
    std::uint32_t session = 0;
    std::uint32_t index = 0;            // covers sequence numbers from index * chunk_bits
    std::uint64_t max_deadline_ms = 0;  // among the transactions in this chunk
    std::array<std::uint64_t, chunk_bits / 64> bits{};
  };

  // `expiry_ms` is the deadline, or an earlier time after a time reset.
  void set(const Xid& xid, std::uint64_t expiry_ms);
  [[nodiscard]] bool contains(const Xid& xid) const;
  // Lowers the expiry time of every chunk to at most `ms`.
  void cap_expiry(std::uint64_t ms);
  // Drops the chunks whose deadlines are all before the horizon.
  void drop_before(std::uint64_t horizon_ms);

  [[nodiscard]] std::size_t bytes() const { return chunks_.size() * sizeof(Chunk); }
  // Returns the first full minute after the deadlines of the older half of the chunks. The horizon moves
  // there when the bitmaps exceed their budget. Takes at most one step per minute of deadlines.
  [[nodiscard]] std::uint64_t median_expiry_ms() const;
  [[nodiscard]] const PagedArray<Chunk>& chunks() const { return chunks_; }

  [[nodiscard]] PagedArray<Chunk>::Frozen freeze() { return chunks_.freeze(); }
  // Adds a chunk from a snapshot.
  void restore(const Chunk& chunk);

 private:
  struct Key {
    std::uint64_t term = 0;
    std::uint64_t position = 0;  // session and chunk
    bool operator==(const Key&) const = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const noexcept { return keyed_hash(key.term, key.position); }
  };
  static Key make_key(const Xid& xid);
  void add_to_histogram(std::uint64_t max_deadline_ms) { ++by_minute_[max_deadline_ms / minute_ms]; }
  void remove_from_histogram(std::uint64_t max_deadline_ms);

  static constexpr std::uint64_t minute_ms = 60'000;

  PagedArray<Chunk> chunks_;
  std::unordered_map<Key, PagedArray<Chunk>::Slot, KeyHash> index_;
  std::map<std::uint64_t, std::size_t> by_minute_;  // chunk count by the minute of max_deadline_ms
};

}  // namespace vow::txn
