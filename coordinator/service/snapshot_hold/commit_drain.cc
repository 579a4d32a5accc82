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
  if (!progress_.end_position) progress_.end_position = sources_.native.open().commit_index().next_position();
  while (cost_ < budget && can_scan()) scan_next_registered();

  // All commits have to finish, so checking them can stop at the first one that has not.
  progress_.is_blocked = false;
  while (cost_ < budget && !progress_.is_blocked) {
    if (progress_.awaited.empty() && !await_next_native()) break;

    const Status status = examine(progress_.awaited.back(), budget);
    progress_.is_blocked = status == Status::blocked;
    if (status == Status::finished) progress_.awaited.pop_back();
  }
  return cost_;
}

void CommitDrain::scan_next_registered() {
  const RegisteredIndex::Key key = resources_.keys()[progress_.next_key];
  const std::optional<txn::Xid> xid = sources_.leader.registered_index.next(key, progress_.scanned_to);
  progress_.scanned_to = xid.value_or(txn::Xid());
  if (!xid) {
    ++progress_.next_key;
    return;
  }

  ++cost_;
  const registered::Transaction* const entry = registered_table().find(*xid);
  if (entry != nullptr && may_commit(*entry)) progress_.awaited.push_back({*xid});
}

// The commits that this hold has queued come after `end_position`, because its pause began before them.
bool CommitDrain::await_next_native() {
  const txn::CommitIndex& index = sources_.native.open().commit_index();
  for (; progress_.next_name < resources_.names().size(); ++progress_.next_name) {
    const txn::CommitIndex::Entry* const oldest = index.oldest(resources_.names()[progress_.next_name]);
    if (oldest == nullptr || oldest->position >= *progress_.end_position) continue;

    progress_.awaited.push_back({oldest->xid});
    return true;
  }
  return false;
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
  cost_ += transaction.branches.size();
  for (commit.branch = 0; commit.branch < transaction.branches.size(); ++commit.branch) {
    const txn::OpenBranch& branch = transaction.branches[commit.branch];
    if (branch.is_indexed && resources_.covers(branch.preparation.branch, branch.resource))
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
