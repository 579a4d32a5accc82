// The replicated table of unfinished sagas.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>

#include "common/containers/paged_array.h"
#include "common/containers/slot_index.h"
#include "coordinator/state/saga/records.h"

namespace vow::sagas {

class SagaTable {
 public:
  // The result of applying a command.
  struct Effect {
    SagaId saga;
    bool changed = false;
    std::optional<Saga> finished;                       // set if the saga finished and was removed
    SignalResult signal = SignalResult::saga_finished;  // for a SignalSaga
  };
  // `entry_term` is the term of the command's log entry.
  Effect apply(const Record& record, Term entry_term);

  void reset_time(std::uint64_t now_ms);
  void suspend_all();

  [[nodiscard]] const Saga* find(const SagaId& saga) const;
  // Returns whether any saga that the transaction started is unfinished.
  [[nodiscard]] bool has_sagas(const txn::Xid& xid) const;
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  [[nodiscard]] std::size_t suspended() const { return suspended_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }  // sum of Saga::memory_bytes()
  // Returns the total memory of the sagas that were added or changed, counted once per change. It is not
  // replicated.
  [[nodiscard]] std::uint64_t changed_bytes() const { return changed_bytes_; }

  // Checks that no saga exceeds its maximum size, and that the counters match the sagas.
  void check_invariants() const;

  struct Entry {
    SagaId id;
    Saga saga;
  };
  // Slots in [0, slots()) allow incremental iteration while the table changes.
  [[nodiscard]] std::size_t slots() const { return entries_.slots(); }
  [[nodiscard]] const Entry* at(std::size_t slot) const { return entries_.at(slot); }
  // Visits the sagas with ids greater than `saga` in ascending order, until `visit` returns false.
  template <class Visitor>
  void for_each_after(const SagaId& saga, Visitor visit) const {
    for (auto next = ids_.upper_bound(saga); next != ids_.end(); ++next) {
      if (!visit(*at(find_slot(*next)))) return;
    }
  }

  // For snapshots. Pages are small because a page is copied if it changes while a snapshot is being written.
  using Storage = PagedArray<Entry, 8>;
  [[nodiscard]] Storage::Frozen freeze() { return entries_.freeze(); }
  // Returns false if the saga already exists.
  [[nodiscard]] bool restore(Entry entry);

 private:
  // Returns SlotIndex::no_slot if there is no such saga.
  [[nodiscard]] SlotIndex::Slot find_slot(const SagaId& id) const;
  void erase(const SagaId& id, SlotIndex::Slot slot);
  void start_follow_up(const SagaId& id, const Saga& finished, const Stamp& stamp);

  Storage entries_;
  SlotIndex by_xid_;      // a transaction starts few sagas, so they can share a hash
  std::set<SagaId> ids_;  // for listing in order
  std::size_t bytes_ = 0;
  std::uint64_t changed_bytes_ = 0;
  std::size_t suspended_ = 0;
};

}  // namespace vow::sagas
