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
class sightings {
 public:
  using instant = std::chrono::steady_clock::time_point;

  // Returns the listed branches with their ages. `listed` must be complete: other branches are forgotten.
  [[nodiscard]] std::vector<database::found> see(const std::vector<preparation>& listed, instant now) {
    const std::lock_guard lock(mutex_);
    std::map<std::string, instant> still;
    std::vector<database::found> seen;
    for (const preparation& which : listed) {
      const auto known = first_.find(which.name());
      const instant since = known == first_.end() ? now : known->second;
      still.emplace(which.name(), since);
      seen.push_back({which, std::chrono::duration_cast<std::chrono::milliseconds>(now - since)});
    }
    first_ = std::move(still);
    return seen;
  }

  // Returns when the branch was first seen, or nullopt if it is not tracked.
  [[nodiscard]] std::optional<instant> first(const preparation& which) {
    const std::lock_guard lock(mutex_);
    const auto known = first_.find(which.name());
    return known == first_.end() ? std::nullopt : std::optional(known->second);
  }
  void forget(const preparation& which) {
    const std::lock_guard lock(mutex_);
    first_.erase(which.name());
  }

 private:
  std::mutex mutex_;  // guards first_seen_
  std::map<std::string, instant> first_;
};

}  // namespace vow::mysql
