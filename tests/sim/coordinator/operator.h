// A simulated operator who forces stuck branches, requests retries, and changes grants and tokens.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "coordinator/service/types/requests.h"
#include "tests/sim/coordinator/database.h"
#include "tests/sim/scenario.h"

namespace vow::services {
class NodeCoordinator;
}

namespace vow::sim::coordinator {

// Runs `action` in the host's process if that considers itself the leader.
void call_if_leader(Host& host, const std::function<void(services::NodeCoordinator&)>& action);

[[nodiscard]] wire::ForceBranchRequest to_force_request(const txn::Xid& xid, std::string_view branch,
                                                        bool committed);

class TransactionOperator {
 public:
  TransactionOperator(const Scenario::Context& context, OutcomeChecker& checker,
                      std::vector<Database*> databases, Random random)
      : world_(context.world),
        cluster_(context.cluster),
        checker_(checker),
        databases_(std::move(databases)),
        random_(random) {}

  void start() { schedule_next(); }
  // Stops forcing branches, and repairs the stuck ones.
  void settle();

 private:
  void schedule_next();
  void force_stuck_branches();
  void force(Database& database, const BranchKey& key);
  void on_forced(services::NodeCoordinator& coordinator, Database& database, const BranchKey& key,
                 bool committed);
  void retry_one();
  void change_access();

  World& world_;
  Cluster& cluster_;
  OutcomeChecker& checker_;
  const std::vector<Database*> databases_;
  Random random_;
  bool settling_ = false;
};

}  // namespace vow::sim::coordinator
