#include "coordinator/service/snapshot_hold/commit_drain.h"

#include <optional>

#include <fmt/format.h>

#include "coordinator/service/txn/txn_view.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {

void CommitDrain::add(const txn::Xid& xid) {
  progress_.awaited.push_back({xid});
  progress_.is_blocked = false;
}

std::size_t CommitDrain::advance(std::size_t budget) {
  cost_ = 0;
  while (cost_ < budget && can_scan()) {
    if (progress_.has_scanned_native)
      scan_registered_slot();
    else
      scan_native_page();
  }

  // All commits have to finish, so checking them can stop at the first one that has not.
  progress_.is_blocked = false;
  while (cost_ < budget && !progress_.awaited.empty() && !progress_.is_blocked) {
    const Status status = examine(progress_.awaited.back(), budget);
    progress_.is_blocked = status == Status::blocked;
    if (status == Status::finished) progress_.awaited.pop_back();
  }
  return cost_;
}

void CommitDrain::scan_native_page() {
  // The approximate cost of a page whose slots are all empty.
  constexpr std::size_t page_cost = 32;

  const txn::OpenTransactions& table = sources_.native.open();
  progress_.has_scanned_native = progress_.next_page >= table.page_count();
  if (progress_.has_scanned_native) return;

  cost_ += page_cost;
  table.for_each_in_page(progress_.next_page,
                         [this](const txn::Xid& xid, const txn::Transaction& transaction) {
                           ++cost_;
                           Awaited commit{xid};
                           if (examine(commit, transaction) == Status::blocked)
                             progress_.awaited.push_back(commit);
                         });
  ++progress_.next_page;
}

void CommitDrain::scan_registered_slot() {
  progress_.has_scanned_registered = progress_.next_slot >= registered_table().slots();
  if (progress_.has_scanned_registered) return;

  ++cost_;
  const registered::Transaction* const entry = registered_table().at(progress_.next_slot);
  if (entry != nullptr && may_commit(*entry)) progress_.awaited.push_back({entry->xid});
  ++progress_.next_slot;
}

bool CommitDrain::may_commit(const registered::Transaction& entry) const {
  // A transaction that was open in a restored backup may have committed in some of its databases.
  if (entry.state == registered::State::committing || entry.state == registered::State::in_doubt) return true;

  return entry.state == registered::State::open && sources_.registered.is_concluding(entry.xid) &&
         !sources_.leader.pause.is_queued(entry.xid);
}

CommitDrain::Status CommitDrain::examine(Awaited& commit, std::size_t budget) {
  ++cost_;
  if (commit.xid.is_registered()) {
    const registered::Transaction* const entry = registered_table().find(commit.xid);
    return entry != nullptr ? examine(commit, *entry, budget) : Status::finished;
  }

  const txn::Transaction* const transaction = sources_.native.open().find(commit.xid);
  return transaction != nullptr ? examine(commit, *transaction) : Status::finished;
}

CommitDrain::Status CommitDrain::examine(Awaited& commit, const txn::Transaction& transaction) {
  const bool is_in_flight =
      transaction.state == txn::State::deciding && !sources_.leader.pause.is_queued(commit.xid);
  if (!is_in_flight && transaction.state != txn::State::committing) return Status::finished;

  cost_ += transaction.branches.size();
  for (commit.branch = 0; commit.branch < transaction.branches.size(); ++commit.branch) {
    const txn::OpenBranch& branch = transaction.branches[commit.branch];
    if (branch.has_work() && resources_.covers(branch.preparation.branch, branch.resource))
      return Status::blocked;
  }
  return Status::finished;
}

// Comparing a resource id is expensive, so one transaction may take several calls.
CommitDrain::Status CommitDrain::examine(Awaited& commit, const registered::Transaction& entry,
                                         std::size_t budget) {
  if (!may_commit(entry)) return Status::finished;

  using Visibility = PhaseTwo::Visibility;
  for (; commit.branch < entry.branches.size(); ++commit.branch) {
    if (cost_ > budget) return Status::out_of_budget;
    const registered::Branch& branch = entry.branches[commit.branch];
    cost_ += 1 + branch.resource.size() / 4;

    const Visibility visibility = sources_.registered.phase_two().visibility(entry.xid, commit.branch);
    if (visibility == Visibility::visible || !resources_.covers(branch)) continue;
    if (visibility == Visibility::unconfirmed && add_unconfirmed(branch)) continue;
    return Status::blocked;
  }
  return Status::finished;
}

bool CommitDrain::add_unconfirmed(const registered::Branch& branch) {
  const std::pair<txn::Xid, std::uint64_t> key(branch.xid, branch.branch_id);
  if (progress_.unconfirmed.size() < max_unconfirmed) progress_.unconfirmed.insert(key);
  return progress_.unconfirmed.contains(key);
}

std::vector<wire::UnconfirmedBranch> CommitDrain::unconfirmed() const {
  std::vector<wire::UnconfirmedBranch> listed;
  for (const auto& [xid, branch_id] : progress_.unconfirmed) {
    const registered::Transaction* const entry = registered_table().find(xid);
    if (entry == nullptr) continue;  // the branch has confirmed after all

    for (std::string& resource : resources_.names_of(*entry->find(branch_id))) {
      wire::UnconfirmedBranch& branch = listed.emplace_back();
      branch.xid = to_string(xid);
      branch.branch_id = number(branch_id);
      branch.resource = std::move(resource);
    }
  }
  return listed;
}

std::string CommitDrain::describe_blocker() const {
  const char* const still_scanning = "the leader is still looking for unfinished commits";
  if (!progress_.is_blocked) return still_scanning;

  const auto& [xid, blocked_branch] = progress_.awaited.back();
  std::optional<TransactionInfo> info;
  if (xid.is_registered())
    info = sources_.registered.show(xid);
  else if (const txn::Transaction* const transaction = sources_.native.open().find(xid))
    info = to_info(xid, *transaction, sources_.leader);
  if (!info || blocked_branch >= info->branches.size()) return still_scanning;

  // The transaction's own `blocked_on` may name a branch on a resource that is not held.
  std::string awaited = info->blocked_on;
  const auto state = parse_name<wire::TransactionState>(info->state);
  if (state == wire::TransactionState::open) awaited = "a majority of the nodes to persist its outcome";
  if (state == wire::TransactionState::committing) {
    const BranchInfo& branch = info->branches[blocked_branch];
    const Delivery& delivery = sources_.leader.delivery;
    const bool is_served = delivery.instance_count(branch.resource) > 0 ||
                           delivery.instance_count(route_name(branch.application, branch.resource)) > 0;
    awaited = describe_blocking_branch(branch, "commit", is_served);
  }
  return fmt::format("transaction {} is waiting for {}", info->xid, awaited);
}

}  // namespace vow::services
