// Executes the coordinator's commands (prepare, commit, rollback, saga steps) on the threads of their
// resources.
#pragma once

#include "participant-sdk/cpp/branch/phase_two.h"

namespace vow::sdk {

// Returns the output of a saga step that runs as a transaction.
using SagaStepBody = std::function<std::string(tx&)>;

// Thread-safe.
class CommandDispatcher {
 public:
  // Runs the body in a transaction that commits only if the saga still needs the command.
  using RunSagaStep = std::function<void(const wire::Command&, std::stop_token, const SagaStepBody&)>;

  // `fallback` runs the commands for resources that have been removed.
  CommandDispatcher(Runtime& runtime, Clusters& clusters, ResourceRegistry& resources, PhaseTwo& phase_two,
                    SharedBranches& shared, ThreadPool& fallback, RunSagaStep run_saga_step)
      : runtime_(runtime),
        clusters_(clusters),
        resources_(resources),
        phase_two_(phase_two),
        shared_(shared),
        fallback_(fallback),
        run_saga_step_(std::move(run_saga_step)) {}

  // Accepts the commands of a poll without blocking. Returns false if all are already finished or running.
  bool accept(std::vector<wire::Command> commands);
  // Queues a command for a thread of its resource.
  void dispatch(wire::Command command);

 private:
  void execute(const wire::Command& command);
  // See ResourceRole::try_execute().
  [[nodiscard]] bool try_execute_by_role(const wire::Command& command, wire::Report& report);
  void execute_step(const wire::Command& command);
  // Calls the step's action or its compensation, and adds the output to `report`.
  void invoke_step(const wire::Command& command, ResourceRegistry::Entry& resource, wire::Report& report);
  // Runs a step in a transaction of its own.
  void transact_step(const wire::Command& command, const std::stop_token& stop, const SagaStepBody& body);
  // Records that the step no longer runs. Returns a later command for it that needs its own response.
  [[nodiscard]] std::optional<wire::Command> end_step(const wire::Command& command);
  // Prepares a shared branch and votes for it.
  void prepare_shared(const wire::Command& command);
  // Takes and prepares an idle shared branch, and enters its ids in `vote`. Returns null if the branch is
  // missing, fails to prepare, or is read-only; only the last case changes the kind of the vote.
  [[nodiscard]] std::shared_ptr<HeldBranch> prepare_idle_shared(const wire::Command& command,
                                                                wire::Vote& vote);

  Runtime& runtime_;
  Clusters& clusters_;
  ResourceRegistry& resources_;
  PhaseTwo& phase_two_;
  SharedBranches& shared_;
  ThreadPool& fallback_;
  const RunSagaStep run_saga_step_;
  std::atomic<std::size_t> queued_{0};
  // Guarded by the client mutex. The value is a later command for the same step, which needs a response too.
  std::map<std::string, std::optional<wire::Command>> running_steps_;
  // The errors of steps that have committed outside their transactions. Guarded by the client mutex.
  std::map<std::string, std::exception_ptr> escaped_steps_;
};

}  // namespace vow::sdk
