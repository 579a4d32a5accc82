#include "coordinator/service/recovery/recovery_service.h"

#include <vector>

#include <fmt/format.h>

namespace vow::services {
namespace {

constexpr std::uint64_t report_sweep_interval_ms = 1'000;
constexpr std::uint64_t resource_census_interval_ms = 10'000;

wire::BranchResolution to_branch_resolution(const Ruling& ruling) {
  wire::BranchResolution resolution;
  resolution.action = ruling.action;
  resolution.verdict = static_cast<wire::Verdict::type>(ruling.outcome.verdict);
  resolution.reason = static_cast<wire::Reason::type>(ruling.outcome.reason);
  if (ruling.action == wire::RecoveryAction::needs_operator) {
    resolution.__set_message(
        fmt::format("{}; see `vow explain {}`", describe_operator_cause(ruling), ruling.stuck->reason));
  }
  return resolution;
}

}  // namespace

std::string describe_operator_cause(const Ruling& ruling) {
  if (ruling.outcome.verdict == txn::Verdict::wrong_cluster) {
    return fmt::format("it has expired and belongs to the unknown cluster {} (wrong_cluster)",
                       ruling.xid.cluster_id);
  }
  if (ruling.outcome.reason == txn::Reason::history_lost)
    return "a restore has lost its outcome (history_lost); run `vow recover resolve`";
  return fmt::format("its outcome is no longer known ({})", ruling.stuck->reason);
}

wire::ReconcileResponse RecoveryService::reconcile(const ReconcileRequest& request) {
  wire::ReconcileResponse response;
  response.keep_rows = leader_.machine.restore_info().is_recovering;
  response.finished_before = static_cast<std::int64_t>(expiry_bounds_.finished_before(request.scan.resource));

  std::vector<Ruling> rulings;
  for (const wire::FoundBranch& found : request.scan.branches) {
    rulings.push_back(reconcile_branch(found, request, *this));
    response.resolutions.push_back(to_branch_resolution(rulings.back()));
  }

  // The participant receives its resolutions even if there is no capacity for the report.
  const bool is_recorded = reports_.record(request, rulings, leader_.monotonic_ms());
  if (!is_recorded) leader_.ledger.count_rejection(Limit::scan_reports);
  return response;
}

void RecoveryService::tick() {
  expiry_bounds_.advance(transactions_.open(), leader_.machine.decisions(), leader_.machine.registered(),
                         leader_.clock_ms());

  const std::uint64_t now_ms = leader_.monotonic_ms();
  if (now_ms < next_sweep_ms_) return;
  next_sweep_ms_ = now_ms + report_sweep_interval_ms;

  const auto is_served = [this](const std::string& resource) {
    return leader_.delivery.instance_count(resource) > 0;
  };

  // Expect a scan of each served resource, so that one that is never scanned is also reported as stalled.
  if (now_ms >= next_census_ms_) {
    next_census_ms_ = now_ms + resource_census_interval_ms;
    for (const ResourceInfo& info : leader_.delivery.resources(now_ms)) {
      const bool is_step = info.resource.find('/') != std::string::npos;
      if (is_step || is_saga_resource(info.resource)) continue;
      if (is_served(info.resource)) reports_.expect(info.resource, now_ms);
    }
  }

  reports_.sweep(now_ms, is_served);
}

}  // namespace vow::services
