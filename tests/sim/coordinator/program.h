// The program of the coordinator scenario: the production replica and coordinator.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "coordinator/service/context/replica.h"
#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/access_checker.h"
#include "tests/sim/coordinator/session_checker.h"
#include "tests/sim/program.h"
#include "tests/sim/saga/rest_services.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class CoordinatorProgram final : public Program {
 public:
  CoordinatorProgram(World& world, const AccessChecker& checker, RestServices& rest,
                     const txn::DecisionOptions& decisions, const services::CoordinatorOptions& options,
                     Random random)
      : world_(world),
        access_checker_(checker),
        replica_(decisions),
        coordinator_(options, replica_, random),
        http_(rest, coordinator_) {
    coordinator_.set_http_step_client(http_);
  }

  [[nodiscard]] services::Replica& machine() override { return replica_; }
  void attach(node::Node& node) override {
    coordinator_.attach(node);
    coordinator_.on_access_changed([this](const auto& table) { published_ = table; });
  }
  void wake(txn::ClockTime now) override { coordinator_.wake(now); }
  void tick(node::Node& node) override;
  [[nodiscard]] bool run_iteration(node::Node& node) override;

  [[nodiscard]] std::uint64_t digest() const override;
  void check_invariants() const override { coordinator_.check_invariants(); }

  // Executes a client's request to close a session.
  void close_session(txn::SessionNumber session);

  [[nodiscard]] services::NodeCoordinator& coordinator() { return coordinator_; }
  // Sets a callback that runs once per term, as soon as this node serves requests as leader.
  void on_leader_ready(std::function<void(NodeId)> callback) { on_leader_ready_ = std::move(callback); }
  // Sets a callback that runs after each iteration as leader.
  void on_leader_iteration(std::function<void(const services::Leader&)> callback) {
    on_leader_iteration_ = std::move(callback);
  }

 private:
  void check_memory(NodeId node);
  void check_leader(const services::Leader& leader, NodeId node);
  void check_pause(const services::Leader& leader, NodeId node);

  World& world_;
  const AccessChecker& access_checker_;
  std::shared_ptr<const access::AccessTable> published_;
  std::function<void(NodeId)> on_leader_ready_;
  std::function<void(const services::Leader&)> on_leader_iteration_;
  services::Replica replica_;
  services::NodeCoordinator coordinator_;
  NodeHttpClient http_;
  SessionChecker session_checker_{world_};
  Term led_term_;
  std::uint64_t clock_ms_ = 0;  // last reading in term led_term_
  bool clock_skewed_ = false;
  // The pauses of commits in term led_term_, as far as they were observed.
  std::optional<std::uint64_t> paused_since_ms_;
  std::uint64_t next_pause_ms_ = 0;
};

}  // namespace vow::sim::coordinator
