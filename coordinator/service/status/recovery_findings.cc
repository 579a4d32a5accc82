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
        "this database is a copy, such as for staging, run `vow database adopt`. Otherwise connect the "
        "service "
        "to cluster {}. If that cluster is lost, restore it, even without a backup; see `vow explain "
        "VOW-2010`.",
        ruling.xid.cluster_id);
  }
  if (ruling.outcome.verdict == txn::Verdict::invalid) {
    return "No transaction has this branch. Find the process that has prepared it, and roll it back "
           "manually.";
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

std::string overdue_remedy(const ScanReport& report, const StuckBranches& group) {
  const txn::Verdict verdict = group.ruling.outcome.verdict;
  if (verdict == txn::Verdict::pending || verdict == txn::Verdict::unknown) {
    return "The branch waits for the cluster to replicate its outcome, and its service is not at fault. If "
           "this persists, see `vow cluster status` and the members' /readyz?verbose.";
  }

  const auto parsed = txn::parse_prepared_name(group.name);
  if (parsed && parsed->preparation.branch.is_barrier()) {
    return "Only a process that defines the branch's action can confirm or cancel it. The branch's row in "
           "vow_branch "
           "names that action. Start such a process, or check its log.";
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
    finding.remedy = overdue_remedy(report, group);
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

// While the known database is in use, this is only a warning, because the rejected process does no work.
void add_rejection(const std::string& resource, const KnownDatabase& known, std::uint64_t now_ms,
                   Findings& findings) {
  const char* const kind = known.has_only_older_database(now_ms) ? "database_behind" : "database_mismatch";
  const auto [cause, remedy] = describe_rejection(resource, known, now_ms);

  add_finding(findings, kind, known.is_in_use(now_ms) ? Severity::warning : Severity::critical,
              cause + " Vow rejects that database.", remedy)
      .__set_resource(resource);
}

void add_misplaced_work(const std::string& resource, Findings& findings) {
  add_finding(
      findings, "database_mismatch", Severity::critical,
      fmt::format(
          "A participant of {} may have worked in a database that the cluster does not know for it, or after "
          "its table vow_branch was dropped or emptied. Transactions may be half applied, "
          "compensations may have been skipped, and branches may be left prepared there.",
          resource),
      fmt::format(
          "Connect all processes of {0} to one database, with an agent if one is stateless. Run `vow audit "
          "--db {0}=URL`, and `vow doctor --orphans` on the other database. This finding lasts until "
          "you run `vow database acknowledge {0}`.",
          resource))
      .__set_resource(resource);
}

void add_loss(const std::string& resource, const machine::DatabaseRecord& record, Findings& findings) {
  const std::string start = record.lost_after_ms == 0 ? "" : "from " + format_utc(record.lost_after_ms) + " ";
  const std::string interval = start + "up to " + format_utc(record.lost_before_ms);

  // The database is no longer the restored one if the original has returned.
  std::string cause = fmt::format("An agent of {} was connected to a database that lacked", resource);
  std::string last_step = fmt::format("vow database acknowledge {}", resource);
  if (record.is_restored) {
    cause = fmt::format("The database of {} has been restored, or has failed over with a loss. It lacks",
                        resource);
    last_step = fmt::format("vow database adopt --db {}=URL", resource);
  }

  add_finding(
      findings, "database_behind", Severity::critical,
      fmt::format("{} the commits {}, so transactions may be half applied.", cause, interval),
      fmt::format("Run `vow audit --db {}=URL`, and repair the work that it names. This finding lasts until "
                  "you run `{}`. See docs/operate/runbooks/replace-a-database.md.",
                  resource, last_step))
      .__set_resource(resource);
}

// A stateless participant cannot work at all. A service finishes its own branches until it dies.
void add_role_mismatch(const std::string& resource, const DatabaseRoles& roles, const RoleMismatch& mismatch,
                       Findings& findings) {
  const auto& [preparer, finisher] = mismatch;
  const bool is_rejected = preparer.reporter == Reporter::stateless && roles.find_unable_agent(preparer.role);

  add_finding(
      findings, "role_mismatch", is_rejected ? Severity::critical : Severity::warning,
      fmt::format("{} connects to {} with the role {}, and cannot finish the branches that {} prepares "
                  "with the role {}.",
                  finisher.process, resource, finisher.role, preparer.process, preparer.role),
      role_remedy(mismatch))
      .__set_resource(resource);
}

void diagnose_database(const std::string& resource, const ScanReport& report, std::uint64_t now_ms,
                       Findings& findings) {
  const KnownDatabase& known = report.database;
  if (known.record().has_loss()) add_loss(resource, known.record(), findings);
  if (known.rejection()) add_rejection(resource, known, now_ms, findings);

  // Running services reach a restored database before it is accepted. The adoption ends both findings.
  if (known.record().has_misplaced_work && !known.record().is_restored)
    add_misplaced_work(resource, findings);

  if (const auto mismatch = report.roles.find_mismatch())
    add_role_mismatch(resource, report.roles, *mismatch, findings);
}

void add_unsafe_schema_change(const std::string& resource, const ScanReport& report, Findings& findings) {
  const bool is_running = report.working_tables.exists();
  const std::string remedy =
      is_running
          ? "Do not cut over. Stop the tool, drop its tables, and use ALTER TABLE or pt-online-schema-change."
          : "If the tool has cut over, compare the table with its original, and repair it.";

  add_finding(
      findings, "unsafe_schema_change", Severity::critical,
      fmt::format("{} {} working tables of gh-ost or Spirit, whose cut-over can make rolled-back work "
                  "permanent, and lose committed work: {}.",
                  resource, is_running ? "has" : "has had", report.past_working_tables),
      fmt::format("{} This finding lasts until you run `vow database acknowledge {}`. See "
                  "docs/operate/runbooks/change-a-schema.md.",
                  remedy, resource))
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
    diagnose_database(*resource, *report, now_ms, findings);
    if (!report->past_working_tables.empty()) add_unsafe_schema_change(*resource, *report, findings);
    if (report->binlog_readers.exists())
      add_unknown_binlog_reader(*resource, report->binlog_readers, findings);
    if (report->outbox_conflict.exists()) add_outbox_conflict(*resource, report->outbox_conflict, findings);
  }
}

}  // namespace vow::services
