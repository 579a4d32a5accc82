#include "coordinator/state/txn/forced_outcomes.h"

#include <algorithm>

#include "common/base/bug_injection.h"

namespace vow::txn {

const Preparation* ForceOutcome::find(const BranchName& branch) const {
  const auto it = std::ranges::find(preparations, branch, &Preparation::branch);
  return it == preparations.end() ? nullptr : &*it;
}

Response ForcedOutcomes::response(const Xid& xid, const std::optional<Preparation>& preparation) const {
  constexpr Response unknown{Verdict::forgotten, Reason::history_lost};
  const ForceOutcome* const outcome = find(xid);
  if (outcome == nullptr) return unknown;
  if (!outcome->committed) return {Verdict::rolled_back, Reason::forced};
  if (!preparation) return {Verdict::committed, Reason::forced};

  // A branch that the admin did not name stays unknown, because the admin may have overlooked its database.
  const Preparation* const named = outcome->find(preparation->branch);
  if (named == nullptr && !VOW_INJECTED_BUG(unnamed_branch_rolls_back)) return unknown;
  if (named == nullptr || *named != *preparation) return {Verdict::rolled_back, Reason::preparation_mismatch};
  return {Verdict::committed, Reason::forced};
}

bool ForcedOutcomes::add(const ForceOutcome& command) {
  // Merge into a copy, so that a contradiction changes nothing.
  const ForceOutcome* const stored = find(command.xid);
  ForceOutcome merged = stored != nullptr ? *stored : command;
  if (merged.committed != command.committed) return false;
  if (stored == nullptr) merged.preparations.clear();
  for (const Preparation& preparation : command.preparations) {
    const Preparation* const named = merged.find(preparation.branch);
    if (named != nullptr && *named != preparation) return false;
    if (named == nullptr) merged.preparations.push_back(preparation);
  }
  const std::size_t preparation_limit = merged.committed ? max_preparations : 0;
  if (merged.preparations.size() > preparation_limit) return false;

  if (stored == nullptr && outcomes_.size() >= max_outcomes) outcomes_.erase(outcomes_.begin());
  outcomes_[command.xid] = std::move(merged);
  return true;
}

std::vector<ForceOutcome> ForcedOutcomes::all() const {
  std::vector<ForceOutcome> result;
  result.reserve(outcomes_.size());
  for (const auto& [xid, outcome] : outcomes_) result.push_back(outcome);
  return result;
}

}  // namespace vow::txn
