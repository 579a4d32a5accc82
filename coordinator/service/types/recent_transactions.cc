#include "coordinator/service/types/recent_transactions.h"

#include <algorithm>
#include <utility>

namespace vow::services {

void RecentTransactions::add(Entry entry) {
  if (capacity_ == 0) return;
  const auto slot = static_cast<SlotIndex::Slot>(next_);
  if (next_ == entries_.size()) {
    entries_.emplace_back();
  } else {
    unindex(entries_[next_].xid, slot);
  }
  unindex(entry.xid, find_slot(entry.xid));
  index_.insert(std::hash<txn::Xid>{}(entry.xid), slot);
  entries_[next_] = std::move(entry);
  next_ = (next_ + 1) % capacity_;
}

SlotIndex::Slot RecentTransactions::find_slot(const txn::Xid& xid) const {
  return index_.find(std::hash<txn::Xid>{}(xid),
                     [&](SlotIndex::Slot slot) { return entries_[slot].xid == xid; });
}

void RecentTransactions::unindex(const txn::Xid& xid, SlotIndex::Slot slot) {
  if (slot != SlotIndex::no_slot && find_slot(xid) == slot) index_.erase(std::hash<txn::Xid>{}(xid), slot);
}

const RecentTransactions::Entry* RecentTransactions::find(const txn::Xid& xid) const {
  const SlotIndex::Slot slot = find_slot(xid);
  return slot == SlotIndex::no_slot ? nullptr : &entries_[slot];
}

std::optional<bool> RecentTransactions::committed_with(const txn::Xid& xid,
                                                       const txn::Preparation& preparation) const {
  const Entry* entry = find(xid);
  if (entry == nullptr || entry->response.verdict != txn::Verdict::committed) return std::nullopt;
  return std::any_of(entry->branches.begin(), entry->branches.end(), [&](const txn::OpenBranch& branch) {
    return branch.preparation == preparation && branch.state == txn::OpenBranch::BranchState::finished;
  });
}

}  // namespace vow::services
