// Checks over random histories that the cached transitions match those of a long-lived real leader.
#include "tests/explore/leader_cache.h"

#include <ostream>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "tests/explore/real_leader.h"

namespace vow::explore {

void PrintTo(const Scope& scope, std::ostream* out) { *out << scope.name; }

namespace {

// A generator of valid input sequences: a decision is applied only after it was proposed, and a Finish only
// after all branches have confirmed.
class Walk {
 public:
  Walk(const Scope& scope, Random& random) : scope_(scope), random_(random) {}

  [[nodiscard]] Input next() {
    while (true) {
      const Input input = draw();
      if (is_possible(input)) return input;
    }
  }
  void observe(Input input, const Transition& transition) {
    if (input.kind == InputKind::apply_decide) decided_ = true;
    if (input.kind == InputKind::apply_finish) recorded_ = true;
    if (input.kind == InputKind::apply_advance) dropped_ = true;
    if (transition.proposed != 0) proposed_ = transition.proposed;
    finished_ = finished_ || transition.finished;
  }

 private:
  // Draws an input, favoring those that make progress over those that abort the transaction.
  [[nodiscard]] Input draw() {
    const auto preparation = static_cast<std::uint8_t>(random_.below(preparations));
    if (random_.chance(0.25)) return {InputKind::vote_prepared, static_cast<std::uint8_t>(preparation & 2)};
    if (random_.chance(0.08)) return {InputKind::commit, random_.chance(0.5) ? Set{0b00101} : Set{0b10001}};
    if (random_.chance(0.1)) return {InputKind::enlist, 2};
    if (random_.chance(0.2)) return {InputKind::confirm_commit, static_cast<std::uint8_t>(preparation & 2)};
    const auto kind = static_cast<InputKind>(random_.below(input_count / inputs_per_kind));
    const bool aborts = kind == InputKind::deadline_passes || kind == InputKind::rollback ||
                        kind == InputKind::query || kind == InputKind::query_transaction ||
                        kind == InputKind::vote_refused;
    if (aborts && random_.chance(0.9)) return {InputKind::tick};
    if (kind == InputKind::commit) return {kind, static_cast<Set>(random_.below(32))};
    if (kind < InputKind::commit) return {kind, preparation};
    if (kind == InputKind::apply_decide || kind == InputKind::apply_leftover_decide) return {kind, proposed_};
    return {kind};
  }
  [[nodiscard]] bool is_possible(Input input) const {
    switch (input.kind) {
      case InputKind::enlist:
        return (scope_.shared || scope_.votes_late) && input.operand >= 2;
      case InputKind::vote_withdrawn:
        return scope_.votes_late && input.operand >= 2;
      case InputKind::apply_decide:
        return proposed_ != 0 && !decided_;
      case InputKind::apply_leftover_decide:
        return proposed_ != 0;
      case InputKind::apply_finish:
        return finished_;
      case InputKind::apply_advance:
        return recorded_;
      case InputKind::apply_horizon:
        return dropped_;
      case InputKind::fill_tables:
      case InputKind::free_tables:
        return scope_.capped;
      default:
        return input.kind != InputKind::lead && input.kind != InputKind::resume;
    }
  }

  const Scope scope_;
  Random& random_;
  Set proposed_ = 0;
  bool decided_ = false;
  bool finished_ = false;
  bool recorded_ = false;
  bool dropped_ = false;
};

void expect_same(const Transition& cached, const Transition& real) {
  ASSERT_EQ(cached.error_index, 0);
  ASSERT_EQ(cached.verdict, real.verdict);
  ASSERT_EQ(cached.settled, real.settled);
  ASSERT_EQ(cached.proposed, real.proposed);
  ASSERT_EQ(cached.sent_commit, real.sent_commit);
  ASSERT_EQ(cached.sent_rollback, real.sent_rollback);
  ASSERT_EQ(cached.sent_prepare, real.sent_prepare);
  ASSERT_EQ(cached.finished, real.finished);
}

class LeaderCacheTest : public ::testing::TestWithParam<Scope> {};

TEST_P(LeaderCacheTest, MatchesRealLeader) {
  make_checks_throw();
  const Scope scope = GetParam();
  Random random(1);
  LeaderCache cache(scope, scope.term);
  std::size_t proposed = 0;
  std::size_t finished = 0;
  for (int walks = 0; walks < 4'000; ++walks) {
    Walk walk(scope, random);
    RealLeader real(scope, scope.term);
    (void)real.feed({InputKind::lead});
    LeaderCache::State state = cache.transition_for(LeaderCache::empty, {InputKind::lead}).next;
    for (int steps = 0; steps < 40; ++steps) {
      const Input input = walk.next();
      const Transition cached = cache.transition_for(state, input);
      ASSERT_NO_FATAL_FAILURE(expect_same(cached, real.feed(input)))
          << "walk " << walks << ", step " << steps;
      state = cached.next;
      walk.observe(input, cached);
      proposed += cached.proposed != 0 ? 1 : 0;
      finished += cached.finished ? 1 : 0;
    }
  }
  EXPECT_GT(proposed, 200u) << "the random walks rarely reach a decision";
  EXPECT_GT(finished, 50u);
}

INSTANTIATE_TEST_SUITE_P(Scopes, LeaderCacheTest,
                         ::testing::ValuesIn(quick_scopes().begin(), quick_scopes().end()),
                         [](const auto& param_info) { return std::string(param_info.param.name); });

}  // namespace
}  // namespace vow::explore
