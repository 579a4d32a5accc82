// The set of visited states, stored as 128-bit hashes. With 10^9 states, the probability of a collision is
// about 10^-21.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "coordinator/common/base/checksum.h"

namespace vow::explore {

class Seen {
 public:
  Seen() : places_(1u << 16) {}

  // Returns true if the state was not visited before.
  bool insert(std::string_view bytes) {
    Hash hash{checksum(bytes), checksum(bytes, 0x9e3779b97f4a7c15)};
    if (hash == Hash()) hash.high = 1;
    if ((size_ + 1) * 4 > places_.size() * 3) grow();
    const bool is_new = put(places_, hash);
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
  static bool put(std::vector<Hash>& places, const Hash& hash) {
    std::size_t at = hash.low & (places.size() - 1);
    while (places[at] != Hash()) {
      if (places[at] == hash) return false;
      at = (at + 1) & (places.size() - 1);
    }
    places[at] = hash;
    return true;
  }
  void grow() {
    std::vector<Hash> larger(places_.size() * 2);
    for (const Hash& hash : places_) {
      if (hash != Hash()) put(larger, hash);
    }
    places_ = std::move(larger);
  }

  std::vector<Hash> places_;  // the size is a power of two; a zero hash is a free slot
  std::uint64_t size_ = 0;
};

}  // namespace vow::explore
