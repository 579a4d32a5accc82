#include "tests/sim/coordinator/recovery_checker.h"

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

std::size_t reported_as_stuck(const services::NodeCoordinator& leader, const std::string& resource) {
  std::size_t count = 0;
  if (const services::ScanReport* report = leader.leader_state()->scan_reports().find(resource)) {
    for (const auto& [cause, group] : report->stuck) count += group.count;
  }
  return count;
}

void check_resolution(OutcomeChecker& checker, NodeId node, const BranchKey& key,
                      const wire::BranchResolution& resolution) {
  const std::string source =
      fmt::format("node {} responded {} for {}", node.value(), to_string(resolution.action), brief(key));
  if (key.preparation.branch.is_saga_step()) {
    if (resolution.action == wire::RecoveryAction::keep) return;
    if (resolution.action != wire::RecoveryAction::delete_rows || checker.sagas().is_running(key.xid))
      throw Violation("the rows of a saga are kept while it runs", source);
    return;
  }
  txn::Response implied{static_cast<txn::Verdict>(resolution.verdict),
                        static_cast<txn::Reason>(resolution.reason)};
  if (resolution.action == wire::RecoveryAction::commit) implied.verdict = txn::Verdict::committed;
  if (resolution.action == wire::RecoveryAction::rollback) implied.verdict = txn::Verdict::rolled_back;
  if ((resolution.action == wire::RecoveryAction::needs_operator) !=
      (implied.verdict == txn::Verdict::forgotten))
    throw Violation("a branch needs an operator if and only if its outcome is unknown", source);
  checker.check_response(node, key.xid, key.preparation, implied);
}

void check_expiry_bound(NodeId node, const txn::Decisions& decisions, const std::string& resource,
                        std::uint64_t finished_before) {
  for (std::size_t slot = 0; slot < decisions.slots(); ++slot) {
    const auto decision = decisions.at(slot);
    if (!decision || decision->is_finished() || decision->xid.deadline_ms() >= finished_before) continue;

    for (const txn::DecidedBranch& branch : decision->branches) {
      if (decisions.resources().name(branch.resource_index) != resource) continue;
      throw Violation(
          "the rows of an unfinished decision are kept",
          fmt::format("node {} let {} expire in {}", node.value(), to_string(decision->xid), resource));
    }
  }
}

void check_expiry_bound(NodeId node, const txn::OpenTransactions& open, const std::string& resource,
                        std::uint64_t finished_before) {
  const auto check = [&](const txn::Xid& xid, const txn::Transaction& transaction) {
    if (transaction.state != txn::State::deciding || xid.deadline_ms() >= finished_before) return;

    for (const txn::OpenBranch& branch : transaction.branches) {
      if (!branch.has_work() || branch.resource != resource) continue;
      throw Violation("the rows of a decision in flight are kept",
                      fmt::format("node {} let {} expire in {}", node.value(), to_string(xid), resource));
    }
  };
  for (std::size_t page = 0; page < open.page_count(); ++page) open.for_each_in_page(page, check);
}

}  // namespace

wire::ReconcileResponse reconcile_and_check(OutcomeChecker& checker, NodeId node,
                                            services::NodeCoordinator& leader,
                                            const services::ReconcileRequest& request,
                                            const std::vector<BranchKey>& keys) {
  const wire::ReconcileRequest& scan = request.scan;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const bool is_old = scan.branches[i].age_ms >= scan.min_age_ms ||
                        keys[i].xid.deadline_ms() <= leader.leader_state()->clock_ms();
    if (is_old && scan.branches[i].state == wire::FoundState::prepared)
      checker.record_involved_query(keys[i].xid);
  }
  const std::size_t before = reported_as_stuck(leader, scan.resource);
  wire::ReconcileResponse response = *leader.sessions().reconcile(request);

  const auto finished_before = static_cast<std::uint64_t>(response.finished_before);
  check_expiry_bound(node, leader.machine().decisions(), scan.resource, finished_before);
  check_expiry_bound(node, leader.leader_state()->transactions().open(), scan.resource, finished_before);

  std::size_t failing = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const wire::BranchResolution& resolution = response.resolutions.at(i);
    check_resolution(checker, node, keys[i], resolution);
    if (resolution.action != wire::RecoveryAction::keep && !scan.branches[i].error.empty()) ++failing;
  }
  const std::size_t after = reported_as_stuck(leader, scan.resource);
  if (after < failing || (scan.has_more && after < before)) {
    throw Violation("the leader reports stuck branches until a complete scan omits them",
                    fmt::format("node {} went from {} to {} in {} after page {}, which has {}", node.value(),
                                before, after, scan.resource, scan.page, failing));
  }
  return response;
}

}  // namespace vow::sim::coordinator
