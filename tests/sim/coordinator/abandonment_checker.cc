#include "tests/sim/coordinator/abandonment_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/service/status/diagnostics.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

// Covers the time for a late close, the time until the finding, and two sweeps.
constexpr std::uint64_t abandonment_reported_within_ms = 16'000;
// A leader that was paused has not had the ticks in which it would have noticed.
constexpr std::uint64_t max_counted_gap_ms = 100;

// Returns true if every later leader will find the resource in its state.
bool is_durably_active(const services::Leader& leader, Term highest_term, const std::string& resource) {
  const node::Node& local = leader.context().node;
  if (leader.term() < highest_term || local.applied().index != local.raft().log().last().index) return false;

  const machine::RememberedResources& resources = leader.context().machine.resources();
  const auto record = resources.find(resource);
  return record != resources.end() && record->second.is_active;
}

bool has_abandonment_finding(const services::Leader& leader, const std::string& resource) {
  services::Findings findings;
  services::diagnose_recovery(leader, findings);
  return std::ranges::any_of(findings, [&](const wire::Finding& finding) {
    return finding.kind == "resource_abandoned" && finding.resource == resource;
  });
}

}  // namespace

void AbandonmentChecker::check(const services::Leader& leader, Term highest_term, const Database& database) {
  const std::string& resource = database.resource();
  const bool is_served = leader.delivery().instance_count(resource) > 0;
  if (is_served && is_durably_active(leader, highest_term, resource)) {
    promises_[resource] = {
        .made_at = world_.clock.now(), .term = leader.term(), .made_at_ms = leader.context().monotonic_ms()};
  }

  const auto found = promises_.find(resource);
  if (found == promises_.end() || leader.term() < found->second.term) return;
  Promise& promise = found->second;
  if (is_served) {
    promise.unserved_ms = 0;
    return;
  }

  const services::ScanReport* const report = leader.scan_reports().find(resource);
  const bool is_scanned = report != nullptr && !report->process.empty() &&
                          (leader.term() != promise.term || report->heard_at_ms >= promise.made_at_ms);
  if (is_scanned) {
    promises_.erase(found);
  } else {
    check_unserved(leader, database, promise);
  }
}

void AbandonmentChecker::check_unserved(const services::Leader& leader, const Database& database,
                                        Promise& promise) {
  const std::string& resource = database.resource();
  const std::uint64_t now_ms = leader.context().monotonic_ms();
  if (leader.term() == promise.observed_term) {
    promise.unserved_ms += std::min(now_ms - promise.observed_at_ms, max_counted_gap_ms);
  } else {
    promise.observed_term = leader.term();
    promise.unserved_ms = 0;
  }
  promise.observed_at_ms = now_ms;

  // A resource that the leader has released can never get the finding, so there is no need to wait for it.
  const services::ScanReport* const report = leader.scan_reports().find(resource);
  const bool is_active = report != nullptr && report->is_active;
  if (is_active && report->is_abandoned) world_.record_event(Rare::resource_abandoned);
  if (is_active && promise.unserved_ms < abandonment_reported_within_ms) return;
  if (has_abandonment_finding(leader, resource)) return;

  for (const BranchKey& key : database.prepared()) {
    if (database.find(key)->since > promise.made_at) continue;
    throw Violation("a branch that stays prepared on an unserved resource has a finding",
                    fmt::format("{} is prepared in {}, which the leader of term {} {}", brief(key), resource,
                                leader.term().value(), is_active ? "does not report" : "has forgotten"));
  }
}

}  // namespace vow::sim::coordinator
