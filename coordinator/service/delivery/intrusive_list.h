// An intrusive FIFO list of the records in a PendingCommandTable, with constant-time removal.
#pragma once

#include <cstddef>

#include "coordinator/service/delivery/pending_commands.h"

namespace vow::services {

template <Links PendingCommand::* links>
class SlotList {
 public:
  // Returns no_slot if the list is empty.
  [[nodiscard]] Slot front() const { return first_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] static Slot next(const PendingCommandTable& table, Slot slot) {
    return (table[slot].*links).next;
  }

  void push_back(PendingCommandTable& table, Slot slot) {
    table[slot].*links = {last_, no_slot};
    if (last_ == no_slot)
      first_ = slot;
    else
      (table[last_].*links).next = slot;
    last_ = slot;
    ++size_;
  }
  // Requires that `slot` is in this list.
  void erase(PendingCommandTable& table, Slot slot) {
    const Links node = table[slot].*links;
    VOW_CHECK(node.prev != no_slot || first_ == slot, "slot {} is in another list", slot);

    Slot& from_previous = node.prev == no_slot ? first_ : (table[node.prev].*links).next;
    Slot& from_next = node.next == no_slot ? last_ : (table[node.next].*links).prev;
    from_previous = node.next;
    from_next = node.prev;
    --size_;
  }

 private:
  Slot first_ = no_slot;
  Slot last_ = no_slot;
  std::size_t size_ = 0;
};

using StateList = SlotList<&PendingCommand::state_links>;
using AgeList = SlotList<&PendingCommand::age_links>;

}  // namespace vow::services
