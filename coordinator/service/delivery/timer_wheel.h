// Records that back off, by the moment at which they are due. Adding one, taking one out and the passing of
// time while nothing is due cost the same however many there are.
//
// A step of the wheel holds the records that are due within it. Steps are used again in each round, so a step
// may also hold records of a later round. Those stay.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "coordinator/service/delivery/intrusive_list.h"

namespace vow::services {

class BackoffWheel {
 public:
  static constexpr std::uint64_t step_ms = 16;

  // Records are added for at most this long. A round is twice as long, so that a caller that lags behind
  // seldom meets records of the next round.
  explicit BackoffWheel(std::uint64_t longest_ms) : steps_(2 * (longest_ms / step_ms) + 2) {}

  // Due at its when_ms, or up to a step later.
  void add(UndeliveredTable& table, Slot slot) {
    step_of(table[slot].when_ms).push_back(table, slot);
    ++size_;
  }
  void erase(UndeliveredTable& table, Slot slot) {
    step_of(table[slot].when_ms).erase(table, slot);
    --size_;
  }
  // Takes out each record that is due and hands it to `due`, which may add others, and returns whether to go
  // on. What is left then is due at the next call.
  template <class Due>
  void advance(UndeliveredTable& table, std::uint64_t now_ms, Due due) {
    const std::uint64_t until = now_ms / step_ms;
    // After a long pause each step is looked at once.
    if (until >= steps_.size()) passed_ = std::max(passed_, until - steps_.size());
    for (; passed_ < until; ++passed_) {
      PlaceList& step = steps_[(passed_ + 1) % steps_.size()];
      for (Slot slot = step.front(); slot != no_slot;) {
        const Slot next = PlaceList::next(table, slot);
        if (table[slot].when_ms <= now_ms) {
          erase(table, slot);
          if (!due(slot)) return;
        }
        slot = next;
      }
    }
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  [[nodiscard]] PlaceList& step_of(std::uint64_t when_ms) {
    return steps_[(when_ms + step_ms - 1) / step_ms % steps_.size()];
  }

  std::vector<PlaceList> steps_;
  std::uint64_t passed_ = 0;  // the last step that was looked at
  std::size_t size_ = 0;
};

}  // namespace vow::services
