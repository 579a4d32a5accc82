#include "coordinator/service/types/recent_transactions.h"

#include <algorithm>
#include <utility>

namespace vow::services {
namespace {

std::size_t entry_bytes(const RecentTransactions::Entry& entry) {
  constexpr std::size_t allocation_bytes = 24;
  constexpr std::size_t inline_string_bytes = 16;
  const auto heap = [](const std::string& text) {
    return text.size() < inline_string_bytes ? 0 : text.size() + allocation_bytes;
  };

  std::size_t bytes = sizeof(entry) + SlotIndex::entry_bytes + heap(entry.name) + heap(entry.reason) +
                      entry.branches.capacity() * sizeof(txn::OpenBranch) + allocation_bytes +
                      label_bytes(entry.labels);
  for (const txn::OpenBranch& branch : entry.branches) bytes += heap(branch.resource);
  return bytes + (entry.details ? registered::memory_bytes(*entry.details) : 0);
}

}  // namespace

void RecentTransactions::add(Entry entry) {
  // The index refers only to the latest entry of an xid.
  const std::size_t hash = std::hash<txn::Xid>{}(entry.xid);
  const SlotIndex::Slot earlier = find_slot(entry.xid);
  if (earlier != SlotIndex::no_slot) index_.erase(hash, earlier);
  index_.insert(hash, static_cast<SlotIndex::Slot>(first_slot_ + entries_.size()) & slot_mask);
  entries_.emplace_back(std::move(entry));
  bytes_ += entry_bytes(entries_.back());

  // Evict the oldest entries.
  while (entries_.size() > capacity_ || bytes_ > max_bytes_) {
    const Entry& oldest = entries_.front();
    if (find_slot(oldest.xid) == first_slot_) index_.erase(std::hash<txn::Xid>{}(oldest.xid), first_slot_);
    bytes_ -= entry_bytes(oldest);
    entries_.pop_front();
    first_slot_ = (first_slot_ + 1) & slot_mask;
  }
}

void RecentTransactions::add(const registered::Transaction& finished, std::uint64_t at_ms) {
  const bool is_commit = finished.state == registered::State::committing;
  Entry entry{.xid = finished.xid,
              .response = {is_commit ? txn::Verdict::committed : txn::Verdict::rolled_back,
                           finished.conclusion.reason},
              .at_ms = at_ms,
              .branches = {},
              .details = finished};
  for (registered::Branch& branch : entry.details->branches) std::string().swap(branch.data);
  add(std::move(entry));
}

SlotIndex::Slot RecentTransactions::find_slot(const txn::Xid& xid) const {
  return index_.find(std::hash<txn::Xid>{}(xid), [&](SlotIndex::Slot slot) { return at(slot).xid == xid; });
}

const RecentTransactions::Entry* RecentTransactions::find(const txn::Xid& xid) const {
  const SlotIndex::Slot slot = find_slot(xid);
  return slot == SlotIndex::no_slot ? nullptr : &at(slot);
}

std::size_t RecentTransactions::index_of(const txn::Xid& xid) const {
  const SlotIndex::Slot slot = find_slot(xid);
  if (slot == SlotIndex::no_slot) return size();
  return size() - 1 - ((slot - first_slot_) & slot_mask);
}

std::optional<bool> RecentTransactions::committed_with(const txn::Xid& xid,
                                                       const txn::Preparation& preparation) const {
  const Entry* entry = find(xid);
  if (entry == nullptr || entry->response.verdict != txn::Verdict::committed) return std::nullopt;

  // Only a registered transaction has details.
  if (entry->details) {
    const registered::Branch* const branch = entry->details->find(preparation.branch);
    if (branch != nullptr && branch->preparation == preparation) return true;
    // A restored entry lacks the branches that were registered after the backup.
    return entry->response.reason == txn::Reason::forced ? std::nullopt : std::optional(false);
  }

  return std::any_of(entry->branches.begin(), entry->branches.end(), [&](const txn::OpenBranch& branch) {
    return branch.preparation == preparation && branch.state == txn::OpenBranch::BranchState::finished;
  });
}

txn::Response RecentTransactions::recall(const txn::Xid& xid,
                                         const std::optional<txn::Preparation>& preparation,
                                         const txn::Response& response) const {
  if (response.verdict != txn::Verdict::forgotten || !preparation) return response;

  const std::optional<bool> is_committed = committed_with(xid, *preparation);
  if (!is_committed) return response;
  return *is_committed ? txn::Response{txn::Verdict::committed}
                       : txn::Response{txn::Verdict::rolled_back, txn::Reason::preparation_mismatch};
}

}  // namespace vow::services
