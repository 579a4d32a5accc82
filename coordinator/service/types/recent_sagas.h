// A cache of the sagas that finished while this node was running, kept on every node. It is bounded in count
// and size, and evicts the oldest first.
#pragma once

#include <cstdint>
#include <deque>

#include "coordinator/state/saga/saga_table.h"

namespace vow::services {

class RecentSagas {
 public:
  struct Ended : sagas::Sagas::Running {
    std::uint64_t at_ms = 0;
  };
  static constexpr std::size_t count_max = 10'000;
  static constexpr std::size_t bytes_max = 64u << 20;

  void add(const sagas::Sagas::Running& ended, std::uint64_t at_ms) {
    bytes_ += ended.saga.bytes();
    ended_.push_front(Ended{ended, at_ms});
    while (ended_.size() > count_max || bytes_ > bytes_max) {
      bytes_ -= ended_.back().saga.bytes();
      ended_.pop_back();
    }
  }
  // Returns the sagas, newest first.
  [[nodiscard]] const std::deque<Ended>& all() const { return ended_; }

 private:
  std::deque<Ended> ended_;
  std::size_t bytes_ = 0;
};

}  // namespace vow::services
