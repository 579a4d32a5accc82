#include "cli/databases/audit/audit_rules.h"

#include <optional>
#include <set>
#include <string_view>
#include <tuple>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/types/xid.h"
#include "database-tools/seata_branches.h"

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

  // Report the branches that the coordinator will never finish, which need an operator.
  const bool is_expired = xid && xid->deadline_ms() + clock_slack_ms < now_ms;
  if (outcome == Outcome::wrong_cluster && is_expired) {
    violation.message =
        fmt::format("prepared by cluster {}, which is not the audited cluster", xid->cluster_id);
    violation.remedy =
        "never finish it manually; audit that cluster with --endpoints, or if it is permanently lost, "
        "restore it (with --empty if there is no backup) and run `vow recover resolve`";
    return violation;
  }
  if (outcome == Outcome::history_lost) {
    violation.message = "still prepared, and a restore has lost the history of its transaction";
    violation.remedy = "run `vow recover resolve`";
    return violation;
  }
  if (outcome == Outcome::transaction_committed) {
    violation.message = "still prepared, but the transaction committed and its decision was compacted";
    violation.remedy = "follow `vow explain VOW-2113`";
    return violation;
  }

  // Any other branch is a violation only once its transaction is decided. The undo record of a committed AT
  // branch is not one, because its changes are already committed.
  if (outcome != Outcome::committed && outcome != Outcome::rolled_back) return std::nullopt;
  if (outcome == Outcome::committed && branch.is_undo_record()) return std::nullopt;

  violation.message = fmt::format("still prepared, but the transaction is {}", name(outcome));
  violation.remedy = "start a process that serves this database's resource; see `vow participants`";
  if (is_seata_branch(branch.id)) {
    violation.remedy =
        "see `vow tx show`; if the transaction has finished, finish the branch manually "
        "(docs/operate/runbooks/seata.md)";
  }
  if (outcome == Outcome::committed && committed.contains(branch.id.xid)) {
    violation.kind = Violation::Kind::partial_commit;
    violation.message += " and another branch has committed";
  }
  return violation;
}

std::optional<Violation> check_finished(const DatabaseSnapshot& snapshot, const FinishedBranch& branch,
                                        Outcome outcome) {
  // A transaction's only branch may commit in one phase, without the coordinator's knowledge.
  const bool is_one_phase = branch.mode == BranchMode::onephase;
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

// The xids and branch names of the committed records in one database.
using CommittedBranches = std::set<std::pair<std::string_view, std::string_view>>;

CommittedBranches committed_branches(const DatabaseSnapshot& snapshot) {
  CommittedBranches branches;
  for (const FinishedBranch& entry : snapshot.finished) {
    if (entry.committed) branches.emplace(entry.id.xid, entry.id.branch);
  }
  return branches;
}

// Infers the outcome of a record whose transaction's decision was compacted.
Outcome infer_compacted_outcome(const CommittedBranches& committed, const FinishedBranch& branch) {
  if (branch.committed) return Outcome::committed;
  return committed.contains({branch.id.xid, branch.id.branch}) ? Outcome::rolled_back : Outcome::unknown;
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

// The database, and the branch or lock, that a violation concerns. The kind of a branch's violation may change
// between passes.
using Subject = std::tuple<std::string_view, std::string_view, std::string_view, std::uint64_t, bool>;

Subject subject_of(const Violation& violation) {
  const preparation& id = violation.id;
  return {violation.database, id.xid, id.branch, id.nonce, violation.kind == Violation::Kind::leaked_lock};
}

// Accumulates the counts and the violations of several databases.
class AuditEvaluation {
 public:
  AuditEvaluation(CommittedXids committed, std::uint64_t now_ms)
      : committed_(std::move(committed)), now_ms_(now_ms) {}

  void add(const DatabaseSnapshot& snapshot) {
    VOW_CHECK(snapshot.prepared_outcomes.size() == snapshot.prepared.size() &&
                  snapshot.finished_outcomes.size() == snapshot.finished.size(),
              "{}: a branch has no outcome", snapshot.database);
    ++result_.counts.databases;

    for (std::size_t i = 0; i < snapshot.prepared.size(); ++i) {
      add_prepared(snapshot, snapshot.prepared[i], snapshot.prepared_outcomes[i]);
    }

    const CommittedBranches committed_here = committed_branches(snapshot);
    for (std::size_t i = 0; i < snapshot.finished.size(); ++i) {
      add_finished(snapshot, snapshot.finished[i], snapshot.finished_outcomes[i], committed_here);
    }

    for (const std::string& lock : snapshot.leaked_locks) {
      result_.violations.push_back(
          {.kind = Violation::Kind::leaked_lock,
           .database = snapshot.database,
           .id = {},
           .message = lock,
           .remedy = "drop the triggers once `vow doctor --orphans` lists no branches in this database"});
    }
  }

  [[nodiscard]] AuditResult finish() {
    result_.counts.transactions = xids_.size();
    return std::move(result_);
  }

 private:
  void add_prepared(const DatabaseSnapshot& snapshot, const PreparedBranch& branch, Outcome outcome) {
    xids_.insert(branch.id.xid);
    ++result_.counts.prepared;
    if (outcome == Outcome::open) ++result_.counts.in_flight;
    if (is_unknown(outcome)) ++result_.counts.unknown;

    auto violation = check_prepared(snapshot, branch, outcome, committed_, now_ms_);
    if (violation) result_.violations.push_back(*std::move(violation));
  }

  void add_finished(const DatabaseSnapshot& snapshot, const FinishedBranch& branch, Outcome outcome,
                    const CommittedBranches& committed_here) {
    // Only its own cluster knows the outcome.
    if (outcome == Outcome::wrong_cluster && branch.mode != BranchMode::onephase) return;
    if (outcome == Outcome::transaction_committed) {
      outcome = infer_compacted_outcome(committed_here, branch);
      if (outcome != Outcome::unknown) ++result_.counts.compacted;
    }

    xids_.insert(branch.id.xid);
    if (is_unknown(outcome)) {
      ++result_.counts.unknown;
    } else if (outcome == Outcome::history_lost) {
      ++result_.counts.lost;
    } else {
      ++result_.counts.finished;
    }

    auto violation = check_finished(snapshot, branch, outcome);
    if (violation) result_.violations.push_back(*std::move(violation));
  }

  const CommittedXids committed_;
  const std::uint64_t now_ms_;
  std::set<std::string> xids_;
  AuditResult result_;
};

}  // namespace

std::string error_code(Violation::Kind kind) {
  return fmt::format("VOW-40{:02}", 10 + static_cast<int>(kind));
}

AuditResult evaluate(const std::vector<DatabaseSnapshot>& snapshots, std::uint64_t now_ms) {
  AuditEvaluation evaluation(committed_xids(snapshots), now_ms);
  for (const DatabaseSnapshot& snapshot : snapshots) evaluation.add(snapshot);
  return evaluation.finish();
}

std::vector<Violation> persistent_violations(const std::vector<Violation>& first,
                                             const std::vector<Violation>& second) {
  std::set<Subject> earlier;
  for (const Violation& violation : first) earlier.insert(subject_of(violation));

  std::vector<Violation> persistent;
  for (const Violation& violation : second) {
    if (earlier.contains(subject_of(violation))) persistent.push_back(violation);
  }
  return persistent;
}

}  // namespace vow::cli
