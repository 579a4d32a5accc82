#include "tests/sim/history.h"

#include <algorithm>

namespace vow::sim {

History::Id History::invoke(std::uint64_t client, const Operation& operation) {
  operations_.push_back({operation, client, next_position_++, 0, Completion::open});
  return operations_.size() - 1;
}

void History::done(Id id, const Operation& result) {
  operations_[id].operation = result;
  operations_[id].responded = next_position_++;
  operations_[id].completion = Completion::done;
}

std::map<Key, std::vector<HistoryEntry>> History::by_key() const {
  std::map<Key, std::vector<HistoryEntry>> keys;
  for (const HistoryEntry& entry : operations_) keys[entry.operation.key].push_back(entry);
  return keys;
}

std::uint64_t History::count(Completion completion) const {
  return static_cast<std::uint64_t>(
      std::count_if(operations_.begin(), operations_.end(),
                    [&](const HistoryEntry& r) { return r.completion == completion; }));
}

}  // namespace vow::sim
