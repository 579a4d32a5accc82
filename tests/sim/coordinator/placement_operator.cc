#include "tests/sim/coordinator/placement_operator.h"

#include <fmt/format.h>

#include "coordinator/state/saga/parser/definition_parser.h"
#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

void PlacementOperator::start(Cluster& cluster) {
  cluster_ = &cluster;
  schedule_step();
}

void PlacementOperator::restored(const machine::Machine& state) {
  ++requests_;
  acknowledged_.reset();
  if (state.decisions().epochs().terms().empty()) home_.reset();
}

void PlacementOperator::schedule_step() {
  world_.clock.after(jitter(random_, 300 * millisecond), [this] {
    if (settling_) return;
    schedule_step();
    Host* const host = cluster_->leader();
    if (host == nullptr) return;
    host->call([this, host](node::Node&) {
      services::NodeCoordinator& leader = dynamic_cast<CoordinatorProgram&>(host->program()).coordinator();
      if (!leader.is_leader()) return;
      check(leader);
      if (!acknowledged_ || random_.chance(0.05)) set_drained(leader, random_.chance(0.2));
      if (home_ != leader.machine().decisions().cluster_id()) request_home_services(leader);
    });
  });
}

void PlacementOperator::check(const services::NodeCoordinator& leader) {
  const std::uint32_t home = leader.machine().home_cluster_id();
  if (home != home_.value_or(home))
    throw Violation("the home never changes", fmt::format("it was {}, and is {}", *home_, home));
  home_ = home;
  const bool drained = leader.machine().placement().drained;
  if (acknowledged_ && leader.leader_state()->term() >= acknowledged_->second &&
      drained != acknowledged_->first)
    throw Violation("only an admin drains or activates a cluster", fmt::format("drained became {}", drained));
}

void PlacementOperator::set_drained(services::NodeCoordinator& leader, bool drained) {
  acknowledged_.reset();
  leader.admin().set_drained(
      drained, [this, drained, request = ++requests_,
                term = leader.leader_state()->term()](const Result<void, services::Error>& result) {
        if (result.ok() && request == requests_) acknowledged_ = {drained, term};
      });
}

void PlacementOperator::request_home_services(services::NodeCoordinator& leader) {
  std::size_t rejected = 0;
  // A rejection is immediate. After anything else the run ends, so no late callback uses the counter.
  const auto count = [&rejected](const auto& result) {
    if (!result.ok() && result.error().code == services::Code::wrong_cluster) ++rejected;
  };
  wire::OpenLeaseRequest lease;
  lease.process = "the admin";
  lease.ttl_ms = 1'000;
  leader.locks().open_lease(lease, count);
  sagas::Definition saga =
      *sagas::parse_definition(R"({"name": "nap", "steps": [{"name": "a", "sleep": "1s"}]})");
  saga.key = sagas::StartKey{"key", {1}, {1}, false};
  leader.saga_starts().start_saga({std::move(saga), 0}, count);
  leader.saga_starts().signal_saga({.key_hash = {1}, .name = "wake", .body = ""}, count);
  leader.registered().query_rows({}, count);
  if (rejected != 4)
    throw Violation("only the home serves locks and keys",
                    fmt::format("{} of 4 requests were rejected", rejected));
}

}  // namespace vow::sim::coordinator
