// A hashed timer wheel for records that are backing off. Insertion, removal and idle ticks take constant
// time. Buckets are reused on each revolution, so a bucket may also contain records that expire in a later
// one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "coordinator/service/delivery/intrusive_list.h"

namespace vow::services {

class BackoffWheel {
 public:
  static constexpr std::uint64_t step_ms = 16;

  // `max_delay_ms` bounds the delay of a record. A revolution is twice as long, so that a lagging caller
  // rarely scans records of the next revolution.
  explicit BackoffWheel(std::uint64_t longest_ms) : steps_(2 * (longest_ms / step_ms) + 2) {}

  // Schedules the record for its state_time_ms. It may expire up to one bucket late.
  void add(UndeliveredTable& table, Slot slot) {
    step_of(table[slot].when_ms).push_back(table, slot);
    ++size_;
  }
  void erase(UndeliveredTable& table, Slot slot) {
    step_of(table[slot].when_ms).erase(table, slot);
    --size_;
  }
  // Removes each expired record and passes it to `on_expired`, which may add records. If the callback returns
  // false, the remaining records are left for the next call.
  template <class Due>
  void advance(UndeliveredTable& table, std::uint64_t now_ms, Due due) {
    const std::uint64_t until = now_ms / step_ms;
    // After a long gap, scan each bucket only once.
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
  std::uint64_t passed_ = 0;  // the last bucket scanned
  std::size_t size_ = 0;
};

}  // namespace vow::services
