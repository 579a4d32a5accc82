#include "coordinator/service/status/contention.h"

#include <algorithm>
#include <cmath>

namespace vow::services {

void HotRows::sample(const std::vector<const wire::LockWait*>& waits) {
  for (auto& [key, average] : waiting_) average *= 1 - weight;

  // Evict rows with only a single past wait.
  std::erase_if(waiting_, [](const auto& entry) { return entry.second < weight * 0.85; });

  for (const wire::LockWait* entry : waits) {
    const std::pair key(entry->awaited_resource, entry->row);
    if (waiting_.size() < max_tracked || waiting_.contains(key)) waiting_[key] += weight;
  }
}

std::vector<wire::HotRow> HotRows::top() const {
  std::vector<wire::HotRow> rows;
  for (const auto& [key, average] : waiting_) {
    if (average < 0.5) continue;
    wire::HotRow& row = rows.emplace_back();
    row.resource = key.first;
    row.row = key.second;
    row.waiting = std::llround(average);
  }

  std::stable_sort(rows.begin(), rows.end(),
                   [](const auto& a, const auto& b) { return a.waiting > b.waiting; });
  rows.resize(std::min(rows.size(), max_listed));
  return rows;
}

}  // namespace vow::services
