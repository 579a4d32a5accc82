// A bounded FIFO cache of the transactions that finished while this node was the leader. It serves operators,
// and participants that query a decision after it has been compacted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/base/slot_index.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

class RecentTransactions {
 public:
  struct Ended {
    txn::Xid xid;
    txn::Answer answer;
    std::uint64_t at_ms = 0;
    std::vector<txn::OpenBranch> branches;
    // For display, if the client provided them.
    std::string name{};
    std::string why{};
    txn::EventTime decided{};
  };

  explicit RecentTransactions(std::size_t ended_max) : ended_max_(ended_max) { ended_.reserve(ended_max); }

  void add(Ended ended);
  // Returns null if the transaction is not cached.
  [[nodiscard]] const Ended* find(const txn::Xid& xid) const;
  // Returns whether the transaction committed with this preparation, or nothing if no commit is cached for
  // it.
  [[nodiscard]] std::optional<bool> committed_with(const txn::Xid& xid,
                                                   const txn::Preparation& preparation) const;
  [[nodiscard]] std::size_t size() const { return ended_.size(); }
  // Returns the entry at `index`, where 0 is the newest.
  [[nodiscard]] const Ended& latest(std::size_t nth) const {
    return ended_[(next_ + ended_.size() - 1 - nth) % ended_.size()];
  }

 private:
  [[nodiscard]] SlotIndex::Slot slot_of(const txn::Xid& xid) const;
  void forget(const txn::Xid& xid, SlotIndex::Slot slot);

  std::size_t ended_max_;
  std::vector<Ended> ended_;  // ring buffer
  std::size_t next_ = 0;      // next position to write
  SlotIndex index_;           // into entries_; points to the later entry of a duplicate xid
};

}  // namespace vow::services
