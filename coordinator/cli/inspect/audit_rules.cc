#include "coordinator/cli/inspect/audit_rules.h"

#include <algorithm>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "coordinator/common/base/check.h"
#include "coordinator/common/types/xid.h"

namespace vow::cli {
namespace {

// Tolerated clock skew between the cluster and this machine.
constexpr std::uint64_t clock_slack_ms = 60'000;

using CommittedElsewhere = std::set<std::string>;  // xids that have a committed branch record

std::optional<Fault> fault_of_prepared(const LookedAt& in, const PreparedBranch& branch, Outcome outcome,
                                       const CommittedElsewhere& committed, std::uint64_t now_ms) {
  const auto xid = txn::parse_xid(branch.which.xid);
  Fault fault{
      .kind = Fault::Kind::orphan, .database = in.database, .which = branch.which, .what = {}, .todo = {}};
  const bool is_past = xid && xid->deadline_ms() + clock_slack_ms < now_ms;
  if (outcome == Outcome::not_ours && is_past) {
    fault.what = fmt::format("prepared by cluster {}, which is not the audited cluster", xid->cell);
    fault.todo =
        "audit that cluster with --endpoints; if it is permanently lost, see `vow doctor --orphans --cluster-id`";
    return fault;
  }
  if (outcome == Outcome::transaction_committed) {
    fault.what = "still prepared, but the transaction committed and its decision was compacted";
    fault.todo = "compare with the other databases and finish the branch manually (vow explain VOW-2113)";
    return fault;
  }
  if (outcome != Outcome::committed && outcome != Outcome::rolled_back) return std::nullopt;
  fault.what = fmt::format("still prepared, but the transaction is {}", name(outcome));
  fault.todo =
      "start a process that serves this database's resource; see `vow participants`";
  if (outcome == Outcome::committed && committed.contains(branch.which.xid)) {
    fault.kind = Fault::Kind::half_done;
    fault.what += " and another branch has committed";
  }
  return fault;
}

std::optional<Fault> fault_of_ended(const LookedAt& in, const EndedBranch& branch, Outcome outcome) {
  // A transaction's only branch may commit in one phase, without the coordinator's knowledge.
  const bool is_alone = branch.kept_as == "onephase";
  const bool committed_too_much =
      branch.committed && !is_alone && (outcome == Outcome::rolled_back || outcome == Outcome::open);
  const bool cancelled_too_much = !branch.committed && outcome == Outcome::committed;
  if (!committed_too_much && !cancelled_too_much) return std::nullopt;
  return Fault{.kind = Fault::Kind::disagreement,
               .database = in.database,
               .which = branch.which,
               .what = fmt::format("the branch is {}, but the transaction is {}",
                                   branch.committed ? "committed" : "cancelled", name(outcome)),
               .todo =
                   "check for a manual commit, rollback or database restore; repair the data to match "
                   "`vow tx show`"};
}

// Infers the outcome of a record whose transaction's decision was compacted.
Outcome outcome_by_transaction(const LookedAt& in, const EndedBranch& branch) {
  const bool is_committed_here = std::any_of(in.ended.begin(), in.ended.end(), [&](const EndedBranch& each) {
    return each.committed && each.which.xid == branch.which.xid && each.which.branch == branch.which.branch;
  });
  if (!is_committed_here) return Outcome::not_known;
  return branch.committed ? Outcome::committed : Outcome::rolled_back;
}

CommittedElsewhere committed_in(const std::vector<LookedAt>& all) {
  CommittedElsewhere xids;
  for (const LookedAt& in : all) {
    for (const EndedBranch& each : in.ended) {
      if (each.committed) xids.insert(each.which.xid);
    }
  }
  return xids;
}

}  // namespace

const char* name(Fault::Kind kind) {
  switch (kind) {
    case Fault::Kind::orphan:
      return "orphan";
    case Fault::Kind::half_done:
      return "partial_commit";
    case Fault::Kind::leaked_lock:
      return "leaked_lock";
    case Fault::Kind::disagreement:
      return "outcome_mismatch";
  }
  return "orphan";
}

std::string code_of(Fault::Kind kind) { return fmt::format("VOW-40{:02}", 10 + static_cast<int>(kind)); }

AuditResult judge(const std::vector<LookedAt>& all, std::uint64_t now_ms) {
  AuditResult result;
  const CommittedElsewhere committed = committed_in(all);
  std::set<std::string> xids;
  const auto note = [&](std::optional<Fault> fault) {
    if (fault) result.faults.push_back(*std::move(fault));
  };
  for (const LookedAt& in : all) {
    VOW_CHECK(in.of_prepared.size() == in.prepared.size() && in.of_ended.size() == in.ended.size(),
              "{}: a branch has no outcome", in.database);
    ++result.counts.databases;
    for (std::size_t i = 0; i < in.prepared.size(); ++i) {
      const Outcome outcome = in.of_prepared[i];
      xids.insert(in.prepared[i].which.xid);
      ++result.counts.prepared;
      result.counts.at_work += outcome == Outcome::open ? 1 : 0;
      result.counts.not_known += outcome == Outcome::not_known ? 1 : 0;
      note(fault_of_prepared(in, in.prepared[i], outcome, committed, now_ms));
    }
    for (std::size_t i = 0; i < in.ended.size(); ++i) {
      Outcome outcome = in.of_ended[i];
      const bool is_alone = in.ended[i].kept_as == "onephase";
      if (outcome == Outcome::not_ours && !is_alone) continue;  // only its own cluster knows the outcome
      if (outcome == Outcome::transaction_committed) {
        outcome = outcome_by_transaction(in, in.ended[i]);
        result.counts.by_transaction += outcome == Outcome::not_known ? 0 : 1;
      }
      xids.insert(in.ended[i].which.xid);
      result.counts.ended += outcome == Outcome::not_known ? 0 : 1;
      result.counts.not_known += outcome == Outcome::not_known ? 1 : 0;
      note(fault_of_ended(in, in.ended[i], outcome));
    }
    for (const std::string& lock : in.leaked_locks)
      note(Fault{.kind = Fault::Kind::leaked_lock,
                 .database = in.database,
                 .which = {},
                 .what = lock,
                 .todo = "drop the triggers once `vow doctor --orphans` lists no branches in this database"});
  }
  result.counts.transactions = xids.size();
  return result;
}

std::vector<Fault> in_both(const std::vector<Fault>& first, const std::vector<Fault>& second) {
  std::vector<Fault> both;
  for (const Fault& each : second) {
    const bool was_there = std::any_of(first.begin(), first.end(),
                                       [&](const Fault& before) { return each.is_about_the_same(before); });
    if (was_there) both.push_back(each);
  }
  return both;
}

}  // namespace vow::cli
