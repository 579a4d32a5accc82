// Tracks the age of prepared branches. XA RECOVER reports no age, so it is measured from when this process
// first saw the branch. A branch orphaned by another process therefore is recovered somewhat later.
#pragma once

#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "vow/branch.h"
#include "vow/database.h"

namespace vow::mysql {

// Thread-safe.
class BranchAges {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  // Returns the listed branches with their ages. `listed` must be complete: other branches are forgotten.
  [[nodiscard]] std::vector<database::prepared_branch> observe(const std::vector<preparation>& listed,
                                                               Instant now) {
    const std::lock_guard lock(mutex_);
    std::map<std::string, Instant> current;
    std::vector<database::prepared_branch> seen;
    for (const preparation& id : listed) {
      const auto known = first_seen_.find(id.name());
      const Instant since = known == first_seen_.end() ? now : known->second;
      current.emplace(id.name(), since);
      seen.push_back({id, std::chrono::duration_cast<std::chrono::milliseconds>(now - since)});
    }
    first_seen_ = std::move(current);
    return seen;
  }

  // Returns when the branch was first seen, or nullopt if it is not tracked.
  [[nodiscard]] std::optional<Instant> first_seen(const preparation& id) {
    const std::lock_guard lock(mutex_);
    const auto known = first_seen_.find(id.name());
    return known == first_seen_.end() ? std::nullopt : std::optional(known->second);
  }
  void forget(const preparation& id) {
    const std::lock_guard lock(mutex_);
    first_seen_.erase(id.name());
  }

 private:
  std::mutex mutex_;  // guards first_seen_
  std::map<std::string, Instant> first_seen_;
};

}  // namespace vow::mysql
