// Computes `finished_before` for each resource: no unfinished or future decision on the resource has an
// earlier deadline. Participants keep the rows from that time on, because a repeated commit and an operator
// need them as evidence. Pure.
//
// A background pass keeps this work off the commit path. A pass starts from the replicated time. Decisions
// and registrations precede their deadline, so those that are made during or after the pass have a later
// deadline, even if this leader has been deposed. An earlier decision may not be in the replicated state yet,
// because later records overtake one that waits for a hold or for capacity in the log. The pass therefore
// also visits the leader's open transactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "coordinator/state/registered/table.h"
#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

class ExpiryBounds {
 public:
  static constexpr std::size_t slots_per_call = 1'024;
  static constexpr std::uint64_t pass_interval_ms = 1'000;

  // Continues the current pass, or starts one if it is due.
  void advance(const txn::OpenTransactions& open, const txn::Decisions& decisions,
               const registered::Table& transactions, std::uint64_t clock_ms);
  // Returns the result of the last complete pass, or 0 before the first.
  [[nodiscard]] std::uint64_t finished_before(const std::string& resource) const {
    return complete_.of(resource);
  }
  // Returns the resources whose result is held back by an overdue transaction, with those results.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& overdue() const { return complete_.earlier; }

 private:
  struct Bounds {
    std::uint64_t time_ms = 0;
    std::map<std::string, std::uint64_t> earlier;  // only the resources with an overdue transaction

    [[nodiscard]] std::uint64_t of(const std::string& resource) const;
    void hold_back(const std::string& resource, const txn::Xid& xid);
  };

  // Visits the next page. Returns true if no decision in flight is left to visit.
  bool visit(const txn::OpenTransactions& open);
  void visit(const txn::Decisions& decisions);
  void visit(const registered::Table& transactions);

  Bounds complete_;
  Bounds partial_;
  // The positions to visit next. Both are 0 between passes.
  std::size_t page_ = 0;  // of the open transactions
  std::size_t slot_ = 0;  // of both replicated tables
  std::uint64_t next_pass_ms_ = 0;
};

}  // namespace vow::services
