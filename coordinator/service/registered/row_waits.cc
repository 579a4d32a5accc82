#include "coordinator/service/registered/row_waits.h"

#include <algorithm>

namespace vow::services {

void RowWaits::add(Registration request, const txn::Xid& holder) {
  const std::uint64_t arrival = request.arrival;
  by_holder_.emplace(holder, arrival);
  by_waiter_.emplace(request.record.xid, arrival);
  waits_.emplace(arrival, Wait{std::move(request), holder});
}

std::vector<Registration> RowWaits::remove(const std::vector<std::uint64_t>& arrivals) {
  std::vector<Registration> removed;
  for (const std::uint64_t arrival : arrivals) {
    const auto wait = waits_.extract(arrival);
    by_holder_.erase({wait.mapped().holder, arrival});
    by_waiter_.erase({wait.mapped().request.record.xid, arrival});
    removed.push_back(std::move(wait.mapped().request));
  }
  return removed;
}

std::vector<Registration> RowWaits::take(const txn::Xid& holder) {
  std::vector<std::uint64_t> arrivals;
  for (auto it = by_holder_.lower_bound({holder, 0}); it != by_holder_.end() && it->first == holder; ++it)
    arrivals.push_back(it->second);
  return remove(arrivals);
}

std::vector<Registration> RowWaits::take_expired(std::uint64_t now_ms) {
  std::vector<std::uint64_t> arrivals;
  for (auto it = waits_.begin(); it != waits_.end() && it->second.request.wait_until_ms <= now_ms; ++it)
    arrivals.push_back(it->first);
  return remove(arrivals);
}

std::vector<Registration> RowWaits::take_cancelled() {
  std::vector<std::uint64_t> arrivals;
  for (const auto& [arrival, wait] : waits_)
    if (wait.request.done.is_cancelled()) arrivals.push_back(arrival);
  return remove(arrivals);
}

std::optional<std::uint64_t> RowWaits::remaining_ms(std::uint64_t now_ms) const {
  if (waits_.empty()) return std::nullopt;
  return std::max(waits_.begin()->second.request.wait_until_ms, now_ms) - now_ms;
}

bool RowWaits::closes_cycle(const txn::Xid& waiter, const txn::Xid& holder) const {
  constexpr std::size_t max_edges = 256;

  // Search breadth-first for a path from the holder back to the waiter.
  std::vector<txn::Xid> reached{holder};
  for (std::size_t next = 0; next < reached.size(); ++next) {
    const txn::Xid from = reached[next];
    for (auto it = by_waiter_.lower_bound({from, 0}); it != by_waiter_.end() && it->first == from; ++it) {
      if (reached.size() > max_edges) return false;

      const txn::Xid& awaited = waits_.at(it->second).holder;
      if (awaited == waiter) return true;
      reached.push_back(awaited);
    }
  }
  return false;
}

}  // namespace vow::services
