// Deadlock detection for lock requests.
//
// A waiting request is granted only after all current holders release the lock, and a holder does not release
// while its caller waits for another lock. The search therefore follows edges from a lock to its holders, and
// from a holder to the locks that its caller waits for. A process has many threads, so two requests have the
// same caller only if they declare it, through held_request_ids or a common transaction.
#include <algorithm>
#include <deque>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/state/lock/lock_table.h"

namespace vow::locks {
namespace {

// Bounds the work per request. An undetected deadlock lasts until one of the callers times out.
constexpr std::size_t steps_max = 2'000;

bool is_holding(const Acquire& caller, const Entry& holder) {
  if (caller.transaction && caller.transaction == holder.transaction) return true;
  return caller.request.lease == holder.request.lease &&
         std::ranges::find(caller.holding, holder.request.number) != caller.holding.end();
}

}  // namespace

std::vector<const Entry*> Locks::awaited_by(const Entry& holder, std::size_t& steps_left) const {
  std::vector<const Entry*> all;
  const auto collect = [&](const auto& index, const auto& key) {
    for (auto at = index.lower_bound({key, {}}); at != index.end() && at->first == key && steps_left > 0;
         ++at) {
      --steps_left;
      if (const Entry* const other = find(at->second); !other->is_held() && is_holding(*other, holder))
        all.push_back(other);
    }
  };
  collect(waiting_with_locks_, holder.request.lease);
  if (holder.transaction) collect(by_transaction_, *holder.transaction);
  return all;
}

std::vector<std::string> Locks::cycle_of(const Acquire& acquire) const {
  if ((acquire.holding.empty() && !acquire.transaction) || VOW_INJECTED_BUG(lock_deadlock_unseen)) return {};
  std::map<std::string_view, std::string_view> reached_from{{acquire.name, {}}};
  std::size_t steps_left = steps_max;
  for (std::deque<std::string_view> next{acquire.name}; !next.empty(); next.pop_front()) {
    for (const auto& [place, slot] : queues_.find(next.front())->second) {
      const Entry& holder = *entries_.at(slot);
      if (!holder.is_held()) break;
      if (is_holding(acquire, holder)) {
        std::vector<std::string> cycle;
        for (std::string_view name = holder.name; !name.empty(); name = reached_from.at(name))
          cycle.emplace_back(name);
        std::ranges::reverse(cycle);
        return cycle;
      }
      if (steps_left-- == 0) return {};
      for (const Entry* awaited : awaited_by(holder, steps_left)) {
        if (reached_from.emplace(awaited->name, holder.name).second) next.emplace_back(awaited->name);
      }
    }
  }
  return {};
}

}  // namespace vow::locks
