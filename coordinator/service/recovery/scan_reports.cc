// Decides when a scan is evidence that a resource has no stuck branch.
//
// A branch that is missing from a scan may still be prepared. Scans arrive in pages, from several processes,
// and can fail halfway. Suppose that a stuck branch is on page 2, and the process dies after page 1.
// Replacing the report would clear the alert while the branch keeps its locks. A scan that began before
// another process died can likewise miss that process's last branch, and an agent whose URL is wrong finds
// nothing at all.
//
// Any page can therefore add a finding, but only all pages of one process, in order, can clear one. The need
// for a scan ends only with a scan whose first page arrived after the need arose. A scan of another database
// than the known one is never recorded.
#include "coordinator/service/recovery/scan_reports.h"

#include <algorithm>

#include "common/base/bug_injection.h"

namespace vow::services {
namespace {

void add_stuck_branches(ScanReport::Groups& groups, const std::vector<wire::FoundBranch>& branches,
                        const std::vector<Ruling>& rulings, std::uint64_t now_ms) {
  for (std::size_t i = 0; i < rulings.size(); ++i) {
    if (!rulings[i].stuck) continue;
    const auto parsed = txn::parse_prepared_name(branches[i].name);
    StuckCause cause = *rulings[i].stuck;
    cause.is_barrier = parsed && parsed->preparation.branch.is_barrier();
    StuckBranches& group = groups[cause];
    ++group.count;

    const bool needs_operator = cause.kind == StuckCause::Kind::needs_operator;
    if (parsed && !needs_operator && group.listed.size() < StuckBranches::max_listed)
      group.listed.push_back(*parsed);

    const bool is_oldest = group.count == 1 || rulings[i].age_ms > group.age_ms(now_ms);
    if (!is_oldest) continue;
    group.name = branches[i].name;
    group.error = branches[i].error;
    group.ruling = rulings[i];
    group.seen_at_ms = now_ms;
  }
}

void record_health(ScanReport& report, const wire::ReconcileRequest& scan, std::uint64_t now_ms) {
  if (!scan.error.empty()) report.error = scan.error;
  if (!scan.write_error.empty() || scan.process == report.writes.process)
    report.writes = {scan.write_error, scan.process, now_ms};
}

// Returns true if the scan is an agent's, and nothing shows that its database is that of the resource's service.
bool is_unproven(const ScanReport& report, const wire::ReconcileRequest& scan) {
  const machine::DatabaseRecord& known = report.database.record();
  return scan.is_agent && scan.lacks_commits && known.has_service && !known.is_confirmed;
}

// A failed scan keeps the last known state. A service's successful one without an outbox shows that the table is gone.
void record_outbox(ScanReport& report, const wire::ReconcileRequest& scan, std::uint64_t now_ms) {
  if (scan.__isset.outbox) {
    report.outbox = OutboxScan{scan.outbox, now_ms};
  } else if (scan.page == 1 && scan.error.empty() && !scan.is_agent) {
    report.outbox.reset();
  }
}

// Another process may lack the privilege to see the same, so it clears only a sighting that is no longer repeated.
void record_sighting(Sighting& sighting, const std::string& names, const ScanReport& report,
                     std::uint64_t now_ms) {
  const bool is_stale = now_ms > sighting.at_ms + 3 * report.interval_ms;
  if (!names.empty() || report.process == sighting.process || is_stale)
    sighting = {names, report.process, now_ms};
}

void record_sightings(ScanReport& report, const wire::ReconcileRequest& scan, std::uint64_t now_ms) {
  if (scan.__isset.outbox_conflict)
    record_sighting(report.outbox_conflict, scan.outbox_conflict, report, now_ms);
  if (!scan.__isset.binlog) return;
  record_sighting(report.working_tables, scan.binlog.working_tables, report, now_ms);
  record_sighting(report.binlog_readers, scan.binlog.readers, report, now_ms);

  // The tables disappear in the cut-over, which is the moment of the damage.
  if (report.working_tables.exists()) report.past_working_tables = report.working_tables.names;
}

bool reports_sightings(const wire::ReconcileRequest& scan) {
  return !scan.binlog.working_tables.empty() || !scan.binlog.readers.empty() || !scan.outbox_conflict.empty();
}

bool reports_waiting_messages(const wire::ReconcileRequest& scan) {
  return scan.__isset.outbox &&
         (scan.outbox.blocked > 0 || scan.outbox.oldest_ms >= OutboxScan::waiting_after_ms);
}

// Adds the groups of an incomplete scan. Its branches may or may not be those that are already counted, so
// the larger group of each cause is kept.
void merge_partial_scan(ScanReport& report, ScanReport::Groups&& seen) {
  for (auto& [cause, group] : seen) {
    StuckBranches& known = report.stuck[cause];
    if (group.count >= known.count) known = std::move(group);
  }
}

// Records the request of a stateless participant, which complements the agent's scans. Only the participant tries to
// finish barrier rows, and only the agent sees everything else.
void record_barrier_rows(ScanReport& report, const wire::ReconcileRequest& scan, ScanReport::Groups&& seen) {
  if (scan.page == 1 && !scan.has_more && scan.error.empty())
    std::erase_if(report.stuck, [](const auto& group) { return group.first.is_barrier; });

  if (!seen.empty()) report.process = scan.process;
  merge_partial_scan(report, std::move(seen));
}

// Notes in the scan in progress if its page shows that a branch from before the need may still be prepared.
void compare_with_need(ScanReport& report, const wire::ReconcileRequest& scan,
                       const std::vector<Ruling>& rulings) {
  if (!scan.error.empty()) report.pending.meets_need = false;

  for (const Ruling& ruling : rulings) {
    if (!ruling.is_unattended || ruling.xid.begin_ms > report.need->clock_ms) continue;
    report.pending.meets_need = false;
    report.pending.needs_service |= ruling.needs_service;
  }
}

// Replaces the findings with those of a complete scan.
void finish_scan(ScanReport& report, const wire::ReconcileRequest& scan, ScanReport::Groups&& seen,
                 std::uint64_t now_ms) {
  if (!scan.is_agent) report.database.on_service();
  const bool is_conclusive = !is_unproven(report, scan);
  report.unproven_agent = is_conclusive ? std::string() : scan.process;
  report.needs_service = report.pending.needs_service;

  // An agent does not try to finish barrier rows, so it cannot know whether they are still stuck.
  std::erase_if(report.stuck, [&](const auto& group) {
    return is_conclusive && (!scan.is_agent || !group.first.is_barrier);
  });
  merge_partial_scan(report, std::move(seen));
  report.error = scan.error;
  report.scanned_at_ms = now_ms;
  report.is_stalled = false;

  if (is_conclusive && report.pending.meets_need) {
    report.need.reset();
    report.is_abandoned = false;
  }
  report.pending = {};
}

void update_presence(ScanReport& report, Presence presence, std::uint64_t now_ms) {
  if (presence != Presence::none) {
    report.is_active = true;
    report.unserved_at_ms.reset();
  } else if (!report.unserved_at_ms) {
    report.unserved_at_ms = now_ms;
  }

  const bool is_agent_enough = report.unproven_agent.empty() && !report.needs_service;
  const bool is_unattended = presence == Presence::none || (presence == Presence::agent && !is_agent_enough);
  report.is_abandoned = is_unattended && report.need &&
                        now_ms >= std::max(report.need->at_ms, report.unserved_at_ms.value_or(0)) +
                                      ScanReports::abandoned_after_ms;
}

// Returns a lower number for a report that is more urgent.
int scan_report_rank(const ScanReport& report) {
  if (!report.stuck.empty()) return 0;
  if (report.is_unhealthy()) return 1;
  const bool has_waiting_messages = report.outbox && report.outbox->is_waiting();
  return has_waiting_messages || report.binlog_readers.exists() ? 2 : 3;
}

}  // namespace

machine::RememberedResource ScanReport::to_record(const std::string& resource,
                                                  std::uint32_t cluster_version) const {
  machine::RememberedResource record{.name = resource,
                                     .principal = principal,
                                     .is_active = is_active,
                                     .database = database.record(),
                                     .working_tables = past_working_tables};
  record.limit_to_version(cluster_version);
  return record;
}

ScanReport& ScanReports::add(const std::string& resource, const std::string& principal,
                             std::uint64_t now_ms) {
  ScanReport& report = reports_[resource];
  report.principal = principal;
  report.charge = ledger_.charge(Limit::scan_reports, ledger_.account(principal), 1);
  report.scanned_at_ms = now_ms;
  report.interval_ms = static_cast<std::uint64_t>(wire::ReconcileRequest().interval_ms);
  return report;
}

ScanReport* ScanReports::find_or_add(const std::string& resource, const std::string& principal,
                                     bool has_problem, std::uint64_t now_ms) {
  if (const auto it = reports_.find(resource); it != reports_.end()) return &it->second;

  // Healthy resources leave half of the capacity to those with problems.
  LimitUsage usage = ledger_.usage(Limit::scan_reports);
  if (!has_problem) usage.max /= 2;
  if (!ledger_.fits(usage, ledger_.account(principal))) return nullptr;
  return &add(resource, principal, now_ms);
}

void ScanReports::inherit(const machine::RememberedResource& resource, const ScanNeed& need) {
  ScanReport& report = add(resource.name, resource.principal, need.at_ms);
  report.is_active = resource.is_active;
  report.past_working_tables = resource.working_tables;
  report.database = KnownDatabase(resource.database, need.at_ms);
  if (resource.has_table_change) report.database.on_misplaced_work();

  if (resource.is_active && !VOW_INJECTED_BUG(new_leader_needs_no_scan)) report.need = need;
}

void ScanReports::on_served(const std::string& resource, const std::string& principal, Presence presence,
                            std::uint64_t now_ms) {
  ScanReport* const report = find_or_add(resource, principal, /*has_problem=*/false, now_ms);
  if (report == nullptr) return;

  if (presence == Presence::service) report->database.on_service();
  update_presence(*report, presence, now_ms);
}

void ScanReports::require_scan(const std::string& resource, const ScanNeed& need) {
  const auto it = reports_.find(resource);
  if (it == reports_.end()) return;

  ScanReport& report = it->second;
  report.is_active = true;

  // An unmet need keeps its age, or a process that crashes repeatedly would postpone the finding forever.
  if (!report.need) report.need = need;
  if (report.need->lost_process.empty()) report.need->lost_process = need.lost_process;
  report.need->clock_ms = need.clock_ms;
  report.pending.meets_need = false;  // the scan in progress has listed its branches too early
}

bool ScanReports::erase(const std::string& resource) { return reports_.erase(resource) > 0; }

ScanReport* ScanReports::touch(const std::string& resource, const std::string& principal,
                               std::uint64_t now_ms) {
  ScanReport* const report = find_or_add(resource, principal, /*has_problem=*/false, now_ms);
  if (report != nullptr) report->heard_at_ms = now_ms;
  return report;
}

bool ScanReports::record(const ReconcileRequest& request, const std::vector<Ruling>& rulings,
                         std::uint64_t now_ms) {
  const wire::ReconcileRequest& scan = request.scan;
  ScanReport::Groups seen;
  add_stuck_branches(seen, scan.branches, rulings, now_ms);

  const bool has_problem = !seen.empty() || !scan.error.empty() || !scan.write_error.empty() ||
                           reports_waiting_messages(scan) || reports_sightings(scan);
  ScanReport* const report = find_or_add(scan.resource, request.principal, has_problem, now_ms);
  if (report == nullptr) {
    if (!has_problem) return true;
    dropped_resource_ = scan.resource;
    dropped_at_ms_ = now_ms;
    return false;
  }

  // A report from before authentication was enabled has no principal.
  if (report->principal.empty() && !request.principal.empty()) {
    report->principal = request.principal;
    report->charge = ledger_.charge(Limit::scan_reports, ledger_.account(request.principal), 1);
  }

  report->heard_at_ms = now_ms;
  if (scan.is_stateless) {
    record_barrier_rows(*report, scan, std::move(seen));
    return true;
  }

  report->process = scan.process;
  report->interval_ms = std::min(static_cast<std::uint64_t>(scan.interval_ms), stuck_retention_ms);
  record_health(*report, scan, now_ms);
  record_outbox(*report, scan, now_ms);
  record_sightings(*report, scan, now_ms);

  // A scan consists of the consecutive pages of one process. A first page replaces the scan in progress.
  auto& pending = report->pending;
  if (scan.page == 1) pending = {.stuck = {}, .process = scan.process, .next_page = 1, .meets_need = true};
  const bool continues_scan =
      scan.page != 0 && scan.page == pending.next_page && scan.process == pending.process;
  if (continues_scan) {
    ++pending.next_page;
    add_stuck_branches(pending.stuck, scan.branches, rulings, now_ms);
    seen = pending.stuck;
    if (report->need) compare_with_need(*report, scan, rulings);
  }

  // Replace the report only after the last page of a complete scan. A partial scan could miss a stuck branch,
  // and would clear its finding.
  if (continues_scan && (!scan.has_more || VOW_INJECTED_BUG(partial_scan_clears_findings))) {
    finish_scan(*report, scan, std::move(seen), now_ms);
  } else {
    merge_partial_scan(*report, std::move(seen));
  }
  return true;
}

void ScanReports::sweep(std::uint64_t now_ms,
                        const std::function<Presence(const std::string&)>& presence_of) {
  if (now_ms >= dropped_at_ms_ + retention_ms) dropped_resource_.clear();

  for (auto it = reports_.begin(); it != reports_.end();) {
    ScanReport& report = it->second;
    const Presence presence = presence_of(it->first);
    update_presence(report, presence, now_ms);

    const std::uint64_t three_intervals_ms = 3 * report.interval_ms;
    report.is_stalled =
        presence != Presence::none && now_ms >= report.scanned_at_ms + three_intervals_ms + stall_margin_ms;

    if (now_ms >= report.writes.at_ms + three_intervals_ms + write_error_margin_ms) report.writes = {};
    report.database.expire(now_ms);
    report.roles.expire(now_ms);
    for (Sighting* sighting : {&report.working_tables, &report.binlog_readers, &report.outbox_conflict}) {
      if (now_ms >= sighting->at_ms + sighting_retention_ms) *sighting = {};
    }

    const std::uint64_t keep_for_ms = report.stuck.empty() ? retention_ms : stuck_retention_ms;
    const bool is_recent = now_ms < report.heard_at_ms + keep_for_ms;
    if (report.is_remembered() || is_recent) {
      ++it;
    } else {
      it = reports_.erase(it);
    }
  }
}

std::vector<std::string> ScanReports::idle_since(std::uint64_t time_ms) const {
  std::vector<std::string> idle;
  for (const auto& [resource, report] : reports_) {
    if (report.is_idle_since(time_ms)) idle.push_back(resource);
  }
  return idle;
}

std::vector<machine::Command> ScanReports::changes_to(const machine::RememberedResources& replicated,
                                                      std::uint32_t cluster_version) const {
  // The removals come first, because they make room in a full table.
  std::vector<machine::Command> changes;
  for (const auto& [resource, record] : replicated) {
    const ScanReport* const report = find(resource);
    if (report == nullptr || !report->is_remembered())
      changes.emplace_back(machine::ForgetResource{resource});
  }

  for (const auto& [resource, report] : reports_) {
    if (!report.is_remembered()) continue;
    const machine::RememberedResource wanted = report.to_record(resource, cluster_version);
    const auto known = replicated.find(resource);
    if (known == replicated.end() || known->second != wanted) changes.emplace_back(wanted);
  }
  return changes;
}

const ScanReport* ScanReports::find(const std::string& resource) const {
  const auto it = reports_.find(resource);
  return it == reports_.end() ? nullptr : &it->second;
}

ScanReport* ScanReports::find(const std::string& resource) {
  const auto it = reports_.find(resource);
  return it == reports_.end() ? nullptr : &it->second;
}

std::vector<ReportedBranch> ScanReports::find_branches(const txn::Xid& xid) const {
  std::vector<ReportedBranch> found;
  for (const auto& [resource, report] : reports_) {
    for (const auto& [cause, group] : report.stuck) {
      if (cause.kind == StuckCause::Kind::needs_operator) continue;

      const auto oldest = group.ruling.xid == xid ? txn::parse_prepared_name(group.name) : std::nullopt;
      if (oldest) found.push_back({resource, report, group, oldest->preparation, /*is_oldest=*/true});
      for (const txn::PreparedName& listed : group.listed) {
        if (listed.xid == xid) found.push_back({resource, report, group, listed.preparation});
      }
    }
  }
  return found;
}

std::vector<std::pair<const std::string*, const ScanReport*>> ScanReports::worst(std::size_t limit,
                                                                                 bool outboxes_only) const {
  using RankedReport = std::pair<const std::string*, const ScanReport*>;

  // Within a rank, the first report of every principal precedes the second report of any.
  std::map<std::pair<int, std::string_view>, std::size_t> turns;     // by rank and principal
  std::multimap<std::pair<int, std::size_t>, RankedReport> ordered;  // by rank and turn
  for (const auto& [resource, report] : reports_) {
    if (outboxes_only && !report.outbox) continue;
    const int rank = scan_report_rank(report);
    std::size_t& turn = turns[{rank, report.principal}];
    ordered.insert({{rank, turn}, {&resource, &report}});
    ++turn;
  }

  std::vector<RankedReport> result;
  for (const auto& [order, entry] : ordered) {
    if (result.size() < limit) result.push_back(entry);
  }
  return result;
}

}  // namespace vow::services
