#include "tests/sim/registered/branch_store.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

BranchStore::Rows BranchStore::pick_rows(Random& random) const {
  Rows rows{registered::RowHash{index_, random.below(rows_.size())}};
  const registered::RowHash other{index_, random.below(rows_.size())};
  if (other != rows.front() && random.chance(0.4)) rows.push_back(other);
  return rows;
}

bool BranchStore::lock(const Rows& rows, const Process& owner) {
  const auto is_locked = [&](const registered::RowHash& row) { return rows_[row[1]].lock_owner != nullptr; };
  if (std::ranges::any_of(rows, is_locked)) return false;
  for (const registered::RowHash& row : rows) rows_[row[1]].lock_owner = &owner;
  return true;
}

void BranchStore::unlock(const Process& owner) {
  for (StoredRow& row : rows_) {
    if (row.lock_owner == &owner) row.lock_owner = nullptr;
  }
}

void BranchStore::check_isolated(const Rows& rows, const txn::Xid& xid) const {
  for (const registered::RowHash& row : rows) {
    const std::optional<BranchRef>& writer = rows_[row[1]].writer;
    if (!writer || writer->xid == xid || checker_.outcome(writer->xid).value_or(false)) continue;
    throw Violation("no transaction reads or overwrites an uncommitted row",
                    fmt::format("row {} of {} was written by {}", row[1], resource(), brief(*writer)));
  }
}

bool BranchStore::finish_phase_one(const BranchRef& ref, const Rows& rows, const Process& owner) {
  if (ended_.contains(ref)) return false;
  check_isolated(rows, ref.xid);
  Pending& branch = pending_[ref];
  branch.owner = &owner;
  for (const registered::RowHash& row : rows)
    branch.before[row[1]] = std::exchange(rows_[row[1]].writer, ref);
  return true;
}

BranchStore::Status BranchStore::finish_phase_two(const BranchRef& ref, bool is_xa, bool commit) {
  const auto branch = pending_.find(ref);
  if (is_xa) {
    const Process* const owner = branch == pending_.end() ? nullptr : branch->second.owner;
    if (owner == nullptr || !(owner->is_running() || owner->is_down())) {
      checker_.record_unknown(ref);
      return Status::unknown;
    }
  }
  if (!commit && blocked_.contains(ref)) {
    reported_.insert(ref);
    return Status::blocked;
  }
  if (!commit && branch != pending_.end()) {
    for (const auto& [row, before] : branch->second.before) {
      if (rows_[row].lock_owner != nullptr) return Status::failed;
    }
  }
  finish_manually(ref, commit);
  return Status::done;
}

void BranchStore::finish_manually(const BranchRef& ref, bool commit) {
  checker_.record_done(ref);
  ended_.insert(ref);
  const auto branch = pending_.extract(ref);
  if (branch.empty() || commit) return;
  for (const auto& [row, before] : branch.mapped().before) {
    if (std::exchange(rows_[row].writer, before) != ref)
      throw Violation("a rollback finds its own write",
                      fmt::format("{} finds another one in row {} of {}", brief(ref), row, resource()));
  }
}

std::vector<BranchRef> BranchStore::pending() const {
  std::vector<BranchRef> refs;
  for (const auto& [ref, branch] : pending_) refs.push_back(ref);
  return refs;
}

}  // namespace vow::sim::coordinator
