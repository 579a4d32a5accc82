#include "coordinator/service/recovery/expiry_bounds.h"

#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"

namespace vow::services {

std::uint64_t ExpiryBounds::Bounds::of(const std::string& resource) const {
  const auto found = earlier.find(resource);
  return found == earlier.end() ? time_ms : found->second;
}

void ExpiryBounds::Bounds::hold_back(const std::string& resource, const txn::Xid& xid) {
  if (xid.deadline_ms() < of(resource)) earlier[resource] = xid.deadline_ms();
}

void ExpiryBounds::advance(const txn::OpenTransactions& open, const txn::Decisions& decisions,
                           const registered::Table& transactions, std::uint64_t clock_ms) {
  if (page_ == 0 && slot_ == 0) {
    if (clock_ms < next_pass_ms_) return;
    next_pass_ms_ = clock_ms + pass_interval_ms;
    // The replicated time is ahead of the clock while a time reset is in flight.
    partial_.time_ms = std::min(decisions.time_ms(), clock_ms);
  }

  // Visit the decisions in flight first, so that one that is applied during the pass is seen at least once.
  if (slot_ == 0 && !visit(open)) return;

  const std::size_t slots = std::max(decisions.slots(), transactions.slots());
  const std::size_t end = std::min(slots, slot_ + slots_per_call);
  for (; slot_ < end; ++slot_) {
    if (slot_ < decisions.slots()) visit(decisions);
    if (slot_ < transactions.slots()) visit(transactions);
  }
  if (slot_ < slots) return;

  complete_ = std::exchange(partial_, {});
  page_ = 0;
  slot_ = 0;
}

bool ExpiryBounds::visit(const txn::OpenTransactions& open) {
  if (open.count(txn::State::deciding) == 0) return true;

  open.for_each_in_page(page_, [this](const txn::Xid& xid, const txn::Transaction& transaction) {
    if (transaction.state != txn::State::deciding) return;
    for (const txn::OpenBranch& branch : transaction.branches) partial_.hold_back(branch.resource, xid);
  });
  ++page_;
  return page_ >= open.page_count();
}

void ExpiryBounds::visit(const txn::Decisions& decisions) {
  const auto decision = decisions.at(slot_);
  if (!decision || decision->is_finished() || VOW_INJECTED_BUG(rows_expire_before_finish)) return;

  // The rows of the confirmed branches are the only evidence of the commit if the cluster is lost.
  for (const txn::DecidedBranch& branch : decision->branches)
    partial_.hold_back(decisions.resources().name(branch.resource_index), decision->xid);
}

void ExpiryBounds::visit(const registered::Table& transactions) {
  const registered::Transaction* const transaction = transactions.at(slot_);
  if (transaction == nullptr) return;
  for (const registered::Branch& branch : transaction->branches)
    partial_.hold_back(branch.resource, transaction->xid);
}

}  // namespace vow::services
