// Interface for the routes by which an attempt at a saga step reaches the service that executes it.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "coordinator/state/saga/step_scheduler.h"

namespace vow::services {

class StepExecutor {
 public:
  using OnResult = std::function<void(const sagas::Attempt&, sagas::AttemptResult)>;

  explicit StepExecutor(OnResult on_result) : on_result_(std::move(on_result)) {}
  virtual ~StepExecutor() = default;

  // Queues the attempt. Its result is passed to `on_result`, possibly before this function returns.
  virtual void start(const sagas::Attempt& attempt, const sagas::Step& step) = 0;
  // Withdraws a queued attempt. Returns false if the attempt has been sent or is unknown to this executor.
  [[nodiscard]] virtual bool cancel(const sagas::Attempt& attempt) = 0;

 protected:
  const OnResult on_result_;
};

}  // namespace vow::services
