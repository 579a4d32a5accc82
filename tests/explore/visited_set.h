// The set of visited states, stored as 128-bit hashes. With 10^9 states, the probability of a collision is
// about 10^-21.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "common/base/checksum.h"

namespace vow::explore {

class VisitedSet {
 public:
  VisitedSet() : slots_(1u << 16) {}

  // Returns true if the state was not visited before.
  bool insert(std::string_view bytes) {
    Hash hash{checksum(bytes), checksum(bytes, 0x9e3779b97f4a7c15)};
    if (hash == Hash()) hash.high = 1;
    if ((size_ + 1) * 4 > slots_.size() * 3) grow();
    const bool is_new = put(slots_, hash);
    size_ += is_new ? 1 : 0;
    return is_new;
  }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  struct Hash {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    bool operator==(const Hash&) const = default;
  };
  static bool put(std::vector<Hash>& slots, const Hash& hash) {
    std::size_t index = hash.low & (slots.size() - 1);
    while (slots[index] != Hash()) {
      if (slots[index] == hash) return false;
      index = (index + 1) & (slots.size() - 1);
    }
    slots[index] = hash;
    return true;
  }
  void grow() {
    std::vector<Hash> larger(slots_.size() * 2);
    for (const Hash& hash : slots_) {
      if (hash != Hash()) put(larger, hash);
    }
    slots_ = std::move(larger);
  }

  std::vector<Hash> slots_;  // the size is a power of two; a zero hash is a free slot
  std::uint64_t size_ = 0;
};

}  // namespace vow::explore
