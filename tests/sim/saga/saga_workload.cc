#include "tests/sim/saga/saga_workload.h"

#include <fmt/format.h>

#include "tests/sim/coordinator/program.h"

namespace vow::sim::coordinator {

std::vector<Client*> SagaWorkload::start(const Client::Environment& env, const Client::Timeouts& timeouts,
                                         std::size_t starters, NodeId last_process) {
  std::vector<Client*> processes;
  for (std::size_t index = 0; index < starters; ++index) {
    last_process = last_process.next();
    starters_.push_back(std::make_unique<Starter>(env, last_process, fmt::format("starter{}", index),
                                                  timeouts, effects_, random_.fork()));
    processes.push_back(starters_.back().get());
  }
  // Transactions also start sagas as code, so every run has workers.
  for (std::size_t index = 0; index < 2; ++index) {
    last_process = last_process.next();
    workers_.push_back(std::make_unique<Worker>(env, last_process, fmt::format("worker{}", index), timeouts,
                                                effects_, workers_, random_.fork()));
    processes.push_back(workers_.back().get());
  }
  if (starters > 0) schedule_operator(env.cluster);
  return processes;
}

void SagaWorkload::settle() {
  rest_.settle();
  for (const auto& process : starters_) process->settle();
  for (const auto& process : workers_) process->settle();
}

std::optional<std::string> SagaWorkload::pending_work() const {
  for (const auto& process : starters_) {
    if (!process->is_finished()) return fmt::format("{} waits for its sagas", process->name());
  }
  if (rest_.is_busy()) return "an HTTP request is running";
  return std::nullopt;
}

void SagaWorkload::schedule_operator(Cluster& cluster) {
  world_.clock.after(jitter(random_, 700 * millisecond), [this, &cluster] {
    if (Host* leader = cluster.leader()) {
      leader->call([this, leader](node::Node&) {
        auto& coordinator = dynamic_cast<CoordinatorProgram&>(leader->program()).coordinator();
        if (coordinator.is_leader()) operate(coordinator);
      });
    }
    schedule_operator(cluster);
  });
}

// The operator requests a new key for any current step, rejected or not, and so relies on the leader to check. A rejected
// on_end call is retried only slowly, so the operator also ends its backoff.
void SagaWorkload::operate(services::NodeCoordinator& leader) {
  leader.machine().sagas().for_each_after({}, [&](const sagas::SagaTable::Entry& entry) {
    const sagas::Definition& definition = entry.saga.definition();
    const std::vector<sagas::Task> tasks = entry.saga.tasks();
    if (entry.id.is_follow_up()) {
      (void)leader.admin().retry(entry.id);
    } else if (definition.name == planned_saga && !entry.saga.is_suspended() && !tasks.empty() &&
               random_.chance(0.5)) {
      effects_.record_new_key_request(entry.id);
      leader.admin().manage_saga(entry.id, {.kind = sagas::AdminAction::Kind::new_key},
                                 definition.steps[tasks.front().step].name,
                                 [](const Result<void, services::Error>&) {});
    }
    return true;
  });
}

}  // namespace vow::sim::coordinator
