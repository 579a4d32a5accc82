// Findings about registered transactions. docs/operate/runbooks/seata.md has the full procedures.
#include <map>

#include <fmt/format.h>

#include "coordinator/service/status/diagnostics.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

struct Advice {
  Severity severity = Severity::critical;
  std::string problem;  // continues "Branch 7 in DATABASE"
  std::string remedy;
};

// Returns the advice for a branch that is blocked. `resolve` is the command that forces its outcome.
Advice advise_blocked(const BranchProblem& problem, const registered::Branch* branch,
                      const std::string& resolve) {
  const std::string retry = fmt::format("`vow tx retry {} --reason ...`", to_string(problem.xid));

  // The rollback of an AT branch restores row images, and fails if a row has changed since.
  const bool is_at_rollback =
      branch != nullptr && branch->protocol == registered::Protocol::at && !problem.is_commit;
  if (!is_at_rollback) {
    return {
        Severity::critical, problem.is_commit ? "cannot commit" : "cannot roll back",
        fmt::format(
            "Fix the cause in the service's log, then run {}. If that is impossible, stop the service, {} "
            "manually, and run {}.",
            retry, problem.is_commit ? "commit the branch" : "roll the branch back", resolve)};
  }
  return {Severity::critical,
          fmt::format(
              "cannot roll back, probably because one of its rows ({}) was changed outside the transaction",
              branch->row_summary),
          fmt::format(
              "The rows stay locked. Set the row to its image after the branch in undo_log, then run {}. Or "
              "undo the branch and delete its row of undo_log in one database transaction, and run {}. See "
              "docs/operate/runbooks/seata.md.",
              retry, resolve)};
}

// Returns the severity, the description and the remedy of a problem. `branch` is null if the transaction has
// finished.
Advice advise(const BranchProblem& problem, const registered::Branch* branch) {
  const std::string resolve =
      fmt::format("`vow tx force-branch {} {} {} --reason ...`", to_string(problem.xid), problem.branch_id,
                  problem.is_commit ? "--committed" : "--rolled-back");

  switch (problem.kind) {
    case BranchProblem::Kind::failed_after_commit:
      return {Severity::critical,
              "failed after its transaction had committed, so its changes are probably missing",
              "If `vow doctor --db URL --orphans` does not list the branch, and its changes are missing, "
              "apply them manually or compensate the other branches. The application must not commit after a "
              "failed or unfinished call."};
    case BranchProblem::Kind::xa_unknown:
      return {
          Severity::warning, "is unknown to its database, and is being retried",
          fmt::format(
              "It has probably finished. If `vow doctor --db URL --orphans` lists it, restart the process "
              "that prepared it. Otherwise {} ends the retries.",
              resolve)};
    case BranchProblem::Kind::unconfirmed:
      return {Severity::warning, "stayed unknown to its database, and is recorded as unconfirmed",
              "It has probably finished. If `vow doctor --db URL --orphans` lists it, execute the statement "
              "that the command prints."};
    case BranchProblem::Kind::blocked:
      break;
  }
  return advise_blocked(problem, branch, resolve);
}

// Adds one finding for `count` branches with the same problem, of which `first` is the oldest.
void add_branch_problem_finding(const registered::Table& table, const BranchProblem& first, std::size_t count,
                                Findings& findings) {
  const registered::Transaction* const entry = table.find(first.xid);
  Advice advice = advise(first, entry != nullptr ? entry->find(first.branch_id) : nullptr);

  std::string message =
      fmt::format("Branch {}{}{} {}.", first.branch_id, first.resource.empty() ? "" : " in ",
                  display_resource(first.resource), advice.problem);
  if (count > 1) message += fmt::format(" It is the oldest of {} such branches.", count);

  wire::Finding& finding = add_finding(findings, finding_kind(first.kind), advice.severity,
                                       std::move(message), std::move(advice.remedy));
  finding.__set_xid(to_string(first.xid));
  if (!first.resource.empty()) finding.__set_resource(display_resource(first.resource));
  if (!first.error.empty()) finding.__set_error(first.error);
}

void add_denied_rollback_finding(const DeniedRollback& denied, Findings& findings) {
  const std::string xid = to_string(denied.xid);
  wire::Finding& finding = add_finding(
      findings, "rollback_denied", Severity::warning,
      fmt::format("{} was not allowed to roll back transaction {}, which may have committed since.",
                  denied.principal, xid),
      fmt::format(
          "Check the outcome with `vow tx show {}`. If that service belongs to the transaction, add one "
          "of its resources to the initiator's grant with `vow grant set --uses`. See "
          "docs/operate/runbooks/seata.md.",
          xid));
  finding.__set_xid(xid);
}

}  // namespace

std::string finding_kind(BranchProblem::Kind kind) {
  constexpr const char* names[] = {"branch_blocked", "branch_failed_after_commit", "xa_branch_unknown",
                                   "branch_unconfirmed"};
  return names[static_cast<std::size_t>(kind)];
}

void diagnose_registered(const StatusService& status, Findings& findings) {
  const registered::Table& table = status.machine().registered();
  const std::size_t count = table.count(registered::State::in_doubt);
  if (count > 0) {
    add_finding(
        findings, "transactions_in_doubt", Severity::critical,
        fmt::format("{} open in the restored backup. Their rows stay locked until an admin decides them.",
                    pluralize(number(count), "registered transaction was", "registered transactions were")),
        "Run `vow recover resolve` with all databases. For those that it leaves in doubt, find the outcome "
        "as docs/operate/runbooks/seata.md describes before you run `vow recover force-outcome`.");
  }

  const std::optional<DeniedRollback>& denied = status.leader_state()->access().denied_rollback();
  if (denied) add_denied_rollback_finding(*denied, findings);

  // One finding covers the branches with the same problem in one resource. The order puts critical kinds
  // first.
  const std::vector<BranchProblem> problems = status.leader_state()->registered().problems();
  std::map<std::pair<BranchProblem::Kind, std::string>, std::vector<const BranchProblem*>> groups;
  for (const BranchProblem& problem : problems) groups[{problem.kind, problem.resource}].push_back(&problem);

  std::size_t added = 0;
  for (const auto& [key, group] : groups) {
    if (added > max_findings) return;
    add_branch_problem_finding(table, *group.front(), group.size(), findings);
    ++added;
  }
}

}  // namespace vow::services
