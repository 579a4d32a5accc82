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

#include "coordinator/common/types/verdict.h"
#include "tests/explore/input.h"

namespace vow::explore {

// The next state and the output of one input.
struct Reaction {
  std::uint16_t next = 0;
  std::uint8_t verdict = 0;  // txn::Verdict, or 0 if the input has no response
  std::uint8_t settled = 0;  // outcome_bit() of each verdict delivered to waiting callers
  Set proposed = 0;          // preparations in a proposed decision
  Set told_commit = 0;
  Set told_rollback = 0;
  Set told_prepare = 0;
  bool finished = false;
  bool changes = false;         // next differs from the current state
  std::uint16_t complaint = 0;  // index of the message of a failed check, or 0
};

class RealLeader;

class Memory {
 public:
  using State = std::uint16_t;
  static constexpr State empty = 0;  // a follower that has applied nothing

  Memory(const Scope& scope, std::uint8_t own_term);
  ~Memory();

  [[nodiscard]] const Reaction& react(State state, Input input);
  [[nodiscard]] const std::string& complaint(const Reaction& reaction) const {
    return complaints_[reaction.complaint];
  }
  // Returns true if the leader has no pending work and no leftover table entry.
  [[nodiscard]] bool is_idle(State state) const { return known_[state]->idle; }
  [[nodiscard]] std::string words(State state) const;
  [[nodiscard]] std::size_t size() const { return known_.size(); }
  // Returns a follower's verdict on a preparation, or on the transaction if `preparation` is
  // whole_transaction.
  [[nodiscard]] txn::Verdict answer_following(State state, std::uint8_t preparation, std::uint8_t last_term);

 private:
  struct Known {
    State before = 0;
    Input input{};
    std::string key;
    bool idle = false;
    std::array<std::uint32_t, input_count>
        reactions{};  // per input: index into transitions_ + 1, or 0
  };

  [[nodiscard]] std::unique_ptr<RealLeader> run_to(State state) const;
  State intern(const RealLeader& run, State before, Input input);

  Scope scope_;
  std::uint8_t own_term_;
  std::vector<std::unique_ptr<Known>> known_;
  std::unordered_map<std::string, State> by_key_;
  std::deque<Reaction> reactions_;
  std::vector<std::string> complaints_{""};
  std::unordered_map<std::uint32_t, txn::Verdict> following_;
};

}  // namespace vow::explore
