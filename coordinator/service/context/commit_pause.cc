#include "coordinator/service/context/commit_pause.h"

#include <algorithm>
#include <utility>

#include "coordinator/state/txn/commit_index.h"

namespace vow::services {

HeldResources::HeldResources(const std::vector<std::string>& names) : names_(names) {
  std::ranges::sort(names_);
  names_.erase(std::unique(names_.begin(), names_.end()), names_.end());

  for (const std::string& held : names_) {
    keys_.push_back(RegisteredIndex::key_of(held));
    by_seata_database_.emplace(seata_database(held), held);
  }
}

bool HeldResources::covers(const txn::BranchName& branch, const std::string& resource) const {
  return txn::CommitIndex::includes(branch) && std::ranges::binary_search(names_, resource);
}

bool HeldResources::covers(const registered::Branch& branch) const {
  if (branch.preparation) return covers(branch.preparation->branch, branch.resource);

  return branch.protocol == registered::Protocol::xa && branch.withdrawal == registered::Withdrawal::none &&
         by_seata_database_.contains(seata_database(branch.resource));
}

bool HeldResources::covers(const txn::Decide& decide) const {
  return std::ranges::any_of(decide.branches, [this](const txn::ProposedBranch& branch) {
    return covers(branch.preparation.branch, branch.resource);
  });
}

bool HeldResources::covers(const registered::Transaction& entry) const {
  return std::ranges::any_of(entry.branches,
                             [this](const registered::Branch& branch) { return covers(branch); });
}

std::vector<std::string> HeldResources::names_of(const registered::Branch& branch) const {
  std::vector<std::string> names;
  const auto [first, last] = by_seata_database_.equal_range(seata_database(branch.resource));
  for (auto it = first; it != last; ++it) names.push_back(it->second);
  return names;
}

// Consults the index first, so that the branches of unrelated transactions are not examined during a pause.
bool CommitPause::applies_to(const registered::Transaction& entry) const {
  if (resources_ == nullptr) return false;

  const auto is_listed = [&](RegisteredIndex::Key key) { return index_.contains(key, entry.xid); };
  return std::ranges::any_of(resources_->keys(), is_listed) && resources_->covers(entry);
}

void CommitPause::enqueue(const txn::Xid& xid, const machine::Command& command) {
  constexpr std::size_t map_entry_bytes = 192;
  Payload encoded(machine::encode(command));
  Charge charge = ledger_.charge(Limit::state, nullptr, encoded.size() + map_entry_bytes);
  queue_.emplace(xid, QueuedCommit{std::move(encoded), std::move(charge)});
}

std::vector<std::pair<txn::Xid, Payload>> CommitPause::end() {
  std::vector<std::pair<txn::Xid, Payload>> commands;
  commands.reserve(queue_.size());
  for (auto& [xid, queued] : queue_) commands.emplace_back(xid, std::move(queued.command));

  queue_.clear();
  resources_ = nullptr;
  return commands;
}

}  // namespace vow::services
