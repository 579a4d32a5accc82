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
  struct Entry {
    txn::Xid xid;
    txn::Response response;
    std::uint64_t at_ms = 0;
    std::vector<txn::OpenBranch> branches;
    // For display, if the client provided them.
    std::string name{};
    std::string reason{};
    txn::EventTime decided{};
  };

  explicit RecentTransactions(std::size_t capacity) : capacity_(capacity) { entries_.reserve(capacity); }

  void add(Entry entry);
  // Returns null if the transaction is not cached.
  [[nodiscard]] const Entry* find(const txn::Xid& xid) const;
  // Returns whether the transaction committed with this preparation, or nothing if no commit is cached for
  // it.
  [[nodiscard]] std::optional<bool> committed_with(const txn::Xid& xid,
                                                   const txn::Preparation& preparation) const;
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  // Returns the entry at `index`, where 0 is the newest.
  [[nodiscard]] const Entry& latest(std::size_t index) const {
    return entries_[(next_ + entries_.size() - 1 - index) % entries_.size()];
  }

 private:
  [[nodiscard]] SlotIndex::Slot find_slot(const txn::Xid& xid) const;
  void unindex(const txn::Xid& xid, SlotIndex::Slot slot);

  std::size_t capacity_;
  std::vector<Entry> entries_;  // ring buffer
  std::size_t next_ = 0;        // next position to write
  SlotIndex index_;             // into entries_; points to the later entry of a duplicate xid
};

}  // namespace vow::services
