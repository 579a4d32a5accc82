#include "coordinator/service/txn/txn_view.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>

namespace vow::services {
namespace {

using Standing = txn::OpenBranch::Standing;

std::string_view name(Standing standing) {
  switch (standing) {
    case Standing::enlisted:
      return "enlisted";
    case Standing::preparing:
      return "preparing";
    case Standing::prepared:
      return "prepared";
    case Standing::read_only:
      return "read_only";
    case Standing::refused:
      return "refused";
    case Standing::finished:
      return "finished";
  }
  return "?";
}

TransactionShown begin(const txn::Xid& xid, std::string_view state, txn::Reason reason) {
  TransactionShown shown;
  shown.xid = to_string(xid);
  shown.state = state;
  shown.reason = reason == txn::Reason::none ? "" : name(reason);
  shown.begun_ms = number(xid.begin_ms);
  shown.deadline_ms = number(xid.deadline_ms());
  return shown;
}

BranchShown begin(const txn::Preparation& preparation, std::string resource, std::string_view standing) {
  BranchShown shown;
  shown.branch = preparation.branch.view();
  shown.nonce = number(preparation.nonce.value());
  shown.resource = std::move(resource);
  shown.standing = standing;
  return shown;
}
BranchShown begin(const txn::Xid& xid, const txn::OpenBranch& branch) {
  BranchShown shown = begin(branch.preparation, branch.resource, name(branch.standing));
  shown.voted_ms = number(branch.voted.ms(xid));
  shown.confirmed_ms = number(branch.confirmed.ms(xid));
  return shown;
}

std::string seconds(std::int64_t ms) { return fmt::format("{:.1f} s", static_cast<double>(ms) / 1000.0); }

// Describes the branch that blocks a transaction, with the cause if known.
std::string wait_for_branch(const BranchShown& branch, std::string_view to_do, const Delivery& delivery) {
  const std::string who = fmt::format("branch {} of {} to {}", branch.branch, branch.resource, to_do);
  if (!branch.last_error.empty() && branch.next_attempt_in_ms == 0 &&
      delivery.instances_of(branch.resource) > 0)
    return fmt::format("{}: the last attempt failed ({}); the next retry is in progress", who, branch.last_error);
  if (branch.next_attempt_in_ms > 0) {
    return fmt::format("{}: attempt {} failed ({}); the next retry is in {}", who, branch.attempts,
                       branch.last_error, seconds(branch.next_attempt_in_ms));
  }
  if (delivery.instances_of(branch.resource) == 0) {
    return fmt::format("{}: no process that serves {} is connected", who, branch.resource);
  }
  return who;
}

std::string wait_of(const TransactionShown& shown, txn::State state, const LeaderContext& leading) {
  const auto first = [&](std::string_view standing) -> const BranchShown* {
    for (const BranchShown& branch : shown.branches) {
      if (branch.standing == standing) return &branch;
    }
    return nullptr;
  };
  const BranchShown* branch = nullptr;
  switch (state) {
    case txn::State::open: {
      const auto now_ms = number(leading.clock_ms());
      return fmt::format("its initiator to commit or roll back; it times out in {}",
                         seconds(std::max<std::int64_t>(shown.deadline_ms - now_ms, 0)));
    }
    case txn::State::preparing:
      branch = first("preparing");
      return branch == nullptr ? "" : wait_for_branch(*branch, "prepare and vote", leading.delivery);
    case txn::State::deciding:
      return "a majority of the nodes to persist the decision";
    case txn::State::committing:
      branch = first("prepared");
      return branch == nullptr ? "" : wait_for_branch(*branch, "commit", leading.delivery);
    case txn::State::rolling_back:
      branch = first("prepared");
      if (branch == nullptr) branch = first("enlisted");
      if (branch == nullptr) branch = first("preparing");
      return branch == nullptr ? "" : wait_for_branch(*branch, "roll back", leading.delivery);
    case txn::State::rolled_back:
      return "";
  }
  return "";
}

}  // namespace

TransactionShown shown(const txn::Xid& xid, const txn::Transaction& transaction,
                       const LeaderContext& leading) {
  TransactionShown shown = begin(xid, name(transaction.state), transaction.reason);
  for (const txn::OpenBranch& branch : transaction.branches) {
    BranchShown one = begin(xid, branch);
    if (const auto on_its_way = leading.delivery.progress_of(xid, branch.preparation)) {
      one.attempts = on_its_way->attempts;
      one.last_error = on_its_way->last_error;
      one.next_attempt_in_ms = number(on_its_way->next_attempt_in_ms);
    }
    shown.branches.push_back(std::move(one));
  }
  shown.decided_ms = number(transaction.decided.ms(xid));
  shown.waiting_for = wait_of(shown, transaction.state, leading);
  return shown;
}

TransactionShown shown(const RecentTransactions::Ended& ended) {
  TransactionShown shown = begin(ended.xid, name(ended.answer.verdict), ended.answer.reason);
  shown.decided_ms = number(ended.decided.ms(ended.xid));
  shown.ended_ms = number(ended.at_ms);
  shown.name = ended.name;
  shown.why = ended.why;
  for (const txn::OpenBranch& branch : ended.branches) shown.branches.push_back(begin(ended.xid, branch));
  return shown;
}

TransactionShown shown(const txn::Decision& decision, const txn::ResourceNames& resources) {
  TransactionShown shown = begin(decision.xid, name(txn::Verdict::committed), txn::Reason::none);
  shown.decided_ms = number(decision.decided_ms);
  for (const txn::DecidedBranch& branch : decision.branches) {
    const char* const standing = branch.forced ? "forced" : decision.is_finished() ? "finished" : "prepared";
    shown.branches.push_back(begin(branch.preparation, resources.name(branch.resource), standing));
  }
  if (!decision.is_finished())
    shown.waiting_for = "all branches to confirm; query the leader for details";
  return shown;
}

TransactionShown shown(const txn::Decide& decide, const std::string& name) {
  TransactionShown shown = begin(decide.xid, txn::name(txn::Verdict::committed), txn::Reason::none);
  shown.name = name;
  shown.decided_ms = shown.ended_ms = number(decide.stamp_ms);
  for (const txn::NamedBranch& branch : decide.branches)
    shown.branches.push_back(begin(branch.preparation, branch.resource, "committed"));
  return shown;
}

TransactionShown shown(const txn::Force& force) {
  TransactionShown one = begin(force.xid, "", txn::Reason::none);
  one.ended_ms = number(force.stamp_ms);
  one.forced.push_back(shown(txn::Forced{.branch = force.branch,
                                         .committed = force.committed,
                                         .at_ms = force.stamp_ms,
                                         .who = force.who,
                                         .why = force.why}));
  return one;
}

wire::Forced shown(const txn::Forced& forced) {
  wire::Forced shown;
  shown.branch = forced.branch.view();
  shown.committed = forced.committed;
  shown.at_ms = number(forced.at_ms);
  shown.who = forced.who;
  shown.why = forced.why;
  return shown;
}

std::string distance(std::int64_t ahead_ms) {
  const double seconds = std::abs(static_cast<double>(ahead_ms)) / 1000;
  const auto [amount, unit] = seconds < 7'200     ? std::pair(seconds / 60, "minutes")
                              : seconds < 172'800 ? std::pair(seconds / 3'600, "hours")
                                                  : std::pair(seconds / 86'400, "days");
  return fmt::format("{:.1f} {} {}", amount, unit, ahead_ms > 0 ? "ahead of" : "behind");
}

TransactionShown shown(const txn::Xid& xid, const txn::Answer& answer) {
  return begin(xid, name(answer.verdict), answer.reason);
}

}  // namespace vow::services
