// Findings about the branches and errors that participants report with `reconcile`.
#include <algorithm>

#include <fmt/format.h>

#include "common/base/units.h"
#include "common/types/wire_states.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {
namespace {

// A report outlives the processes that sent it, so its branches may have been finished since.
bool is_stale_group(const ScanReport& report, const StuckBranches& group, std::uint64_t now_ms) {
  return now_ms > group.seen_at_ms + 3 * report.interval_ms;
}

std::string operator_remedy(const Ruling& ruling) {
  if (ruling.outcome.verdict == txn::Verdict::wrong_cluster) {
    return fmt::format(
        "Do not finish the branch manually: its transaction may have committed in other databases. If "
        "cluster {} exists, connect the service to it. If it is lost, restore it, even without a backup; see "
        "`vow explain VOW-2010`.",
        ruling.xid.cluster_id);
  }
  if (ruling.outcome.reason == txn::Reason::history_lost) {
    return "Do not finish the branch manually: its transaction may have committed in other databases. "
           "`vow recover resolve` finds the outcome; follow docs/operate/runbooks/restore.md.";
  }
  return fmt::format(
      "Vow will not finish the branch, and its rows stay locked. List such branches with "
      "`vow doctor --db URL --orphans`, and follow `vow explain {}`.",
      ruling.stuck->reason);
}

std::string overdue_remedy(const ScanReport& report, txn::Verdict verdict) {
  if (verdict == txn::Verdict::pending || verdict == txn::Verdict::unknown) {
    return "The branch waits for the cluster to replicate its outcome, and its service is not at fault. If "
           "this persists, see `vow cluster status` and the members' /readyz?verbose.";
  }
  return fmt::format(
      "The rows stay locked until the branch is finished. Check the log of {}, and restart the process if it "
      "hangs.",
      report.process);
}

wire::Finding stuck_finding(const std::string& resource, const ScanReport& report, const StuckBranches& group,
                            std::uint64_t now_ms) {
  const Ruling& ruling = group.ruling;
  wire::Finding finding;
  finding.kind = "branch_stuck";
  finding.critical = true;

  std::string cause;
  if (ruling.stuck->kind == StuckCause::Kind::needs_operator) {
    finding.kind = "branch_needs_operator";
    cause = describe_operator_cause(ruling);
    finding.remedy = operator_remedy(ruling);
  } else if (ruling.stuck->kind == StuckCause::Kind::finish_failed) {
    cause = fmt::format("recovery cannot {}",
                        ruling.outcome.verdict == txn::Verdict::committed ? "commit it" : "roll it back");
    finding.remedy = phase_two_remedy(group.error);
    finding.__set_error(group.error);
  } else if (ruling.stuck->kind == StuckCause::Kind::foreign) {
    cause = "its transaction has committed it for another resource";
    finding.remedy =
        "Look up the branch's resource with `vow tx show`. If that resource uses this database server, or "
        "did under an earlier name, start its service under that name. Roll the branch back manually only if "
        "that resource never had access to the server: the initiator has then listed a branch whose vote was "
        "denied.";
  } else {
    cause = fmt::format("the state of its transaction is {}", name(ruling.outcome.verdict));
    finding.remedy = overdue_remedy(report, ruling.outcome.verdict);
  }

  finding.message = fmt::format("Branch {} has been prepared in {} for {}: {}.", group.name, resource,
                                humanize_duration(group.age_ms(now_ms)), cause);
  if (group.count > 1) finding.message += fmt::format(" It is the oldest of {} such branches.", group.count);

  if (is_stale_group(report, group, now_ms))
    finding.remedy += describe_stale_report(now_ms - group.seen_at_ms);

  finding.__set_resource(resource);
  if (ruling.outcome.verdict != txn::Verdict::wrong_cluster) finding.__set_xid(to_string(ruling.xid));
  return finding;
}

wire::Finding failing_scan_finding(const std::string& resource, const ScanReport& report,
                                   std::uint64_t now_ms) {
  wire::Finding finding;
  finding.kind = "recovery_failing";
  finding.__set_resource(resource);

  if (report.error.empty()) {
    finding.message = fmt::format("No process has scanned {} for prepared branches for {}.", resource,
                                  humanize_duration(now_ms - report.scanned_at_ms));
    finding.remedy = "A process that hangs may hold the recovery lock in the database. Restart it.";
  } else {
    finding.message =
        fmt::format("Scans of {} are failing, so prepared branches may go unnoticed.", resource);
    finding.remedy = database_remedy(report.error);
    finding.__set_error(report.error);
  }
  return finding;
}

// This is only a warning, because the other processes of the resource may be healthy.
void add_failing_writes(const std::string& resource, const ScanReport& report, Findings& findings) {
  wire::Finding& finding = add_finding(
      findings, "database_failing", Severity::warning,
      fmt::format("{} cannot commit in {}.", report.writes.process, resource),
      "Check the database and its synchronous standby. See docs/operate/runbooks/database-failover.md.");
  finding.__set_error(report.writes.error);
  finding.__set_resource(resource);
}

void add_table_change(const std::string& resource, const ScanReport::TableChange& change,
                      std::uint64_t now_ms, Findings& findings) {
  const bool is_inherited = change.process.empty();
  const std::string process = is_inherited ? "A process" : change.process;
  const std::string time =
      is_inherited ? "before the last leader change" : humanize_duration(now_ms - change.at_ms) + " ago";

  add_finding(
      findings, "barrier_table_changed", Severity::critical,
      fmt::format(
          "{} found the table vow_branch of {} missing, emptied or replaced {}, so cancellations "
          "and compensations may be skipped, and branches may have stayed prepared in another database.",
          process, resource, time),
      fmt::format(
          "Connect all processes of {0} to one database, and keep migrations from dropping Vow's tables. "
          "Then restart the service, and run `vow audit --db {0}=URL` and `vow doctor --orphans`. This "
          "finding ends after an hour without such a change or a leader change.",
          resource))
      .__set_resource(resource);
}

void add_abandoned_resource(const std::string& resource, const ScanNeed& need, std::uint64_t now_ms,
                            Findings& findings) {
  const std::string age = humanize_duration(now_ms - need.at_ms);
  const std::string cause =
      need.lost_process.empty()
          ? fmt::format("it has waited {} for a scan, and has no instance", age)
          : fmt::format("{} was lost {} ago, and no instance remains", need.lost_process, age);

  add_finding(
      findings, "resource_abandoned", Severity::critical,
      fmt::format("{} may have prepared branches that keep rows locked: {}.", resource, cause),
      fmt::format(
          "Start its service again, or `vow agent` with `serve = true` for its database. If the service "
          "was removed permanently, run `vow participants retire {}` as described in "
          "docs/operate/runbooks/retire-a-service.md.",
          resource))
      .__set_resource(resource);
}

void add_unproven_agent(const std::string& resource, const std::string& agent, Findings& findings) {
  add_finding(
      findings, "resource_abandoned", Severity::critical,
      fmt::format(
          "{} may have prepared branches that keep rows locked: its service is gone, and the database "
          "of the agent {} has no recent commit of that service, so it may be another one.",
          resource, agent),
      "Compare the URL in the agent's file with that of the service, or start the service again.")
      .__set_resource(resource);
}

void add_abandoned_actions(const std::string& resource, Findings& findings) {
  add_finding(
      findings, "resource_abandoned", Severity::critical,
      fmt::format("{} has open TCC or hooks branches, but its service is gone. An agent cannot finish them.",
                  resource),
      "Start the service again.")
      .__set_resource(resource);
}

// This is only a warning, because the agent does not serve the resource.
void add_misplaced_agent(const std::string& resource, const ScanReport& report, Findings& findings) {
  const std::string source =
      report.table_id_source.empty() ? "" : fmt::format(", which {} has reported", report.table_id_source);
  add_finding(
      findings, "database_mismatch", Severity::warning,
      fmt::format("The agent {} does not serve {}, because it is connected to another database than the one "
                  "that the cluster knows under that name{}.",
                  report.misplaced_agent->process, resource, source),
      fmt::format("Correct the URL in the agent's file. If that URL is right, stop the "
                  "processes that use the other database, and run `vow participants retire {}`; see "
                  "docs/operate/runbooks/retire-a-service.md.",
                  resource))
      .__set_resource(resource);
}

void add_misplaced_vote(const std::string& resource, Findings& findings) {
  add_finding(findings, "database_mismatch", Severity::warning,
              fmt::format("A stateless participant prepared a branch of {} in another database than the "
                          "agent's. Its vote was rejected, but no agent can finish that branch.",
                          resource),
              "Compare the participant's database with the URL in the agent's file, and run `vow doctor "
              "--orphans` on the wrong one. This finding ends after an hour without such a vote or a "
              "leader change.")
      .__set_resource(resource);
}

void add_unsafe_schema_change(const std::string& resource, const Sighting& tables, Findings& findings) {
  add_finding(
      findings, "unsafe_schema_change", Severity::critical,
      fmt::format("{} has working tables of gh-ost or Spirit, whose cut-over can make rolled-back work "
                  "permanent: {}.",
                  resource, tables.names),
      "Do not cut over. Stop the tool, drop its tables, and use ALTER TABLE or "
      "pt-online-schema-change. See docs/operate/runbooks/change-a-schema.md.")
      .__set_resource(resource);
}

void add_unknown_binlog_reader(const std::string& resource, const Sighting& readers, Findings& findings) {
  add_finding(findings, "unknown_binlog_reader", Severity::warning,
              fmt::format("The binary log of {} has readers that are not known to be replicas, and may apply "
                          "rolled-back work: {}.",
                          resource, readers.names),
              "Stop each reader. If it is a replica or handles XA ROLLBACK, add its user to the URL in the "
              "agent's file as trusted_binlog_readers=USER instead. See `vow explain VOW-5148`.")
      .__set_resource(resource);
}

void add_outbox_conflict(const std::string& resource, const Sighting& conflict, Findings& findings) {
  add_finding(
      findings, "outbox_conflict", Severity::warning,
      fmt::format("Two clusters claim the outbox of {}. {} reports: {}.", resource, conflict.process,
                  sanitize_utf8(conflict.names)),
      "Correct the database's url in the agent or the service of the cluster that does not own it. If the "
      "database is a copy, or has moved to another cluster, run `vow outbox bind` with that cluster's "
      "endpoints.")
      .__set_resource(resource);
}

void add_untracked_resource(const std::string& resource, Findings& findings) {
  add_finding(
      findings, "recovery_failing", Severity::critical,
      fmt::format("{} has stuck branches, waiting messages or failing scans, but too many resources report "
                  "to track it.",
                  resource),
      "See the log of its service. Do not derive resource names from ephemeral values, such as pod names.")
      .__set_resource(resource);
}

// Returns the view of the branch. The leader has no record of a branch that never voted, or of a rollback in an
// earlier term, so such a branch is added.
BranchInfo& find_or_add_branch(TransactionInfo& info, const txn::Preparation& preparation) {
  const std::int64_t nonce = number(preparation.nonce.value());
  const auto known = std::ranges::find_if(info.branches, [&](const BranchInfo& branch) {
    return branch.branch == preparation.branch.view() && branch.nonce == nonce;
  });
  if (known != info.branches.end()) return *known;

  BranchInfo& added = info.branches.emplace_back();
  added.branch = preparation.branch.view();
  added.nonce = nonce;
  added.state = name(wire::BranchState::prepared);
  return added;
}

// An error may name a statement for its own branch, so the error of another branch is marked as such.
std::string reported_error(const ReportedBranch& reported) {
  if (reported.is_oldest || reported.group.error.empty()) return reported.group.error;
  return fmt::format("it fails, as does the older branch {}, whose error is: {}", reported.group.name,
                     reported.group.error);
}

}  // namespace

void add_reported_branches(const Leader& leader, const txn::Xid& xid, TransactionInfo& info) {
  const std::uint64_t now_ms = leader.context().monotonic_ms();
  for (const ReportedBranch& reported : leader.scan_reports().find_branches(xid)) {
    BranchInfo& branch = find_or_add_branch(info, reported.preparation);
    if (branch.confirmed_ms != 0) continue;  // it has finished since the scan

    if (branch.resource.empty()) branch.resource = reported.resource;
    if (branch.last_error.empty()) branch.last_error = reported_error(reported);
    if (!is_stale_group(reported.report, reported.group, now_ms)) branch.__set_still_prepared(true);
    if (info.blocked_on.empty()) {
      info.blocked_on = fmt::format("branch {} of {} to finish: the last recovery scan found it prepared",
                                    branch.branch, branch.resource);
    }
  }
}

std::string describe_stale_report(std::uint64_t silence_ms) {
  return fmt::format(" No scan has confirmed this for {}; a running instance of the service updates it.",
                     humanize_duration(silence_ms));
}

void diagnose_recovery(const Leader& leader, std::vector<wire::Finding>& findings) {
  const std::string& dropped = leader.scan_reports().dropped_resource();
  if (!dropped.empty()) add_untracked_resource(dropped, findings);

  // One report more than the limit lets the caller see that the list is incomplete.
  const std::uint64_t now_ms = leader.context().monotonic_ms();
  for (const auto& [resource, report] : leader.scan_reports().worst(max_findings + 1)) {
    for (const auto& [cause, group] : report->stuck)
      findings.push_back(stuck_finding(*resource, *report, group, now_ms));
    if (report->is_abandoned && report->unserved_at_ms) {
      add_abandoned_resource(*resource, *report->need, now_ms, findings);
    } else if (report->is_abandoned && report->needs_service) {
      add_abandoned_actions(*resource, findings);
    } else if (report->is_abandoned) {
      add_unproven_agent(*resource, report->unproven_agent, findings);
    }
    if (report->is_failing()) findings.push_back(failing_scan_finding(*resource, *report, now_ms));
    if (!report->writes.error.empty()) add_failing_writes(*resource, *report, findings);
    if (report->table_change) add_table_change(*resource, *report->table_change, now_ms, findings);
    if (report->misplaced_agent) add_misplaced_agent(*resource, *report, findings);
    if (report->misplaced_vote_at_ms) add_misplaced_vote(*resource, findings);
    if (report->working_tables.exists())
      add_unsafe_schema_change(*resource, report->working_tables, findings);
    if (report->binlog_readers.exists())
      add_unknown_binlog_reader(*resource, report->binlog_readers, findings);
    if (report->outbox_conflict.exists()) add_outbox_conflict(*resource, report->outbox_conflict, findings);
  }
}

}  // namespace vow::services
