// A cache of the sagas that finished while this node was running, kept on every node. It is bounded in count
// and size, and evicts the oldest first.
#pragma once

#include <cstdint>
#include <deque>

#include "coordinator/state/saga/saga_table.h"

namespace vow::services {

class RecentSagas {
 public:
  struct Finished : sagas::SagaTable::Entry {
    std::uint64_t at_ms = 0;
  };
  static constexpr std::size_t max_count = 10'000;

  explicit RecentSagas(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  // The newest saga is always kept.
  void add(const sagas::SagaTable::Entry& finished, std::uint64_t at_ms) {
    bytes_ += finished.saga.memory_bytes();
    entries_.push_front(Finished{finished, at_ms});
    while (entries_.size() > max_count || (bytes_ > max_bytes_ && entries_.size() > 1)) {
      bytes_ -= entries_.back().saga.memory_bytes();
      entries_.pop_back();
    }
  }
  // Returns the sagas, newest first.
  [[nodiscard]] const std::deque<Finished>& all() const { return entries_; }

 private:
  std::size_t max_bytes_;
  std::deque<Finished> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace vow::services
