// Findings about the branches and errors that participants report with `reconcile`.
#include <fmt/format.h>

#include "common/base/units.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {
namespace {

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
    finding.remedy = fmt::format(
        "Vow will not finish the branch, and its rows stay locked. List such branches with "
        "`vow doctor --db URL --orphans`, and follow `vow explain {}`.",
        ruling.stuck->reason);
  } else if (ruling.stuck->kind == StuckCause::Kind::finish_failed) {
    cause = fmt::format("recovery cannot {}",
                        ruling.outcome.verdict == txn::Verdict::committed ? "commit it" : "roll it back");
    finding.remedy = phase_two_remedy(group.error);
    finding.__set_error(group.error);
  } else if (ruling.stuck->kind == StuckCause::Kind::foreign) {
    cause = "its transaction has committed it for another resource";
    finding.remedy =
        "Look up the branch's resource with `vow tx show`. If that resource uses this database server, start "
        "its service. Otherwise the initiator has listed a branch whose vote was denied: roll the branch "
        "back manually.";
  } else {
    cause = fmt::format("the state of its transaction is {}", name(ruling.outcome.verdict));
    finding.remedy = fmt::format(
        "The rows stay locked until the branch is finished. Check the log of {}, and restart the "
        "process if it hangs.",
        report.process);
  }

  finding.message = fmt::format("Branch {} has been prepared in {} for {}: {}.", group.name, resource,
                                humanize_duration(group.age_ms(now_ms)), cause);
  if (group.count > 1) finding.message += fmt::format(" It is the oldest of {} such branches.", group.count);

  // Mention it if the report is stale. A report outlives the processes that sent it, so the branch may have
  // been finished since.
  const bool is_stale = now_ms > group.seen_at_ms + 3 * report.interval_ms;
  if (is_stale) finding.remedy += describe_stale_report(now_ms - group.seen_at_ms);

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
    finding.message = fmt::format(
        "Scans of {} are failing: its database may be down, and prepared branches may go unnoticed.",
        resource);
    finding.remedy = "Fix the database, or the service's access to it. Vow retries automatically.";
    finding.__set_error(report.error);
  }
  return finding;
}

// This is only a warning, because the other processes of the resource may be healthy.
void add_failing_writes(const std::string& resource, const ScanReport& report, Findings& findings) {
  wire::Finding& finding =
      add_finding(findings, "database_failing", Severity::warning,
                  fmt::format("{} cannot commit in {}.", report.writes.process, resource),
                  "Check the database and its synchronous standby. See docs/runbooks/database-failover.md.");
  finding.__set_error(report.writes.error);
  finding.__set_resource(resource);
}

void add_table_change(const std::string& resource, const ScanReport::TableChange& change,
                      std::uint64_t now_ms, Findings& findings) {
  add_finding(
      findings, "barrier_table_changed", Severity::critical,
      fmt::format("{} found the table vow_branch of {} missing, emptied or replaced {} ago, so cancellations "
                  "and compensations may be skipped.",
                  change.process, resource, humanize_duration(now_ms - change.at_ms)),
      fmt::format(
          "Connect all processes of {0} to one database, and keep migrations from dropping Vow's tables. "
          "Then restart the service, and run `vow audit --db {0}=URL`. This finding ends an hour after the "
          "last change.",
          resource))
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

}  // namespace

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
    if (report->is_failing()) findings.push_back(failing_scan_finding(*resource, *report, now_ms));
    if (!report->writes.error.empty()) add_failing_writes(*resource, *report, findings);
    if (report->table_change) add_table_change(*resource, *report->table_change, now_ms, findings);
  }
}

}  // namespace vow::services
