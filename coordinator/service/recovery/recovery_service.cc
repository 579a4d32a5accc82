#include "coordinator/service/recovery/recovery_service.h"

#include <vector>

#include <fmt/format.h>

namespace vow::services {

std::string describe_operator_cause(const Ruling& ruling) {
  if (ruling.outcome.verdict == txn::Verdict::wrong_cluster)
    return fmt::format("it has expired and belongs to the unknown cluster {} (wrong_cluster)",
                       ruling.xid.cluster_id);
  if (ruling.outcome.reason == txn::Reason::history_lost)
    return "a restore has lost its outcome (history_lost); resolve it with `vow recover`";
  return fmt::format("its outcome is no longer known ({})", ruling.stuck->reason);
}

wire::ReconcileResponse RecoveryService::reconcile(const ReconcileRequest& request) {
  wire::ReconcileResponse response;
  response.keep_rows = leader_.machine.restore_info().is_recovering;
  response.finished_before = static_cast<std::int64_t>(expiry_bounds_.finished_before(request.scan.resource));

  std::vector<Ruling> rulings;
  for (const wire::FoundBranch& found : request.scan.branches) {
    const Ruling& ruling = rulings.emplace_back(reconcile_branch(found, request, *this));
    wire::BranchResolution& resolution = response.resolutions.emplace_back();
    resolution.action = ruling.action;
    resolution.verdict = static_cast<wire::Verdict::type>(ruling.outcome.verdict);
    resolution.reason = static_cast<wire::Reason::type>(ruling.outcome.reason);
    if (ruling.action == wire::RecoveryAction::needs_operator)
      resolution.__set_message(
          fmt::format("{}; see `vow explain {}`", describe_operator_cause(ruling), ruling.stuck->reason));
  }
  if (!reports_.record(request, rulings, leader_.monotonic_ms()))
    leader_.ledger.count_rejection(Limit::scan_reports);
  return response;
}

void RecoveryService::tick() {
  expiry_bounds_.advance(leader_.machine.decisions(), leader_.machine.registered(), leader_.clock_ms());

  if (leader_.monotonic_ms() < next_sweep_ms_) return;
  next_sweep_ms_ = leader_.monotonic_ms() + 1'000;
  if (leader_.monotonic_ms() >= next_census_ms_) {
    next_census_ms_ = leader_.monotonic_ms() + 10'000;
    for (const ResourceInfo& served : leader_.delivery.resources(leader_.monotonic_ms())) {
      const bool is_step = served.resource.find('/') != std::string::npos;
      if (!is_step && !is_saga_resource(served.resource) &&
          leader_.delivery.instance_count(served.resource) > 0)
        reports_.expect(served.resource, leader_.monotonic_ms());
    }
  }
  reports_.sweep(leader_.monotonic_ms(), [this](const std::string& resource) {
    return leader_.delivery.instance_count(resource) > 0;
  });
}

}  // namespace vow::services
