#include "tests/explore/leader_cache.h"

#include <algorithm>
#include <limits>

#include "common/base/check.h"
#include "coordinator/state/txn/resolve.h"
#include "tests/explore/real_leader.h"

namespace vow::explore {

LeaderCache::LeaderCache(const Scope& scope, std::uint8_t own_term) : scope_(scope), own_term_(own_term) {
  intern(RealLeader(scope_, own_term_), empty, {});
}
LeaderCache::~LeaderCache() = default;

const Transition& LeaderCache::transition_for(State state, Input input) {
  std::uint32_t& slot = states_[state]->transitions[index_of(input)];
  if (slot != 0) return transitions_[slot - 1];

  const auto leader = replay(state);
  Transition transition;
  try {
    transition = leader->feed(input);
    transition.next = intern(*leader, state, input);
  } catch (const CheckFailed& failure) {
    transition.error_index = static_cast<std::uint16_t>(errors_.size());
    errors_.emplace_back(failure.what());
    transition.next = state;
  }
  transition.changes = transition.next != state;
  transitions_.push_back(transition);
  slot = static_cast<std::uint32_t>(transitions_.size());
  return transitions_.back();
}

std::unique_ptr<RealLeader> LeaderCache::replay(State state) const {
  std::vector<Input> inputs;
  for (State current = state; current != empty; current = states_[current]->parent)
    inputs.push_back(states_[current]->input);
  auto leader = std::make_unique<RealLeader>(scope_, own_term_);
  std::for_each(inputs.rbegin(), inputs.rend(), [&](Input input) { (void)leader->feed(input); });
  return leader;
}

LeaderCache::State LeaderCache::intern(const RealLeader& leader, State parent, Input input) {
  VOW_CHECK(states_.size() < std::numeric_limits<State>::max(), "the scope has too many leader states");
  const auto [it, is_new] = by_key_.try_emplace(leader.key(), static_cast<State>(states_.size()));
  if (is_new) {
    auto info = std::make_unique<StateInfo>();
    info->parent = parent;
    info->input = input;
    info->key = it->first;
    info->idle = leader.is_idle();
    states_.push_back(std::move(info));
  }
  return it->second;
}

std::string LeaderCache::describe(State state) const { return replay(state)->describe(); }

txn::Verdict LeaderCache::follower_verdict(State state, std::uint8_t preparation, std::uint8_t last_term) {
  const std::uint32_t cache_key = std::uint32_t{state} << 16 | std::uint32_t{preparation} << 8 | last_term;
  const auto [it, is_new] = follower_verdicts_.try_emplace(cache_key);
  if (is_new) {
    const auto leader = replay(state);
    const auto target =
        preparation < preparations ? std::optional(preparation_of(preparation)) : std::nullopt;
    it->second = txn::follower_response(leader->xid(), target, leader->decisions(), Term(last_term)).verdict;
  }
  return it->second;
}

}  // namespace vow::explore
