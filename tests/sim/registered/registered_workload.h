// The part of the coordinator scenario that exercises registered transactions: their databases and applications, an operator,
// and lock queries at deposed leaders.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/registered/application.h"

namespace vow::sim::coordinator {

class RegisteredWorkload {
 public:
  RegisteredWorkload(World& world, OutcomeChecker& outcomes, const machine::Bootstrap& identity,
                     const txn::DecisionOptions& options, Random random)
      : world_(world), random_(random), checker_(world, outcomes, identity, options) {}

  // Starts the operator. Returns the processes for the caller to start, whose ids follow `last_process`.
  [[nodiscard]] std::vector<Client*> start(const Client::Environment& env, const Client::Timeouts& timeouts,
                                           Registry& registry, NodeId last_process);
  // Finishes the branches that the restored state lacks, as the runbook requires of the admin.
  void restored(services::Replica& replica);
  void settle();
  [[nodiscard]] std::optional<std::string> pending_work() const;

  [[nodiscard]] RegisteredChecker& checker() { return checker_; }
  [[nodiscard]] std::vector<std::string> resources() const;

 private:
  [[nodiscard]] Application::Behavior draw_behavior();
  void schedule_operator(Cluster& cluster);
  void resolve_in_doubt(services::NodeCoordinator& leader);
  void unblock(services::NodeCoordinator& leader, BranchStore& store);
  void finish_orphans(BranchStore& store);
  void schedule_stale_queries(Cluster& cluster);

  World& world_;
  Random random_;
  RegisteredChecker checker_;
  std::vector<std::unique_ptr<BranchStore>> stores_;
  std::vector<std::unique_ptr<Application>> applications_;
};

}  // namespace vow::sim::coordinator
