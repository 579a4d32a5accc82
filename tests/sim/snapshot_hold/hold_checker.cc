#include "tests/sim/snapshot_hold/hold_checker.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

void HoldChecker::apply(storage::LogPosition at, const machine::Command& command) {
  term_ = at.term;

  if (const auto* decide = std::get_if<machine::Decide>(&command)) {
    const OutcomeChecker::DecisionRecord* const decided = outcomes_.decision(decide->xid);
    if (decided == nullptr || decided->at != at.index || !commits_.insert(decide->xid).second) return;
    for (const txn::ProposedBranch& branch : decide->branches)
      add({.xid = decide->xid, .preparation = branch.preparation, .resource = branch.resource});
  }

  const auto* const record = std::get_if<registered::Record>(&command);
  const auto* const conclude = record != nullptr ? std::get_if<registered::Conclude>(record) : nullptr;
  if (conclude == nullptr || !commits_.insert(conclude->xid).second) return;
  for (const registered::Register& branch : registered_.prepared_branches_to_commit(conclude->xid)) {
    add({.xid = branch.xid,
         .preparation = branch.preparation,
         .id = branch.branch_id,
         .resource = branch.resource});
  }
}

void HoldChecker::add(XaBranch branch) {
  const bool is_tcc = branch.preparation && branch.preparation->branch.view().starts_with('-');
  if (!is_tcc) branches_.push_back(std::move(branch));
}

// A restored cluster may reuse terms.
void HoldChecker::restored() {
  term_ = Term();
  first_branch_ = branches_.size();
}

std::string HoldChecker::describe(const XaBranch& branch) {
  return branch.preparation ? brief(BranchKey{branch.xid, *branch.preparation})
                            : brief(BranchRef{branch.xid, branch.id});
}

bool HoldChecker::is_committed(const XaBranch& branch) const {
  if (branch.preparation) return outcomes_.is_durably_committed({branch.xid, *branch.preparation});
  return registered_.is_done({branch.xid, branch.id});
}

bool HoldChecker::is_exempt(const XaBranch& branch) const {
  if (branch.preparation) return outcomes_.is_forced(branch.xid, branch.preparation->branch);
  return registered_.is_forced_or_withdrawn({branch.xid, branch.id});
}

bool HoldChecker::was_unknown(const XaBranch& branch) const {
  return !branch.preparation && registered_.was_unknown({branch.xid, branch.id});
}

HoldChecker::Snapshot HoldChecker::take_snapshot(const std::string& resource) const {
  Snapshot snapshot{resource, {}};
  for (std::size_t index = first_branch_; index < branches_.size(); ++index) {
    if (branches_[index].resource == resource && is_committed(branches_[index]))
      snapshot.branches.insert(index);
  }
  return snapshot;
}

void HoldChecker::check_intact(const wire::Hold& hold, Term term, const std::vector<Snapshot>& snapshots,
                               const Prefix& released) const {
  if (term < released.term) {
    throw Violation("a deposed leader calls no hold intact",
                    fmt::format("{} was released in term {}", hold.hold, released.term.value()));
  }

  // The reader checks these branches itself.
  std::set<BranchRef> listed;
  for (const wire::UnconfirmedBranch& branch : hold.unconfirmed) {
    const BranchRef ref{*txn::parse_xid(branch.xid), static_cast<std::uint64_t>(branch.branch_id)};
    if (!registered_.was_unknown(ref))
      throw Violation("a grant lists only branches that were reported as unknown", brief(ref));
    listed.insert(ref);
  }

  for (const Snapshot& snapshot : snapshots) {
    for (std::size_t index = first_branch_; index < released.branches; ++index) {
      const XaBranch& branch = branches_[index];
      if (branch.resource != snapshot.resource || snapshot.branches.contains(index)) continue;
      if (is_exempt(branch) || listed.contains({branch.xid, branch.id})) continue;
      throw Violation("the snapshots of an intact hold contain every commit before its release",
                      fmt::format("{} of hold {} lacks {}", snapshot.resource, hold.hold, describe(branch)));
    }
  }
}

std::vector<txn::Xid> HoldChecker::recent_commits(std::size_t count) const {
  std::vector<txn::Xid> xids;
  const std::size_t first = branches_.size() - std::min(count, branches_.size() - first_branch_);
  for (std::size_t index = first; index < branches_.size(); ++index) {
    if (xids.empty() || xids.back() != branches_[index].xid) xids.push_back(branches_[index].xid);
  }
  return xids;
}

void HoldChecker::check_complete(const txn::Xid& xid) const {
  for (const XaBranch& branch : branches_) {
    if (branch.xid != xid || is_committed(branch) || is_exempt(branch) || was_unknown(branch)) continue;
    throw Violation("a complete transaction has committed all of its branches",
                    describe(branch) + " is not committed");
  }
}

}  // namespace vow::sim::coordinator
