// Compact storage for decisions, with an index by xid. A node retains every decision for minutes, so their
// size limits the sustained commit rate.
//
// A decision is stored as one packed string, which takes about 55 bytes with two branches, and is decoded on
// each access. The encoding exists only in memory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "common/containers/slot_index.h"
#include "coordinator/state/txn/decision.h"
#include "coordinator/state/txn/packed_array.h"

namespace vow::txn {

class DecisionTable {
 public:
  using Slot = PackedArray::Slot;
  static constexpr Slot no_slot = SlotIndex::no_slot;

  // An immutable view of the decisions at the time of freeze().
  class Frozen {
   public:
    explicit Frozen(PackedArray::View records = {}) : records_(std::move(records)) {}
    [[nodiscard]] std::size_t slots() const { return records_.slots(); }
    [[nodiscard]] std::optional<Decision> at(std::size_t slot) const;

   private:
    PackedArray::View records_;
  };
  [[nodiscard]] Frozen freeze() { return Frozen(records_.freeze()); }

  // The table must not contain the decision's xid.
  Slot insert(const Decision& decision);
  // Stores changed `forced` flags, which do not affect the size of the decision.
  void update(Slot slot, const Decision& decision);
  void set_finish_order(Slot slot, std::uint64_t order);
  void erase(Slot slot, const Xid& xid);

  // Returns no_slot if the xid has no decision.
  [[nodiscard]] Slot find(const Xid& xid) const;
  // Returns nothing if the slot is empty.
  [[nodiscard]] std::optional<Decision> at(std::size_t slot) const;
  [[nodiscard]] bool is_finished(Slot slot) const;
  // Returns the memory of the decision in this slot, including its index entry.
  [[nodiscard]] std::size_t bytes(Slot slot) const {
    return PackedArray::bytes_for(records_.view().at(slot).size()) + SlotIndex::entry_bytes;
  }
  [[nodiscard]] std::size_t size() const { return index_.size(); }
  [[nodiscard]] std::size_t slots() const { return records_.view().slots(); }

 private:
  PackedArray records_;
  SlotIndex index_;
  std::string buffer_;  // reused for encoding
};

}  // namespace vow::txn
