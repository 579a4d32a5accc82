// A process that starts planned sagas with idempotency keys, signals them, and waits for their outcomes. Its list of
// unfinished orders is durable, so it starts them again after a crash. It also repeats the starts of old orders.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/coordinator/client.h"
#include "tests/sim/saga/effect_checker.h"

namespace vow::sim::coordinator {

class Starter final : public Client {
 public:
  Starter(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
          EffectChecker& effects, Random random)
      : Client(env, id, std::move(name), timeouts, random), effects_(effects) {}

  // Starts no more orders.
  void settle() { is_settling_ = true; }
  [[nodiscard]] bool is_finished() const { return unfinished_.empty(); }

 private:
  using StatusResult = EffectChecker::StatusResult;
  using StatusHandler = std::function<void(std::optional<StatusResult>)>;

  void on_start() override;
  void schedule_next();
  void begin_order();
  void repeat_old_start();
  void send_start(const Plan& plan, bool has_other_content, StatusHandler done);
  // Retries the start until it succeeds, and then waits until the saga has finished.
  void follow(const Plan& plan, const std::optional<sagas::SagaId>& saga);
  void send_signal(const Plan& plan, std::size_t step, const std::string& value, std::uint32_t attempts);

  EffectChecker& effects_;
  bool is_settling_ = false;
  std::set<std::size_t> unfinished_;              // by Plan::number
  std::map<std::size_t, sagas::SagaId> started_;  // the acknowledged starts
};

}  // namespace vow::sim::coordinator
