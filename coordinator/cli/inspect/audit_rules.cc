#include "coordinator/cli/inspect/audit_rules.h"

#include <algorithm>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/types/xid.h"
#include "coordinator/cli/inspect/seata_branches.h"

namespace vow::cli {
namespace {

// Tolerated clock skew between the cluster and this machine.
constexpr std::uint64_t clock_slack_ms = 60'000;

using CommittedXids = std::set<std::string>;  // xids that have a committed branch record

bool is_unknown(Outcome outcome) { return outcome == Outcome::unknown || outcome == Outcome::undetermined; }

std::optional<Violation> check_prepared(const DatabaseSnapshot& snapshot, const PreparedBranch& branch,
                                        Outcome outcome, const CommittedXids& committed,
                                        std::uint64_t now_ms) {
  const auto xid = txn::parse_xid(branch.id.xid);
  Violation violation{.kind = Violation::Kind::orphan,
                      .database = snapshot.database,
                      .id = branch.id,
                      .message = {},
                      .remedy = {}};
  const bool is_expired = xid && xid->deadline_ms() + clock_slack_ms < now_ms;
  if (outcome == Outcome::wrong_cluster && is_expired) {
    violation.message =
        fmt::format("prepared by cluster {}, which is not the audited cluster", xid->cluster_id);
    violation.remedy =
        "audit that cluster with --endpoints; if it is permanently lost, see `vow doctor --orphans "
        "--cluster-id`";
    return violation;
  }
  if (outcome == Outcome::history_lost) {
    violation.message = "still prepared, and a restore has lost the history of its transaction";
    violation.remedy = "resolve it with `vow recover`";
    return violation;
  }
  if (outcome == Outcome::transaction_committed) {
    violation.message = "still prepared, but the transaction committed and its decision was compacted";
    violation.remedy =
        "compare with the other databases and finish the branch manually (vow explain VOW-2113)";
    return violation;
  }
  if (outcome != Outcome::committed && outcome != Outcome::rolled_back) return std::nullopt;
  if (outcome == Outcome::committed && branch.is_undo_record()) return std::nullopt;
  violation.message = fmt::format("still prepared, but the transaction is {}", name(outcome));
  violation.remedy = "start a process that serves this database's resource; see `vow participants`";
  if (is_seata_branch(branch.id))
    violation.remedy =
        "see `vow tx show`; if the transaction has finished, finish the branch manually "
        "(docs/runbooks/seata.md)";
  if (outcome == Outcome::committed && committed.contains(branch.id.xid)) {
    violation.kind = Violation::Kind::partial_commit;
    violation.message += " and another branch has committed";
  }
  return violation;
}

std::optional<Violation> check_finished(const DatabaseSnapshot& snapshot, const FinishedBranch& branch,
                                        Outcome outcome) {
  // A transaction's only branch may commit in one phase, without the coordinator's knowledge.
  const bool is_one_phase = branch.mode == "onephase";
  const bool wrongly_committed =
      branch.committed && !is_one_phase && (outcome == Outcome::rolled_back || outcome == Outcome::open);
  const bool wrongly_cancelled = !branch.committed && outcome == Outcome::committed;
  if (!wrongly_committed && !wrongly_cancelled) return std::nullopt;
  return Violation{.kind = Violation::Kind::outcome_mismatch,
                   .database = snapshot.database,
                   .id = branch.id,
                   .message = fmt::format("the branch is {}, but the transaction is {}",
                                          branch.committed ? "committed" : "cancelled", name(outcome)),
                   .remedy =
                       "check for a manual commit, rollback or database restore; repair the data to match "
                       "`vow tx show`"};
}

// Infers the outcome of a record whose transaction's decision was compacted.
Outcome infer_compacted_outcome(const DatabaseSnapshot& snapshot, const FinishedBranch& branch) {
  const bool is_committed_here = std::ranges::any_of(snapshot.finished, [&](const FinishedBranch& entry) {
    return entry.committed && entry.id.xid == branch.id.xid && entry.id.branch == branch.id.branch;
  });
  if (!is_committed_here) return Outcome::unknown;
  return branch.committed ? Outcome::committed : Outcome::rolled_back;
}

CommittedXids committed_xids(const std::vector<DatabaseSnapshot>& snapshots) {
  CommittedXids xids;
  for (const DatabaseSnapshot& snapshot : snapshots) {
    for (const FinishedBranch& entry : snapshot.finished) {
      if (entry.committed) xids.insert(entry.id.xid);
    }
  }
  return xids;
}

}  // namespace

const char* name(Violation::Kind kind) {
  switch (kind) {
    case Violation::Kind::orphan:
      return "orphan";
    case Violation::Kind::partial_commit:
      return "partial_commit";
    case Violation::Kind::leaked_lock:
      return "leaked_lock";
    case Violation::Kind::outcome_mismatch:
      return "outcome_mismatch";
    case Violation::Kind::lost_branch:
      return "lost_branch";
  }
  return "orphan";
}

std::string error_code(Violation::Kind kind) {
  return fmt::format("VOW-40{:02}", 10 + static_cast<int>(kind));
}

AuditResult evaluate(const std::vector<DatabaseSnapshot>& snapshots, std::uint64_t now_ms) {
  AuditResult result;
  const CommittedXids committed = committed_xids(snapshots);
  std::set<std::string> xids;
  const auto add_violation = [&](std::optional<Violation> violation) {
    if (violation) result.violations.push_back(*std::move(violation));
  };
  for (const DatabaseSnapshot& snapshot : snapshots) {
    VOW_CHECK(snapshot.prepared_outcomes.size() == snapshot.prepared.size() &&
                  snapshot.finished_outcomes.size() == snapshot.finished.size(),
              "{}: a branch has no outcome", snapshot.database);
    ++result.counts.databases;
    for (std::size_t i = 0; i < snapshot.prepared.size(); ++i) {
      const Outcome outcome = snapshot.prepared_outcomes[i];
      xids.insert(snapshot.prepared[i].id.xid);
      ++result.counts.prepared;
      result.counts.in_flight += outcome == Outcome::open ? 1 : 0;
      result.counts.unknown += is_unknown(outcome) ? 1 : 0;
      add_violation(check_prepared(snapshot, snapshot.prepared[i], outcome, committed, now_ms));
    }
    for (std::size_t i = 0; i < snapshot.finished.size(); ++i) {
      Outcome outcome = snapshot.finished_outcomes[i];
      const bool is_one_phase = snapshot.finished[i].mode == "onephase";
      if (outcome == Outcome::wrong_cluster && !is_one_phase)
        continue;  // only its own cluster knows the outcome
      if (outcome == Outcome::transaction_committed) {
        outcome = infer_compacted_outcome(snapshot, snapshot.finished[i]);
        result.counts.compacted += outcome == Outcome::unknown ? 0 : 1;
      }
      xids.insert(snapshot.finished[i].id.xid);
      result.counts.finished += is_unknown(outcome) || outcome == Outcome::history_lost ? 0 : 1;
      result.counts.lost += outcome == Outcome::history_lost ? 1 : 0;
      result.counts.unknown += is_unknown(outcome) ? 1 : 0;
      add_violation(check_finished(snapshot, snapshot.finished[i], outcome));
    }
    for (const std::string& lock : snapshot.leaked_locks)
      add_violation(Violation{
          .kind = Violation::Kind::leaked_lock,
          .database = snapshot.database,
          .id = {},
          .message = lock,
          .remedy = "drop the triggers once `vow doctor --orphans` lists no branches in this database"});
  }
  result.counts.transactions = xids.size();
  return result;
}

std::vector<Violation> persistent_violations(const std::vector<Violation>& first,
                                             const std::vector<Violation>& second) {
  std::vector<Violation> persistent;
  for (const Violation& violation : second) {
    const auto is_same = [&](const Violation& earlier) { return violation.has_same_subject(earlier); };
    if (std::ranges::any_of(first, is_same)) persistent.push_back(violation);
  }
  return persistent;
}

}  // namespace vow::cli
