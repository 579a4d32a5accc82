// All sagas of a cell that have not ended, as every replica holds them. PURE.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "coordinator/common/base/paged_array.h"
#include "coordinator/state/saga/records.h"

namespace vow::sagas {

class Sagas {
 public:
  // What a record did.
  struct Effect {
    SagaId saga;
    bool changed = false;
    std::optional<Saga> ended;  // it is over, and no longer here
  };
  // `entry_term`: of the entry that carries it.
  Effect apply(const Record& record, Term entry_term);

  void time_was_set(std::uint64_t now_ms);

  [[nodiscard]] const Saga* find(const SagaId& saga) const;
  // Whether any saga runs that began with that transaction.
  [[nodiscard]] bool has_any_of(const txn::Xid& xid) const {
    const auto at = slots_.lower_bound({xid, 0});
    return at != slots_.end() && at->first.xid == xid;
  }
  [[nodiscard]] std::size_t size() const { return all_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }  // of the texts in them

  struct Running {
    SagaId id;
    Saga saga;
  };
  // For walking through all of them a few at a time, while they change. Slots go from 0 up to slots().
  [[nodiscard]] std::size_t slots() const { return all_.slots(); }
  [[nodiscard]] const Running* at(std::size_t slot) const { return all_.at(slot); }
  // Those that began after that one, the oldest first, until `each` returns false.
  template <class Each>
  void for_each_after(const SagaId& saga, Each each) const {
    for (auto next = slots_.upper_bound(saga); next != slots_.end() && each(*at(next->second));) ++next;
  }

  // For snapshots. A page has few, since it is copied when one of them changes while a snapshot is written.
  using Kept = Pages<Running, 8>;
  [[nodiscard]] Kept::Frozen freeze() { return all_.freeze(); }
  // False if it is there already.
  [[nodiscard]] bool restore(Running one);

 private:
  Kept all_;
  std::map<SagaId, Kept::Slot> slots_;
  std::size_t bytes_ = 0;
};

}  // namespace vow::sagas
