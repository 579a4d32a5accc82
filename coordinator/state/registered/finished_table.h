// Compact storage for finished registered transactions, with an index by xid and a queue by drop time. A node
// retains each of them for minutes, so their size limits the sustained rate.
//
// An entry is one packed string, which takes about 70 bytes with two branches, and is decoded on each access.
// The encoding exists only in memory.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/containers/slot_index.h"
#include "coordinator/state/registered/transaction.h"
#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/packed_array.h"

namespace vow::registered {

class FinishedTable {
 public:
  // An immutable view of the entries at the time of freeze().
  class Frozen {
   public:
    explicit Frozen(txn::PackedArray::View records = {}) : records_(std::move(records)) {}
    [[nodiscard]] std::size_t slots() const { return records_.slots(); }
    [[nodiscard]] std::optional<Finished> at(std::size_t slot) const;

   private:
    txn::PackedArray::View records_;
  };
  [[nodiscard]] Frozen freeze() { return Frozen(records_.freeze()); }

  // Returns the second from which an entry may be dropped.
  [[nodiscard]] static std::uint64_t drop_second_of(const txn::Xid& xid, const txn::Decisions& decisions);
  // Adds an entry whose xid is new, to be dropped from `drop_second` on. Returns its memory.
  std::size_t insert(const Finished& entry, std::uint64_t drop_second);
  // Removes the first entry that is due, and returns it with its memory.
  [[nodiscard]] std::optional<std::pair<Finished, std::size_t>> pop_due(std::uint64_t now_ms);
  // Rebuilds the queue, in finish order within each second.
  void reschedule(const txn::Decisions& decisions);
  // Returns how many AdvanceTime commands are needed to drop all entries that are due, up to `limit`.
  [[nodiscard]] std::size_t advances_due(std::uint64_t now_ms, std::size_t limit) const {
    return drop_queue_.advances_due(now_ms, limit);
  }
  [[nodiscard]] const txn::DropQueue& drop_queue() const { return drop_queue_; }

  [[nodiscard]] std::optional<Finished> find(const txn::Xid& xid) const { return at(slot_of(xid)); }
  [[nodiscard]] bool contains(const txn::Xid& xid) const { return slot_of(xid) != SlotIndex::no_slot; }
  [[nodiscard]] std::size_t size() const { return index_.size(); }
  // Slots in [0, slots()) allow incremental iteration while the table changes.
  [[nodiscard]] std::size_t slots() const { return records_.view().slots(); }
  [[nodiscard]] std::optional<Finished> at(std::size_t slot) const;
  // Returns the memory of the entry in this slot, including the index and the queue.
  [[nodiscard]] std::size_t bytes(std::size_t slot) const;

 private:
  using Slot = txn::PackedArray::Slot;

  [[nodiscard]] Slot slot_of(const txn::Xid& xid) const;

  txn::PackedArray records_;
  SlotIndex index_;
  txn::DropQueue drop_queue_;
};

}  // namespace vow::registered
