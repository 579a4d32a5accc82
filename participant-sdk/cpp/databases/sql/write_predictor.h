// Predicts whether a branch writes, so that an adapter can prepare it without a query.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace vow::sql {

// Keeps the recent history of each transaction name in one resource. Thread-safe.
class WritePredictor {
 public:
  // Number of predictions that one observed write supports.
  static constexpr unsigned predictions_per_check = 64;
  // Limits memory if names are generated. Further names are never predicted.
  static constexpr std::size_t max_names = 1024;

  // Returns true if the branch is expected to write. Otherwise the caller checks, and calls observe().
  [[nodiscard]] bool predicts_write(std::string_view name) {
    const std::lock_guard lock(mutex_);
    const auto found = history_.find(name);
    if (found == history_.end() || found->second.predictions_left == 0) return false;
    --found->second.predictions_left;
    return true;
  }

  // Records the result of a check. A name that was read-only once is checked from then on.
  void observe(std::string_view name, bool wrote) {
    const std::lock_guard lock(mutex_);
    auto found = history_.find(name);
    if (found == history_.end() && history_.size() == max_names) return;
    if (found == history_.end()) found = history_.emplace(name, Entry{}).first;
    Entry& seen = found->second;
    seen.always_wrote = seen.always_wrote && wrote;
    seen.predictions_left = seen.always_wrote ? predictions_per_check : 0;
  }

 private:
  struct Entry {
    bool always_wrote = true;
    unsigned predictions_left = 0;
  };

  std::mutex mutex_;  // guards history_
  std::map<std::string, Entry, std::less<>> history_;
};

}  // namespace vow::sql
