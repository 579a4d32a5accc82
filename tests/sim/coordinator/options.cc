#include "tests/sim/coordinator/options.h"

#include "tests/sim/coordinator/placement_operator.h"

namespace vow::sim::coordinator {
namespace {

// Some runs use limits small enough to be reached.
services::LeaderOptions draw_leader(Random& random) {
  services::LeaderOptions options;
  services::TxnServiceOptions& transactions = options.transactions;
  if (random.chance(0.15)) transactions.open.max_open = random.between(1, 6);
  if (random.chance(0.4)) transactions.open.max_tombstones = random.between(1, 6);
  if (random.chance(0.1)) transactions.open.max_undelivered = random.between(1, 6);
  transactions.finish_batch_size = random.chance(0.5) ? 1 : random.between(2, 20);
  transactions.finish_batch_delay_ms = random.below(2'000);
  transactions.committed_bits_bytes = random.chance(0.6) ? random.below(600) : 64u << 20;
  transactions.resume_batch_size = random.chance(0.5) ? 1 : random.between(2, 4'096);
  services::DeliveryOptions& delivery = options.delivery;
  delivery.work_budget = transactions.resume_batch_size;
  delivery.session_timeout_ms = random.between(500, 5'000);
  delivery.max_poll_wait_ms = random.between(300, 3'000);
  delivery.report_timeout_ms = random.between(300, 3'000);
  delivery.backoff.cap_ms = random.between(1'000, 4'000);
  if (random.chance(0.3)) delivery.max_in_flight = random.between(1, 4);
  if (random.chance(0.3)) delivery.max_assigned = random.between(1, 6);
  if (random.chance(0.4)) delivery.max_backlog = random.between(1, 12);
  delivery.policy = static_cast<services::Policy>(random.below(6));
  transactions.open.unserved_timeout_ms = random.below(3'000);
  return options;
}

services::RegisteredOptions draw_registered(Random& random) {
  services::RegisteredOptions result;
  result.lock_wait_ms = random.below(300);
  result.xa_retry_min_ms = random.below(1'000);
  result.xa_retry_window_ms = random.below(3'000);
  result.release_rows_after_ms = random.below(1'000);
  result.reroute_interval_ms = random.between(100, 1'000);
  result.finish_delay_ms = random.below(2'000);
  if (random.chance(0.2)) result.max_branches = random.between(1, 4);
  return result;
}

Participant::Behavior draw_participant(Random& random, const Options& options) {
  Participant::Behavior behavior;
  behavior.work_time = random.between(1, 100) * millisecond;
  behavior.in_doubt_timeout = random.between(300, 4'000) * millisecond;
  behavior.prepare_again = random.chance(0.5) ? 0.3 : 0;
  behavior.query_after_timeout = random.chance(0.5) ? 0.7 : 0;
  behavior.change_vote = random.chance(0.3) ? 0.2 : 0;
  behavior.fail_command = random.chance(0.5) ? 0.1 : 0;
  if (options.has_fault(Chaos::process_crash)) behavior.crash_prepared = random.chance(0.5) ? 0.08 : 0;
  behavior.get_stuck = options.has_fault(Chaos::stuck_branch) ? 0.02 : 0;
  return behavior;
}

Initiator::Behavior draw_initiator(Random& random) {
  Initiator::Behavior behavior;
  behavior.think_time = random.between(20, 500) * millisecond;
  behavior.call_timeout = random.between(150, 800) * millisecond;
  behavior.commit_delay = random.chance(0.4) ? random.between(100, 3'000) * millisecond : 0;
  behavior.max_timeout_s = static_cast<std::uint32_t>(random.between(1, 12));
  behavior.begin_by_call = static_cast<double>(random.below(40)) / 100;
  behavior.shared = random.chance(0.3) ? 0.5 : 0.1;
  behavior.repeat_late = random.chance(0.5) ? 0.3 : 0;
  behavior.early_reply = random.chance(0.5) ? 0.7 : 0.1;
  behavior.rollback_in_doubt = random.chance(0.5) ? 0.3 : 0.05;
  behavior.wrong_list = random.chance(0.5) ? 0.05 : 0;
  behavior.early_commit = random.chance(0.3) ? 0.2 : 0;
  behavior.abandon = random.chance(0.5) ? 0.05 : 0;
  behavior.sagas = random.chance(0.5) ? 0.3 : 0.05;
  behavior.wait_finished_ms = static_cast<std::uint32_t>(random.between(100, 2'000));
  return behavior;
}

// Fault rates are higher than between nodes, so that many calls are retried.
Wire::Options draw_wire(Random& random, const Options& options) {
  const double loss = static_cast<double>(random.between(1, 25)) / 100;
  const double duplication = static_cast<double>(random.between(1, 15)) / 100;
  const double late = static_cast<double>(random.between(1, 8)) / 100;
  return {.loss = options.has_fault(Chaos::loss) ? loss : 0,
          .duplication = options.has_fault(Chaos::duplication) ? duplication : 0,
          .late = options.has_fault(Chaos::delay) ? late : 0};
}

}  // namespace

ScenarioOptions draw_scenario_options(const Options& options) {
  Random random(options.seed ^ 0xce11ce11ce11ce11ULL);
  ScenarioOptions result;
  result.decisions.grace_period_ms = random.chance(0.6) ? random.below(3'000) : random.below(60'000);
  result.coordinator.leader = draw_leader(random);
  result.coordinator.max_history = random.chance(0.5) ? random.below(20) : 100'000;
  result.resources = random.between(1, 4);
  result.max_instances = random.between(1, 3);
  result.initiators = random.between(4, 14);
  result.wire = draw_wire(random, options);
  result.timeouts.request = random.between(200, 1'000) * millisecond;
  result.timeouts.backoff = random.between(50, 400) * millisecond;
  result.timeouts.poll_wait_ms = static_cast<std::uint32_t>(random.between(200, 3'000));
  result.participant = draw_participant(random, options);
  result.initiator = draw_initiator(random);
  result.database = {
      .min_sync = random.between(50, 500),
      .sync_spread = random.chance(0.3) ? random.between(10'000, 200'000) : random.between(100, 10'000),
      .vacuum_after = random.chance(0.5) ? random.between(1, 5) * second : 0};
  result.watch_interval = random.between(50, 400) * millisecond;
  result.lock_clients = random.chance(0.5) ? random.between(2, 5) : 0;
  if (random.chance(0.3)) result.coordinator.leader.max_closed_sessions = 0;
  // A new leader starts with the decisions that its predecessor admitted, so all nodes have the same quota.
  if (result.decisions.grace_period_ms < 3'000 && random.chance(0.4)) {
    result.coordinator.leader.max_state_bytes = random.between(96, 160) << 10;
    result.coordinator.leader.transactions.max_key_bytes = 8u << 10;
  }
  result.starters = random.chance(0.7) ? random.between(1, 3) : 0;
  result.coordinator.leader.registered = draw_registered(random);
  result.coordinator.leader.delivery.registered_report_timeout_ms = random.between(300, 3'000);
  // The other seeds keep their schedules, on which the search for rare bugs depends.
  result.has_agents = options.seed % 7 >= 1 && options.seed % 7 <= 3 && !options.has_hold_workload;
  if (varies_placement(options)) result.lock_clients = result.starters = 0;
  return result;
}

}  // namespace vow::sim::coordinator
