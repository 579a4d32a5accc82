// A bounded FIFO cache of the transactions that finished while this node was the leader. It serves operators,
// and participants that query a decision after it has been compacted.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "common/containers/boxed.h"
#include "common/containers/slot_index.h"
#include "common/types/labels.h"
#include "coordinator/state/registered/transaction.h"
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
    Labels labels{};
    // Set for a registered transaction, without the data of its branches. `branches` is then empty.
    Boxed<registered::Transaction> details{};
  };

  explicit RecentTransactions(std::size_t capacity, std::size_t max_bytes = ~std::size_t{0})
      : capacity_(capacity), max_bytes_(max_bytes) {}

  void add(Entry entry);
  void add(const registered::Transaction& finished, std::uint64_t at_ms);
  // Returns null if the transaction is not cached.
  [[nodiscard]] const Entry* find(const txn::Xid& xid) const;
  // Returns whether the transaction committed with this preparation, or nothing if no commit is cached for
  // it.
  [[nodiscard]] std::optional<bool> committed_with(const txn::Xid& xid,
                                                   const txn::Preparation& preparation) const;
  // Returns the cached outcome of the preparation if `response` is `forgotten`, and otherwise `response`.
  [[nodiscard]] txn::Response recall(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                                     const txn::Response& response) const;
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  // Returns the entry at `index`, where 0 is the newest.
  [[nodiscard]] const Entry& latest(std::size_t index) const { return entries_[entries_.size() - 1 - index]; }
  // Returns the index of the transaction for latest(), or size() if it is not cached.
  [[nodiscard]] std::size_t index_of(const txn::Xid& xid) const;

 private:
  // Slots number the entries in order of arrival, and wrap around.
  static constexpr SlotIndex::Slot slot_mask = SlotIndex::no_slot >> 1;

  [[nodiscard]] const Entry& at(SlotIndex::Slot slot) const {
    return entries_[(slot - first_slot_) & slot_mask];
  }
  [[nodiscard]] SlotIndex::Slot find_slot(const txn::Xid& xid) const;

  std::size_t capacity_;
  std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  std::deque<Entry> entries_;  // oldest first
  SlotIndex::Slot first_slot_ = 0;
  SlotIndex index_;  // points to the later entry of a duplicate xid
};

}  // namespace vow::services
