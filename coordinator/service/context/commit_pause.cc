#include "coordinator/service/context/commit_pause.h"

#include <algorithm>
#include <utility>

#include "coordinator/service/types/routes.h"

namespace vow::services {

std::string seata_database(std::string_view resource) {
  return display_resource(resource.substr(0, resource.find('?')));
}

HeldResources::HeldResources(const std::vector<std::string>& names) : names_(names.begin(), names.end()) {
  for (const std::string& held : names_) by_seata_database_.emplace(seata_database(held), held);
}

// The name of a `tcc` or `hooks` branch starts with "-". Its callback can wait for a row of a paused
// transaction, so a hold must not wait for it.
bool HeldResources::covers(const txn::BranchName& branch, const std::string& resource) const {
  return !branch.view().starts_with('-') && names_.contains(resource);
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

void CommitPause::enqueue(const txn::Xid& xid, const machine::Command& command) {
  constexpr std::size_t map_entry_bytes = 192;
  Payload encoded(machine::encode(command));
  Charge charge = ledger_.charge(Limit::state, nullptr, encoded.size() + map_entry_bytes);
  queue_.emplace(xid, QueuedCommit{std::move(encoded), std::move(charge)});
}

std::vector<Payload> CommitPause::end() {
  std::vector<Payload> commands;
  commands.reserve(queue_.size());
  for (auto& [xid, queued] : queue_) commands.push_back(std::move(queued.command));

  queue_.clear();
  resources_ = nullptr;
  return commands;
}

}  // namespace vow::services
