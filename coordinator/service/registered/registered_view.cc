#include "coordinator/service/registered/registered_view.h"

#include <map>
#include <string>

#include "coordinator/service/txn/txn_view.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

// A branch of protocol `vow` has the name under which its database knows it. `vow recover` relies on this.
std::string shown_branch_name(const registered::Branch& branch) {
  return branch.preparation ? std::string(branch.preparation->branch.view())
                            : std::to_string(branch.branch_id);
}

// Returns what an unfinished transaction waits for, as far as the replicated state shows.
std::string_view awaited_by(registered::State state) {
  if (state == registered::State::open) return "its initiator to commit or roll back";
  if (state == registered::State::in_doubt)
    return "an admin to decide it with `vow recover`, because it was open in a restored backup";
  return "all branches to confirm; query the leader for details";
}

// `info` must already list the branches. `entry` is null if only their ids remain.
void add_conclusion(const registered::Conclusion& conclusion, const registered::Transaction* entry,
                    TransactionInfo& info) {
  info.decided_ms = number(conclusion.time_ms);
  info.message = conclusion.message;

  std::map<std::string, wire::BranchState> states;
  for (const registered::Force& force : conclusion.forced) {
    wire::ForcedBranchInfo& shown = info.forced.emplace_back();
    const registered::Branch* const branch = entry != nullptr ? entry->find(force.branch_id) : nullptr;
    shown.branch = branch != nullptr ? shown_branch_name(*branch) : std::to_string(force.branch_id);
    shown.committed = force.committed;
    shown.at_ms = number(force.timestamp_ms);
    shown.operator_name = is_unconfirmed(force) ? "the leader" : force.operator_name;
    shown.reason = force.reason;
    states[shown.branch] = is_unconfirmed(force) ? wire::BranchState::unconfirmed : wire::BranchState::forced;
  }

  for (BranchInfo& branch : info.branches) {
    // `vow doctor --orphans` must see a withdrawal, also of a forced branch.
    const auto it = states.find(branch.branch);
    if (it != states.end() && branch.state != name(wire::BranchState::withdrawn))
      branch.state = name(it->second);
  }
}

}  // namespace

std::string_view state_name(registered::State state) {
  switch (state) {
    case registered::State::open:
      return name(wire::TransactionState::open);
    case registered::State::in_doubt:
      return name(wire::TransactionState::in_doubt);
    case registered::State::committing:
      return name(wire::TransactionState::committing);
    case registered::State::rolling_back:
      return name(wire::TransactionState::rolling_back);
  }
  return name(wire::TransactionState::unknown);
}

TransactionInfo to_info(const registered::Transaction& entry, std::uint64_t end_ms) {
  // Describe the transaction as finished. If it is not, `end_ms` is 0, and its state is replaced at the end.
  const bool is_commit = entry.state == registered::State::committing;
  TransactionInfo info =
      to_info(entry.xid, txn::Response{is_commit ? txn::Verdict::committed : txn::Verdict::rolled_back,
                                       entry.conclusion.reason});
  info.name = entry.name;
  info.end_time_ms = number(end_ms);

  for (const registered::Branch& branch : entry.branches) {
    BranchInfo& shown = info.branches.emplace_back();
    shown.branch = shown_branch_name(branch);
    shown.nonce = branch.preparation ? number(branch.preparation->nonce.value()) : 0;
    shown.resource = display_resource(branch.resource);
    if (branch.withdrawal != registered::Withdrawal::none) {
      shown.state = name(wire::BranchState::withdrawn);
    } else {
      shown.state = name(end_ms != 0 ? wire::BranchState::finished : wire::BranchState::prepared);
    }
    if (branch.failed_after_commit) shown.last_error = "the branch failed after the decision to commit";
    shown.voted_ms = number(branch.timestamp_ms);
    shown.protocol = name(branch.protocol);
    shown.application = branch.application;
    shown.locked_rows = number(branch.row_hashes.size());
    shown.row_summary = branch.row_summary;
  }

  add_conclusion(entry.conclusion, &entry, info);
  if (end_ms != 0) return info;

  info.state = state_name(entry.state);
  info.blocked_on = awaited_by(entry.state);
  return info;
}

TransactionInfo to_info(const registered::Finished& entry) {
  TransactionInfo info =
      to_info(entry.xid, txn::Response{entry.committed ? txn::Verdict::committed : txn::Verdict::rolled_back,
                                       entry.conclusion.reason});
  for (const std::uint64_t branch_id : entry.branch_ids) {
    BranchInfo& shown = info.branches.emplace_back();
    shown.branch = std::to_string(branch_id);
    shown.state = name(wire::BranchState::finished);
  }
  add_conclusion(entry.conclusion, nullptr, info);
  return info;
}

}  // namespace vow::services
