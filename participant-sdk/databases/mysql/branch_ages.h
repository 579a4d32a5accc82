// How long each branch has been prepared. XA RECOVER gives no age, so the age of a branch is the time for which this
// process has known it. A branch that another process left behind seems young at first, and reaches the age that
// recovery requires a while later.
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

  // `listed` must be complete: branches that are no longer in it are forgotten.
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

  // None: it was not in the last list, or is forgotten.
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
  std::mutex mutex_;  // guards what follows
  std::map<std::string, instant> first_;
};

}  // namespace vow::mysql
