// Executes saga steps through Delivery, on the participant sessions that have announced them.
#pragma once

#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/saga/step_executor.h"

namespace vow::services {

class SessionStepExecutor final : public StepExecutor {
 public:
  SessionStepExecutor(LeaderContext& leader, const sagas::StepScheduler& scheduler, OnResult on_result)
      : StepExecutor(std::move(on_result)), leader_(leader), scheduler_(scheduler) {}

  void start(const sagas::Attempt& attempt, const sagas::Step& step) override;
  bool cancel(const sagas::Attempt& attempt) override;

  // Adds the inputs to the step commands of a poll response. Removes the step commands that are obsolete, and
  // requeues those that do not fit the response.
  void attach_inputs(std::vector<Command>& commands);
  void on_report(const Report& report);

 private:
  // Sets `command.step` unless the command must not be sent. Returns the number of bytes examined.
  [[nodiscard]] std::size_t attach_input(Command& command);

  LeaderContext& leader_;
  const sagas::StepScheduler& scheduler_;
};

[[nodiscard]] StepKey step_key(const sagas::Attempt& attempt);

}  // namespace vow::services
