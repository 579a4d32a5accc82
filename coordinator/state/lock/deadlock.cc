// Deadlock detection for lock requests.
//
// A waiting request is granted only after all current holders release the lock, and a holder does not release
// while its caller waits for another lock. The search therefore follows edges from a lock to its holders, and
// from a holder to the locks that its caller waits for. A process has many threads, so two requests have the
// same caller only if they declare it, through held_request_ids or a common transaction.
#include <algorithm>
#include <deque>

#include "common/base/bug_injection.h"
#include "coordinator/state/lock/lock_table.h"

namespace vow::locks {
namespace {

// Bounds the work per request. An undetected deadlock lasts until one of the callers times out.
constexpr std::size_t max_steps = 2'000;

bool caller_holds(const AcquireLock& caller, const Entry& holder) {
  if (caller.xid && caller.xid == holder.xid) return true;
  return caller.request.lease_id == holder.request.lease_id &&
         std::ranges::find(caller.held_request_ids, holder.request.request_id) !=
             caller.held_request_ids.end();
}

// Maps each visited lock to the lock from which the search reached it, and the first lock to an empty name.
using LockPredecessors = std::map<std::string_view, std::string_view>;

// Returns the locks on the path of the search from its first lock to `last`.
std::vector<std::string> lock_path(const LockPredecessors& predecessors, std::string_view last) {
  std::vector<std::string> path;
  for (std::string_view name = last; !name.empty(); name = predecessors.at(name)) path.emplace_back(name);
  std::ranges::reverse(path);
  return path;
}

}  // namespace

std::vector<const Entry*> LockTable::awaited_locks(const Entry& holder, std::size_t& remaining_steps) const {
  std::vector<const Entry*> result;
  const auto collect = [&](const auto& index, const auto& key) {
    for (auto it = index.lower_bound({key, {}}); it != index.end() && it->first == key && remaining_steps > 0;
         ++it) {
      --remaining_steps;
      const Entry* const other = find(it->second);
      if (!other->is_held() && caller_holds(*other, holder)) result.push_back(other);
    }
  };

  collect(waiting_with_locks_, holder.request.lease_id);
  if (holder.xid) collect(by_transaction_, *holder.xid);
  return result;
}

std::vector<std::string> LockTable::find_cycle(const AcquireLock& acquire) const {
  const bool may_hold_locks = !acquire.held_request_ids.empty() || acquire.xid;
  if (!may_hold_locks || VOW_INJECTED_BUG(lock_deadlock_undetected)) return {};

  // Search breadth-first from the requested lock for a lock that the caller holds.
  LockPredecessors predecessors{{acquire.name, {}}};
  std::size_t remaining_steps = max_steps;
  for (std::deque<std::string_view> frontier{acquire.name}; !frontier.empty(); frontier.pop_front()) {
    for (const auto& [position, slot] : queues_.find(frontier.front())->second) {
      const Entry& holder = *entries_.at(slot);
      if (!holder.is_held()) break;  // the holders are at the front of the queue
      if (caller_holds(acquire, holder)) return lock_path(predecessors, holder.name);
      if (remaining_steps == 0) return {};
      --remaining_steps;

      for (const Entry* awaited : awaited_locks(holder, remaining_steps)) {
        const bool is_new = predecessors.emplace(awaited->name, holder.name).second;
        if (is_new) frontier.emplace_back(awaited->name);
      }
    }
  }
  return {};
}

}  // namespace vow::locks
