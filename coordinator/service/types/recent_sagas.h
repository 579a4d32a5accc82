// A cache of the sagas that finished while this node was running, kept on every node. It is bounded in count
// and size, and evicts the oldest first.
//
// The outcomes are kept separately, in half of the memory. A caller that waits for a saga may arrive just
// after its end, and a few large sagas must not evict the outcome by then.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "coordinator/state/saga/saga_table.h"

namespace vow::services {

class RecentSagas {
 public:
  struct Finished : sagas::SagaTable::Entry {
    std::uint64_t at_ms = 0;
  };
  struct Outcome {
    std::string principal;
    sagas::State state = sagas::State::completed;
    std::string reason;  // for the abort
    sagas::StepOutput result;
  };
  static constexpr std::size_t max_count = 10'000;

  explicit RecentSagas(std::size_t max_bytes) : max_bytes_(max_bytes / 2) {}

  // The newest saga is always kept.
  void add(const sagas::SagaTable::Entry& finished, std::uint64_t at_ms) {
    add_outcome(finished.id, finished.saga);

    bytes_ += finished.saga.memory_bytes();
    entries_.push_front(Finished{finished, at_ms});
    while (entries_.size() > max_count || (bytes_ > max_bytes_ && entries_.size() > 1)) {
      bytes_ -= entries_.back().saga.memory_bytes();
      entries_.pop_back();
    }
  }
  // Returns the sagas, newest first.
  [[nodiscard]] const std::deque<Finished>& all() const { return entries_; }
  // Returns the outcome of a finished saga, or null if it is no longer known.
  [[nodiscard]] const Outcome* find_outcome(const sagas::SagaId& id) const {
    const auto it = outcomes_.find(id);
    return it == outcomes_.end() ? nullptr : &it->second;
  }

 private:
  using Outcomes = std::map<sagas::SagaId, Outcome>;

  [[nodiscard]] static std::size_t memory_bytes(const Outcome& outcome) {
    constexpr std::size_t overhead_bytes = 64;  // in the map and in the queue
    return sizeof(Outcomes::value_type) + overhead_bytes + outcome.principal.size() + outcome.reason.size() +
           outcome.result.text.size();
  }
  void add_outcome(const sagas::SagaId& id, const sagas::Saga& saga) {
    const auto [added, is_new] = outcomes_.try_emplace(
        id, Outcome{saga.definition().principal, saga.state(), format_abort_reason(saga), saga.result()});
    if (!is_new) return;
    outcome_order_.push_back(added);
    outcome_bytes_ += memory_bytes(added->second);

    while (outcome_bytes_ > max_bytes_ && outcome_order_.size() > 1) {
      outcome_bytes_ -= memory_bytes(outcome_order_.front()->second);
      outcomes_.erase(outcome_order_.front());
      outcome_order_.pop_front();
    }
  }

  std::size_t max_bytes_;  // of the sagas, and also of the outcomes
  std::deque<Finished> entries_;
  std::size_t bytes_ = 0;
  Outcomes outcomes_;
  std::deque<Outcomes::iterator> outcome_order_;  // oldest first
  std::size_t outcome_bytes_ = 0;
};

}  // namespace vow::services
