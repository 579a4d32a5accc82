#include "coordinator/state/saga/work_pacer.h"

#include <algorithm>

namespace vow::sagas {

std::size_t WorkPacer::debt(const std::string& principal) const {
  const auto it = debts_.find(principal);
  return it == debts_.end() ? 0 : it->second;
}

void WorkPacer::charge_task(const std::string& principal, std::size_t work) {
  tick_work_ += work;
  add_debt(principal, work);
}

void WorkPacer::add_debt(const std::string& principal, std::size_t work) {
  if (work > 0) debts_[principal] += work;
}

void WorkPacer::tick() {
  tick_work_ = 0;
  for (auto& [principal, owed] : debts_) owed -= std::min(owed, max_work_per_tick / 2);
  std::erase_if(debts_, [](const auto& entry) { return entry.second == 0; });
}

void WorkPacer::defer(const std::string& principal, const SagaId& saga) {
  const auto [queue, is_new] = deferred_.try_emplace(principal);
  if (is_new) turns_.push_back(principal);
  queue->second.push_back(saga);
}

std::optional<SagaId> WorkPacer::take_deferred() {
  // A principal that is passed over keeps its place.
  const auto turn =
      std::ranges::find_if(turns_, [this](const std::string& principal) { return allows(principal); });
  if (turn == turns_.end()) return std::nullopt;
  const auto queue = deferred_.find(*turn);
  turns_.erase(turn);

  const SagaId saga = queue->second.front();
  queue->second.pop_front();
  if (queue->second.empty()) {
    deferred_.erase(queue);
  } else {
    turns_.push_back(queue->first);
  }
  return saga;
}

}  // namespace vow::sagas
