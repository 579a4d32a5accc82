#include "coordinator/service/txn/txn_view.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>

namespace vow::services {
namespace {

using BranchState = txn::OpenBranch::BranchState;

wire::BranchState shown_branch_state(BranchState state) {
  switch (state) {
    case BranchState::enlisted:
      return wire::BranchState::enlisted;
    case BranchState::preparing:
      return wire::BranchState::preparing;
    case BranchState::prepared:
      return wire::BranchState::prepared;
    case BranchState::read_only:
      return wire::BranchState::read_only;
    case BranchState::refused:
      return wire::BranchState::refused;
    case BranchState::finished:
      break;
  }
  return wire::BranchState::finished;
}

TransactionInfo make_info(const txn::Xid& xid, wire::TransactionState state, txn::Reason reason) {
  TransactionInfo info;
  info.xid = to_string(xid);
  info.state = name(state);
  info.reason = reason == txn::Reason::none ? "" : name(reason);
  info.start_time_ms = number(xid.begin_ms);
  info.deadline_ms = number(xid.deadline_ms());
  return info;
}

BranchInfo make_info(const txn::Preparation& preparation, std::string resource, wire::BranchState state) {
  BranchInfo info;
  info.branch = preparation.branch.view();
  info.nonce = number(preparation.nonce.value());
  info.resource = std::move(resource);
  info.state = name(state);
  return info;
}

BranchInfo make_info(const txn::Xid& xid, const txn::OpenBranch& branch) {
  BranchInfo info = make_info(branch.preparation, branch.resource, shown_branch_state(branch.state));
  info.voted_ms = number(branch.voted.ms(xid));
  info.confirmed_ms = number(branch.confirmed.ms(xid));
  return info;
}

wire::BranchState decided_branch_state(const txn::Decision& decision, const txn::DecidedBranch& branch) {
  if (branch.forced) return wire::BranchState::forced;
  return decision.is_finished() ? wire::BranchState::finished : wire::BranchState::prepared;
}

// Returns the first branch in this state, or null.
const BranchInfo* first_branch_in_state(const TransactionInfo& info, wire::BranchState state) {
  for (const BranchInfo& branch : info.branches) {
    if (branch.state == name(state)) return &branch;
  }
  return nullptr;
}

std::string format_seconds(std::int64_t ms) {
  return fmt::format("{:.1f} s", static_cast<double>(ms) / 1000.0);
}

// Describes the event that the transaction is waiting for.
std::string describe_blocker(const TransactionInfo& info, txn::State state, const LeaderContext& leader) {
  const auto describe = [&](const BranchInfo* branch, std::string_view action) {
    if (branch == nullptr) return std::string();
    const txn::Preparation preparation{txn::BranchName::parse(branch->branch).value(),
                                       txn::Nonce(static_cast<std::uint64_t>(branch->nonce))};
    const bool is_served = leader.delivery.is_served(branch->resource, preparation);
    return describe_blocking_branch(*branch, action, is_served);
  };

  switch (state) {
    case txn::State::open: {
      const auto now_ms = number(leader.clock_ms());
      return fmt::format("its initiator to commit or roll back; it times out in {}",
                         format_seconds(std::max<std::int64_t>(info.deadline_ms - now_ms, 0)));
    }
    case txn::State::preparing:
      return describe(first_branch_in_state(info, wire::BranchState::preparing), "prepare and vote");
    case txn::State::deciding:
      return "a majority of the nodes to persist the decision";
    case txn::State::committing:
      return describe(first_branch_in_state(info, wire::BranchState::prepared), "commit");
    case txn::State::rolling_back: {
      const BranchInfo* branch = first_branch_in_state(info, wire::BranchState::prepared);
      if (branch == nullptr) branch = first_branch_in_state(info, wire::BranchState::enlisted);
      if (branch == nullptr) branch = first_branch_in_state(info, wire::BranchState::preparing);
      return describe(branch, "roll back");
    }
    case txn::State::rolled_back:
      return "";
  }
  return "";
}

}  // namespace

wire::TransactionState shown_state(txn::Verdict verdict) {
  switch (verdict) {
    case txn::Verdict::committed:
      return wire::TransactionState::committed;
    case txn::Verdict::rolled_back:
      return wire::TransactionState::rolled_back;
    case txn::Verdict::nothing_to_commit:
      return wire::TransactionState::nothing_to_commit;
    case txn::Verdict::forgotten:
      return wire::TransactionState::forgotten;
    case txn::Verdict::open:
      return wire::TransactionState::open;
    case txn::Verdict::accepted:
    case txn::Verdict::pending:
    case txn::Verdict::unknown:
    case txn::Verdict::not_leader:
    case txn::Verdict::wrong_cluster:
    case txn::Verdict::overloaded:
    case txn::Verdict::invalid:
    case txn::Verdict::denied:
      break;
  }
  return wire::TransactionState::unknown;
}

std::string describe_blocking_branch(const BranchInfo& branch, std::string_view action, bool is_served) {
  std::string subject = fmt::format("branch {} of {} to {}", branch.branch, branch.resource, action);

  const bool is_retrying = !branch.last_error.empty() && branch.next_attempt_in_ms == 0 && is_served;
  if (is_retrying) {
    return fmt::format("{}: the last attempt failed ({}); the next retry is in progress", subject,
                       branch.last_error);
  }
  if (branch.next_attempt_in_ms > 0) {
    return fmt::format("{}: attempt {} failed ({}); the next retry is in {}", subject, branch.attempts,
                       branch.last_error, format_seconds(branch.next_attempt_in_ms));
  }
  if (!is_served) return fmt::format("{}: no process that serves {} is connected", subject, branch.resource);
  return subject;
}

TransactionInfo to_info(const txn::Xid& xid, const txn::Transaction& transaction,
                        const LeaderContext& leader) {
  TransactionInfo info = make_info(xid, shown_state(transaction.state), transaction.reason);
  for (const txn::OpenBranch& branch : transaction.branches) {
    BranchInfo entry = make_info(xid, branch);
    if (const auto progress = leader.delivery.find_progress(xid, branch.preparation)) {
      entry.attempts = progress->attempts;
      entry.last_error = progress->last_error;
      entry.next_attempt_in_ms = number(progress->next_attempt_in_ms);
    }
    info.branches.push_back(std::move(entry));
  }

  info.decided_ms = number(transaction.decided.ms(xid));
  info.blocked_on = describe_blocker(info, transaction.state, leader);
  if (leader.pause.is_queued(xid)) info.blocked_on = CommitPause::blocked_on;
  return info;
}

TransactionInfo to_info(const RecentTransactions::Entry& ended) {
  TransactionInfo info = make_info(ended.xid, shown_state(ended.response.verdict), ended.response.reason);
  info.decided_ms = number(ended.decided.ms(ended.xid));
  info.end_time_ms = number(ended.at_ms);
  info.name = ended.name;
  info.message = ended.reason;
  info.labels = ended.labels;
  for (const txn::OpenBranch& branch : ended.branches) info.branches.push_back(make_info(ended.xid, branch));
  return info;
}

TransactionInfo to_info(const txn::Decision& decision, const txn::ResourceNames& resources) {
  TransactionInfo info = make_info(decision.xid, wire::TransactionState::committed, txn::Reason::none);
  info.decided_ms = number(decision.decided_ms);
  for (const txn::DecidedBranch& branch : decision.branches) {
    const wire::BranchState state = decided_branch_state(decision, branch);
    info.branches.push_back(make_info(branch.preparation, resources.name(branch.resource_index), state));
  }
  if (!decision.is_finished()) info.blocked_on = "all branches to confirm; query the leader for details";
  return info;
}

TransactionInfo to_info(const machine::Decide& decide) {
  TransactionInfo info = make_info(decide.xid, wire::TransactionState::committed, txn::Reason::none);
  info.name = decide.name;
  info.labels = decide.labels;
  info.decided_ms = number(decide.timestamp_ms);
  info.end_time_ms = info.decided_ms;
  for (const txn::ProposedBranch& branch : decide.branches)
    info.branches.push_back(make_info(branch.preparation, branch.resource, wire::BranchState::committed));
  return info;
}

TransactionInfo to_info(const txn::ForceBranch& force) {
  TransactionInfo entry = make_info(force.xid, wire::TransactionState::unknown, txn::Reason::none);
  entry.state.clear();  // the history merges this entry with the one that has the state
  entry.end_time_ms = number(force.timestamp_ms);
  entry.forced.push_back(to_forced_info(force));
  return entry;
}

TransactionInfo to_info(const txn::ForceOutcome& force) {
  const txn::Verdict verdict = force.committed ? txn::Verdict::committed : txn::Verdict::rolled_back;
  TransactionInfo info = make_info(force.xid, shown_state(verdict), txn::Reason::forced);
  info.decided_ms = number(force.timestamp_ms);
  info.end_time_ms = info.decided_ms;
  info.message = fmt::format("operator {}: {}", force.operator_name, force.reason);

  for (const txn::Preparation& preparation : force.preparations) {
    const wire::BranchState state =
        preparation.nonce.is_zero() ? wire::BranchState::excluded : wire::BranchState::forced;
    info.branches.push_back(make_info(preparation, /*resource=*/"", state));
  }
  return info;
}

wire::ForcedBranchInfo to_forced_info(const txn::ForceBranch& forced) {
  wire::ForcedBranchInfo info;
  info.branch = forced.branch.view();
  info.committed = forced.committed;
  info.at_ms = number(forced.timestamp_ms);
  info.operator_name = forced.operator_name;
  info.reason = forced.reason;
  return info;
}

std::string format_skew(std::int64_t ahead_ms) {
  constexpr double minute_s = 60;
  constexpr double hour_s = 3'600;
  constexpr double day_s = 86'400;

  const double seconds = std::abs(static_cast<double>(ahead_ms)) / 1000;
  const char* const direction = ahead_ms > 0 ? "ahead of" : "behind";
  if (seconds < 2 * hour_s) return fmt::format("{:.1f} minutes {}", seconds / minute_s, direction);
  if (seconds < 2 * day_s) return fmt::format("{:.1f} hours {}", seconds / hour_s, direction);
  return fmt::format("{:.1f} days {}", seconds / day_s, direction);
}

TransactionInfo to_info(const txn::Xid& xid, const txn::Response& response) {
  return make_info(xid, shown_state(response.verdict), response.reason);
}

}  // namespace vow::services
