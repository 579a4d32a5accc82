#include "coordinator/service/status/contention.h"

#include <algorithm>
#include <cmath>

namespace vow::services {

void HotRows::sample(const std::vector<const wire::Wait*>& waits) {
  for (auto& [place, average] : waiting_) average *= 1 - weight;
  // Evict rows with only a single past wait.
  std::erase_if(waiting_, [](const auto& each) { return each.second < weight * 0.85; });
  for (const wire::Wait* each : waits) {
    const std::pair place(each->waits_in, each->row);
    if (waiting_.size() < kept_max || waiting_.contains(place)) waiting_[place] += weight;
  }
}

std::vector<wire::HotRow> HotRows::shown() const {
  std::vector<wire::HotRow> all;
  for (const auto& [place, average] : waiting_) {
    if (average < 0.5) continue;
    wire::HotRow& one = all.emplace_back();
    one.resource = place.first;
    one.row = place.second;
    one.waiting = std::llround(average);
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& a, const auto& b) { return a.waiting > b.waiting; });
  all.resize(std::min(all.size(), shown_max));
  return all;
}

}  // namespace vow::services
