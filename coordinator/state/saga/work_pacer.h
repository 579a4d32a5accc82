// Shares the leader's CPU time for sagas among principals. Work is counted in bytes that are scanned.
//
// The scheduler asks before it starts a task, and defers the saga if its principal has used its share of the
// tick. The work of an applied command cannot be deferred. It becomes a debt, which delays the principal's
// later tasks, and beyond a limit also its new sagas and signals. None of this state is replicated.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "common/base/fair_share.h"
#include "coordinator/state/saga/records.h"

namespace vow::sagas {

class WorkPacer {
 public:
  // Limits the tasks that start between two ticks, and thus in one iteration of the loop. A principal may use
  // as much as remains free, which is at most half.
  static constexpr std::size_t max_work_per_tick = std::size_t{8} << 20;
  // From this debt on, the principal's new sagas and signals must be rejected.
  static constexpr std::size_t max_debt = 2 * max_work_per_tick;

  // Returns whether the principal may start a task now.
  [[nodiscard]] bool allows(const std::string& principal) const {
    return is_within_weighted_share(debt(principal), tick_work_, max_work_per_tick);
  }
  // Returns the work that later ticks must repay.
  [[nodiscard]] std::size_t debt(const std::string& principal) const;

  void charge_task(const std::string& principal, std::size_t work);
  // Charges work that has already been done. It does not reduce the share of other principals.
  void add_debt(const std::string& principal, std::size_t work);
  // Starts a new tick, which repays one share of every debt.
  void tick();

  // Queues a saga whose tasks are due.
  void defer(const std::string& principal, const SagaId& saga);
  // Removes the oldest deferred saga of the next principal that may start a task. Principals take turns.
  [[nodiscard]] std::optional<SagaId> take_deferred();
  [[nodiscard]] bool has_deferred() const { return !turns_.empty(); }

 private:
  std::size_t tick_work_ = 0;
  std::map<std::string, std::size_t> debts_;
  std::map<std::string, std::deque<SagaId>> deferred_;
  std::deque<std::string> turns_;  // the keys of deferred_
};

}  // namespace vow::sagas
