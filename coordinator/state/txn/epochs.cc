#include "coordinator/state/txn/epochs.h"

#include <algorithm>

#include "common/base/bug_injection.h"

namespace vow::txn {

bool Epochs::begin(const BeginEpoch& command, Term entry_term) {
  if (command.term != entry_term || entry_term < latest_term() || command.epoch > Xid::max_epoch)
    return false;

  // The first epoch of a term is arbitrary. Each later one must be the successor of the latest.
  if (terms_.empty() || entry_term > latest_term()) {
    if (terms_.size() >= max_terms) terms_.erase(terms_.begin());
    terms_.push_back({.term = entry_term, .first = command.epoch, .count = 1});
    return true;
  }

  if (command.epoch != next()) return false;
  ++terms_.back().count;
  return true;
}

void Epochs::truncate(Term term) {
  if (!terms_.empty() && term == latest_term()) terms_.back().truncated = true;
}

History Epochs::history(Term term, std::uint32_t epoch) const {
  // Nearly all xids belong to the latest term.
  const auto row = !terms_.empty() && term == latest_term()
                       ? terms_.end() - 1
                       : std::ranges::lower_bound(terms_, term, {}, &TermEpochs::term);
  if (row == terms_.end()) return History::missing;
  if (row->term != term) {
    if (VOW_INJECTED_BUG(empty_restore_presumes_abort) && row == terms_.begin()) return History::complete;

    // A term that precedes all rows of a full table may have been dropped from it.
    const bool may_have_expired = row == terms_.begin() && terms_.size() >= max_terms;
    return may_have_expired ? History::expired : History::missing;
  }

  // The mask accounts for epochs that wrap around.
  const bool contains = ((epoch - row->first) & Xid::max_epoch) < row->count;
  if (!contains && !VOW_INJECTED_BUG(epoch_ignored)) return History::missing;
  return row->truncated ? History::truncated : History::complete;
}

}  // namespace vow::txn
