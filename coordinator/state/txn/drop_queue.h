// The slots of finished transactions, ordered by the second in which they may be dropped.
//
// All replicas must drop the same transactions for the same command, so slots must be pushed in finish order.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

namespace vow::txn {

class DropQueue {
 public:
  using Slot = std::uint32_t;
  // Limited to keep the event loop responsive. The value is fixed because all replicas must agree.
  static constexpr std::size_t max_drops_per_advance = 4'096;
  static constexpr std::size_t entry_bytes = sizeof(Slot) + 1;

  void push(std::uint64_t second, Slot slot) { by_second_[second].push_back(slot); }
  // Removes and returns the first slot that is due.
  [[nodiscard]] std::optional<Slot> pop_due(std::uint64_t now_ms) {
    const auto first = by_second_.begin();
    if (first == by_second_.end() || first->first * 1000 > now_ms) return std::nullopt;
    const Slot slot = first->second.front();
    first->second.pop_front();
    if (first->second.empty()) by_second_.erase(first);
    return slot;
  }
  // Returns how many AdvanceTime commands are needed to drop all slots that are due, up to `limit`.
  [[nodiscard]] std::size_t advances_due(std::uint64_t now_ms, std::size_t limit) const {
    std::size_t due = 0;
    for (const auto& [second, slots] : by_second_) {
      if (second * 1000 > now_ms || due >= limit * max_drops_per_advance) break;
      due += slots.size();
    }
    return std::min(limit, (due + max_drops_per_advance - 1) / max_drops_per_advance);
  }
  [[nodiscard]] std::size_t size() const {
    std::size_t count = 0;
    for (const auto& [second, slots] : by_second_) count += slots.size();
    return count;
  }
  // Returns the memory that does not depend on the number of slots.
  [[nodiscard]] std::size_t overhead_bytes() const { return by_second_.size() * 768; }

 private:
  std::map<std::uint64_t, std::deque<Slot>> by_second_;
};

}  // namespace vow::txn
