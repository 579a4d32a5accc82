// The lists and details of registered transactions and their row locks. Every node has them in its
// replicated state.
#include <algorithm>
#include <map>
#include <optional>
#include <string_view>

#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/status/status_service.h"
#include "coordinator/service/txn/txn_view.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

// Returns the branch's resource for display, unless it cannot start with `prefix`. Redacting scans the
// resource, which adds to the `cost` of a list. It changes nothing before its first "*", so the resources of
// other clients are rarely scanned.
std::optional<std::string> display_if_candidate(const registered::Branch& branch, std::string_view prefix,
                                                std::size_t& cost) {
  if (!branch.resource.starts_with(prefix.substr(0, prefix.find('*')))) return std::nullopt;
  cost += branch.resource.size() / 32;
  return display_resource(branch.resource);
}

}  // namespace

std::vector<txn::Xid> StatusService::find_oldest_registered(const TransactionFilter& filter) const {
  std::vector<txn::Xid> found;
  if (!filter.label.empty()) return found;  // they have no labels

  std::size_t cost = 0;
  const auto is_wanted = [&](const registered::Branch& branch) {
    return display_if_candidate(branch, filter.resource, cost) == filter.resource;
  };
  machine().registered().for_each_after(filter.after, [&](const registered::Transaction& entry) {
    cost += 1 + (filter.resource.empty() ? 0 : entry.branches.size());
    const bool has_wanted_state = filter.state.empty() || filter.state == state_name(entry.state);
    if (has_wanted_state && (filter.resource.empty() || std::ranges::any_of(entry.branches, is_wanted)))
      found.push_back(entry.xid);
    return found.size() < filter.limit && cost < max_list_cost;
  });
  return found;
}

std::optional<TransactionInfo> StatusService::show_registered(const txn::Xid& xid) const {
  if (const registered::Transaction* const entry = machine().registered().find(xid))
    return leader_ ? leader_->registered().show(xid) : std::optional(to_info(*entry));

  // The transaction has finished or is unknown. Use the most detailed record that is left.
  const RecentTransactions::Entry* const ended = local_.recent_transactions.find(xid);
  if (ended != nullptr && ended->details) return to_info(*ended->details, ended->at_ms);
  const registered::Resolution found = machine().resolve_registered(xid, leader_ != nullptr);
  if (found.finished) return to_info(*found.finished);
  if (const txn::ForceOutcome* const forced = machine().decisions().forced_outcomes().find(xid))
    return to_info(*forced);

  // Only the leader can tell that the history of a later term than its own was lost.
  const txn::Response response =
      leader_ && found.status == registered::Status::not_leader
          ? leader_->registered().replicated_outcome(xid, std::nullopt)
          : registered::to_response(xid, found, std::nullopt, machine().decisions());
  const bool is_known =
      found.is_commit() || found.is_rollback() || response.verdict == txn::Verdict::forgotten;
  if (!is_known) return std::nullopt;
  return to_info(xid, response);
}

std::vector<wire::RowLockInfo> StatusService::list_row_locks(const wire::ListLocksRequest& request) const {
  std::vector<wire::RowLockInfo> found;
  std::size_t cost = 0;
  machine().registered().for_each_after(txn::Xid(), [&](const registered::Transaction& entry) {
    cost += 1 + entry.branches.size();
    for (const registered::Branch& branch : entry.branches) {
      if (std::ssize(found) >= request.limit) return false;
      if (branch.row_hashes.empty()) continue;

      const std::string_view prefix = branch.row_summary.starts_with(request.prefix)
                                          ? std::string_view()
                                          : std::string_view(request.prefix);
      const std::optional<std::string> resource = display_if_candidate(branch, prefix, cost);
      if (!resource || !resource->starts_with(prefix)) continue;

      wire::RowLockInfo& lock = found.emplace_back();
      lock.resource = *resource;
      lock.row_summary = branch.row_summary;
      lock.locked_rows = number(branch.row_hashes.size());
      lock.xid = to_string(entry.xid);
      lock.name = entry.name;
      lock.state = state_name(entry.state);
      lock.application = branch.application;
      lock.start_time_ms = number(entry.xid.begin_ms);
    }
    return cost < max_list_cost;
  });
  return found;
}

std::vector<ResourceInfo> StatusService::monitored_resources() const {
  if (!leader_) return {};

  std::map<std::string, std::int64_t> explained;  // commands with a finding of their own, by route
  for (const BranchProblem& problem : leader_->registered().problems()) {
    // A warning must not hide that no participant is left to retry the branch.
    if (!problem.is_retried) continue;
    const registered::Transaction* const entry = machine().registered().find(problem.xid);
    const registered::Branch* const branch = entry != nullptr ? entry->find(problem.branch_id) : nullptr;
    if (branch == nullptr) continue;
    ++explained[route_name(branch->application, branch->resource)];
  }

  std::vector<ResourceInfo> resources = list_resources();
  for (ResourceInfo& resource : resources) {
    const auto it = explained.find(resource.resource);
    if (it == explained.end()) continue;

    // Without an instance, the other commands wait but do not fail.
    const std::int64_t stuck = resource.instances > 0 ? resource.failing : resource.backlog;
    if (stuck > it->second) continue;
    resource.failing = 0;
    resource.oldest_ms = 0;
  }
  return resources;
}

}  // namespace vow::services
