// A process that runs the functions of sagas as code by replay, as the SDK does. It defines `planned_saga` and
// `listed_saga`.
//
// Its functions are deliberately unreliable: a run may use either version of the code, throw, return early or crash. A second
// process often runs the same saga concurrently, as after a false suspicion.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/coordinator/client.h"
#include "tests/sim/saga/effect_checker.h"

namespace vow::sim::coordinator {

class Worker final : public Client {
 public:
  // `workers` lists all processes that define the sagas.
  Worker(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
         EffectChecker& effects, const std::vector<std::unique_ptr<Worker>>& workers, Random random)
      : Client(env, id, std::move(name), timeouts, random), effects_(effects), workers_(workers) {}

  // From now on, every run uses the code that matches its saga, and runs to its end.
  void settle() { is_settling_ = true; }

 private:
  struct Run {
    sagas::SagaId saga{};
    const Plan* plan = nullptr;         // null for a listed saga
    std::vector<std::string> listed{};  // the steps of a listed saga
    std::string version{};
    std::size_t position = 0;
    std::string values{};  // a JSON object with the values of the steps before `position`
  };

  void on_start() override;
  void on_command(const services::Command& command) override;
  void begin_run(const wire::RunTask& task);
  // Executes the step at the run's position, or ends the function.
  void advance(const Run& run);
  [[nodiscard]] std::string next_step(const Run& run);
  void end_run(const Run& run, bool throws);

  EffectChecker& effects_;
  const std::vector<std::unique_ptr<Worker>>& workers_;
  bool is_settling_ = false;
};

}  // namespace vow::sim::coordinator
