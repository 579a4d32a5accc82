// The replicated table of unfinished sagas.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "coordinator/common/base/paged_array.h"
#include "coordinator/state/saga/records.h"

namespace vow::sagas {

class Sagas {
 public:
  // The result of applying a command.
  struct Effect {
    SagaId saga;
    bool changed = false;
    std::optional<Saga> ended;  // set if the saga finished and was removed
  };
  // `entry_term` is the term of the command's log entry.
  Effect apply(const Record& record, Term entry_term);

  void time_was_set(std::uint64_t now_ms);

  [[nodiscard]] const Saga* find(const SagaId& saga) const;
  // Returns whether any saga that the transaction started is unfinished.
  [[nodiscard]] bool has_any_of(const txn::Xid& xid) const {
    const auto at = slots_.lower_bound({xid, 0});
    return at != slots_.end() && at->first.xid == xid;
  }
  [[nodiscard]] std::size_t size() const { return all_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }  // sum of Saga::bytes()

  struct Running {
    SagaId id;
    Saga saga;
  };
  // Slots in [0, slots()) allow incremental iteration while the table changes.
  [[nodiscard]] std::size_t slots() const { return all_.slots(); }
  [[nodiscard]] const Running* at(std::size_t slot) const { return all_.at(slot); }
  // Visits the sagas with ids greater than `saga` in ascending order, until `visit` returns false.
  template <class Each>
  void for_each_after(const SagaId& saga, Each each) const {
    for (auto next = slots_.upper_bound(saga); next != slots_.end() && each(*at(next->second));) ++next;
  }

  // For snapshots. Pages are small because a page is copied if it changes while a snapshot is being written.
  using Kept = Pages<Running, 8>;
  [[nodiscard]] Kept::Frozen freeze() { return all_.freeze(); }
  // Returns false if the saga already exists.
  [[nodiscard]] bool restore(Running one);

 private:
  Kept all_;
  std::map<SagaId, Kept::Slot> slots_;
  std::size_t bytes_ = 0;
};

}  // namespace vow::sagas
