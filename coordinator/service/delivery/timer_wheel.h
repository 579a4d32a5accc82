// A hashed timer wheel for records that are backing off. Insertion, removal and idle ticks take constant
// time. Buckets are reused on each revolution, so a bucket may also contain records that expire in a later
// one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "coordinator/service/delivery/intrusive_list.h"

namespace vow::services {

class TimerWheel {
 public:
  static constexpr std::uint64_t bucket_ms = 16;

  // `max_delay_ms` bounds the delay of a record. A revolution is twice as long, so that a lagging caller
  // rarely scans records of the next revolution.
  explicit TimerWheel(std::uint64_t max_delay_ms) : buckets_(2 * (max_delay_ms / bucket_ms) + 2) {}

  // Schedules the record for its state_time_ms. It may expire up to one bucket late.
  void add(PendingCommandTable& table, Slot slot) {
    bucket_for(table[slot].state_time_ms).push_back(table, slot);
    ++size_;
  }
  void erase(PendingCommandTable& table, Slot slot) {
    bucket_for(table[slot].state_time_ms).erase(table, slot);
    --size_;
  }
  // Removes each expired record and passes it to `on_expired`, which may add records. If the callback returns
  // false, the remaining records are left for the next call.
  template <class OnExpired>
  void advance(PendingCommandTable& table, std::uint64_t now_ms, OnExpired on_expired) {
    const std::uint64_t last = now_ms / bucket_ms;
    // After a long gap, scan each bucket only once.
    if (last >= buckets_.size()) cursor_ = std::max(cursor_, last - buckets_.size());

    for (; cursor_ < last; ++cursor_) {
      StateList& bucket = buckets_[(cursor_ + 1) % buckets_.size()];
      for (Slot slot = bucket.front(); slot != no_slot;) {
        const Slot next = StateList::next(table, slot);
        if (table[slot].state_time_ms <= now_ms) {
          erase(table, slot);
          if (!on_expired(slot)) return;
        }
        slot = next;
      }
    }
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  [[nodiscard]] StateList& bucket_for(std::uint64_t time_ms) {
    return buckets_[(time_ms + bucket_ms - 1) / bucket_ms % buckets_.size()];
  }

  std::vector<StateList> buckets_;
  std::uint64_t cursor_ = 0;  // the last bucket scanned
  std::size_t size_ = 0;
};

}  // namespace vow::services
