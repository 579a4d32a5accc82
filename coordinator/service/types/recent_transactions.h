// What this node remembers of transactions that ended while it led: why, and with which branches. It is for
// people, and for participants that ask when the replicated state has only one bit left. Its size is bounded:
// the oldest transactions go first.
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
    // For people, if they were told.
    std::string name{};
    std::string why{};
    txn::EventTime decided{};
  };

  explicit RecentTransactions(std::size_t ended_max) : ended_max_(ended_max) { ended_.reserve(ended_max); }

  void add(Ended ended);
  // Null if it is not remembered.
  [[nodiscard]] const Ended* find(const txn::Xid& xid) const;
  // Whether that transaction was committed with this preparation; none if it is not remembered as committed.
  [[nodiscard]] std::optional<bool> committed_with(const txn::Xid& xid,
                                                   const txn::Preparation& preparation) const;
  [[nodiscard]] std::size_t size() const { return ended_.size(); }
  // 0: the one that ended last.
  [[nodiscard]] const Ended& latest(std::size_t nth) const {
    return ended_[(next_ + ended_.size() - 1 - nth) % ended_.size()];
  }

 private:
  [[nodiscard]] SlotIndex::Slot slot_of(const txn::Xid& xid) const;
  void forget(const txn::Xid& xid, SlotIndex::Slot slot);

  std::size_t ended_max_;
  std::vector<Ended> ended_;  // a ring, once it is full
  std::size_t next_ = 0;      // where the next one goes
  SlotIndex index_;           // of ended_; if an xid ended twice, of the later one
};

}  // namespace vow::services
