// A memoized transition function for one leader's in-memory and replicated state.
//
// Input histories with the same key() are one numbered state, represented by the first history that reached
// it. Each transition is computed once, by replaying that history on the real OpenTransactions and Decisions,
// and is then looked up. leader_cache_test.cc checks that the key omits nothing that affects behavior.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/types/verdict.h"
#include "tests/explore/input.h"

namespace vow::explore {

// The next state and the output of one input.
struct Transition {
  std::uint16_t next = 0;
  std::uint8_t verdict = 0;  // txn::Verdict, or 0 if the input has no response
  std::uint8_t settled = 0;  // outcome_bit() of each verdict delivered to waiting callers
  Set proposed = 0;          // preparations in a proposed decision
  Set sent_commit = 0;
  Set sent_rollback = 0;
  Set sent_prepare = 0;
  bool finished = false;
  bool changes = false;           // next differs from the current state
  std::uint16_t error_index = 0;  // index of the message of a failed check, or 0
};

class RealLeader;

class LeaderCache {
 public:
  using State = std::uint16_t;
  static constexpr State empty = 0;  // a follower that has applied nothing

  LeaderCache(const Scope& scope, std::uint8_t own_term);
  ~LeaderCache();

  [[nodiscard]] const Transition& transition_for(State state, Input input);
  [[nodiscard]] const std::string& error_message(const Transition& transition) const {
    return errors_[transition.error_index];
  }
  // Returns true if the leader has no pending work and no leftover table entry.
  [[nodiscard]] bool is_idle(State state) const { return states_[state]->idle; }
  [[nodiscard]] std::string describe(State state) const;
  [[nodiscard]] std::size_t size() const { return states_.size(); }
  // Returns a follower's verdict on a preparation, or on the transaction if `preparation` is
  // whole_transaction.
  [[nodiscard]] txn::Verdict follower_verdict(State state, std::uint8_t preparation, std::uint8_t last_term);

 private:
  struct StateInfo {
    State parent = 0;
    Input input{};
    std::string key;
    bool idle = false;
    std::array<std::uint32_t, input_count> transitions{};  // per input: index into transitions_ + 1, or 0
  };

  [[nodiscard]] std::unique_ptr<RealLeader> replay(State state) const;
  State intern(const RealLeader& leader, State parent, Input input);

  Scope scope_;
  std::uint8_t own_term_;
  std::vector<std::unique_ptr<StateInfo>> states_;
  std::unordered_map<std::string, State> by_key_;
  std::deque<Transition> transitions_;
  std::vector<std::string> errors_{""};
  std::unordered_map<std::uint32_t, txn::Verdict> follower_verdicts_;
};

}  // namespace vow::explore
