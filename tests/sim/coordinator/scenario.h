// The coordinator scenario: the production coordinator on every node, with participants and their databases,
// initiators, lock clients, a watcher, an operator, and the workloads of tests/sim/{saga,registered,hold}.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/coordinator/abandonment_checker.h"
#include "tests/sim/coordinator/access_checker.h"
#include "tests/sim/coordinator/identity_workload.h"
#include "tests/sim/coordinator/lock_client.h"
#include "tests/sim/coordinator/membership_operator.h"
#include "tests/sim/coordinator/nemesis.h"
#include "tests/sim/coordinator/operator.h"
#include "tests/sim/coordinator/options.h"
#include "tests/sim/coordinator/placement_operator.h"
#include "tests/sim/coordinator/restorer.h"
#include "tests/sim/coordinator/service_outages.h"
#include "tests/sim/coordinator/watcher.h"
#include "tests/sim/registered/registered_workload.h"
#include "tests/sim/saga/saga_workload.h"
#include "tests/sim/scenario.h"
#include "tests/sim/snapshot_hold/hold_workload.h"

namespace vow::sim::coordinator {

class CoordinatorScenario final : public Scenario {
 public:
  explicit CoordinatorScenario(World& world);
  ~CoordinatorScenario() override;

  [[nodiscard]] std::unique_ptr<Program> make(NodeId node, Random random) override;
  [[nodiscard]] std::unique_ptr<Program> make_initial(bool is_initial_member) override;
  void applying(storage::LogPosition at, std::string_view command) override {
    const std::optional<machine::Command> first = checker_.applying(at, command);
    if (first && registered_) registered_->checker().apply(at, *first);
    if (first && holds_) holds_->checker().apply(at, *first);
    lock_checker_.applying(at, command);
    access_checker_.applying(at, command);
  }
  // A digest covers all decisions, so it is too expensive to compute at every index.
  [[nodiscard]] std::uint64_t digest_interval() const override { return 8; }

  void start(const Context& context) override;
  void settle() override;
  [[nodiscard]] std::optional<std::string> pending_client_work() const override;
  [[nodiscard]] std::optional<std::string> pending_work() override;
  void check_end() override;

 private:
  static void check_charges(const services::Leader& leader);
  void add_participants(const Client::Environment& env, Random& random);
  // Adds agents beside the services, and a database that has only agents and stateless participants.
  void add_agents(const Client::Environment& env, Random& random);
  void add_participant(const Client::Environment& env, const std::string& name, Participant::Role role,
                       Database& database, Random& random);
  void add_initiators(const Client::Environment& env, Random& random);
  [[nodiscard]] std::optional<std::string> pending_leader_work() const;
  [[nodiscard]] std::optional<std::string> retained_decisions() const;
  [[nodiscard]] std::optional<std::string> recent_writes();

  World& world_;
  const ScenarioOptions options_;
  OutcomeChecker checker_;
  LockChecker lock_checker_{world_, checker_};
  AccessChecker access_checker_{world_};
  AbandonmentChecker abandonment_checker_{world_};
  SagaWorkload saga_workload_;
  std::optional<RegisteredWorkload> registered_;
  std::optional<HoldWorkload> holds_;
  Cluster* cluster_ = nullptr;
  std::unique_ptr<Wire> wire_;
  Registry registry_;
  std::vector<std::unique_ptr<Database>> databases_;
  std::vector<std::unique_ptr<Participant>> participants_;
  std::vector<std::unique_ptr<Initiator>> initiators_;
  std::vector<std::unique_ptr<LockClient>> lock_clients_;
  std::unique_ptr<Watcher> watcher_;
  std::unique_ptr<ClientNemesis> nemesis_;
  std::unique_ptr<TransactionOperator> operator_;
  std::unique_ptr<Restorer> restorer_;
  std::optional<MembershipOperator> membership_;  // set if the run declares its members
  std::optional<PlacementOperator> placement_;
  std::optional<ServiceOutages> outages_;
  std::optional<IdentityWorkload> identity_;
  NodeId next_process_;
  std::optional<Time> skipped_at_;  // when time last skipped past all deadlines to trigger compaction
  std::optional<std::pair<Time, Index>> idle_since_;
};

}  // namespace vow::sim::coordinator
