// Applies a step to a state.
#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/state/txn/resolve.h"
#include "tests/explore/invariants.h"
#include "tests/explore/model.h"
#include "tests/explore/real_leader.h"

namespace vow::explore {
namespace {

using txn::Verdict;

InputKind vote_of(BranchState state) {
  if (state == BranchState::read_only) return InputKind::vote_read_only;
  if (state == BranchState::withdrawn) return InputKind::vote_withdrawn;
  return state == BranchState::refused ? InputKind::vote_refused : InputKind::vote_prepared;
}

bool may_respond(const World& world, std::uint8_t preparation) {
  return world.branches[preparation] == BranchState::working && !has(world.responded, preparation);
}

Input input_of(const World& world, Step step) {
  switch (step.kind) {
    case StepKind::vote:
      return {vote_of(world.branches[step.operand]), step.operand};
    case StepKind::enlistment:
      return {InputKind::enlist, step.operand};
    case StepKind::query:
      return {InputKind::query, step.operand};
    case StepKind::confirmation: {
      const BranchState state =
          step.operand == shared_branch ? BranchState::rolled_back : world.branches[step.operand];
      const bool rolled_back = state == BranchState::rolled_back ||
                               (state == BranchState::lost && !has(world.sent_commit, step.operand));
      return {rolled_back ? InputKind::confirm_rollback : InputKind::confirm_commit, step.operand};
    }
    case StepKind::commit:
      return {InputKind::commit, step.operand};
    case StepKind::rollback:
      return {InputKind::rollback};
    case StepKind::initiator_query:
      return {InputKind::query_transaction};
    case StepKind::watcher_query:
      return step.operand == whole_transaction ? Input{InputKind::watch_transaction}
                                               : Input{InputKind::watch, step.operand};
    case StepKind::deadline_passes:
      return {InputKind::deadline_passes};
    case StepKind::fill_tables:
      return {InputKind::fill_tables};
    case StepKind::free_tables:
      return {InputKind::free_tables};
    case StepKind::session_ends:
      return {InputKind::session_ends};
    default:
      return {InputKind::tick};
  }
}

}  // namespace

Model::Model(const Scope& scope) : scope_(scope) {
  for (std::uint8_t term = 1; term <= terms; ++term)
    caches_[term - 1u] = std::make_unique<LeaderCache>(scope_, term);
  for (std::uint8_t p = 0; p < preparations; ++p) foreign_cluster_verdicts_[p] = foreign_cluster_verdict(p);
}

World Model::initial_state() {
  World world;
  for (std::uint8_t term = 1; term <= scope_.term; ++term) elect(world, term);
  // Earlier leaders need their own entries even if an injected bug lets them respond without one.
  for (std::uint8_t term = 1; term <= scope_.term; ++term) {
    if (world.leader(term).own_entry == 0) world = apply_step(world, {StepKind::own_entry, term, 0});
  }
  return world;
}

World Model::apply_step(const World& before, Step step, std::string* description) {
  World world = before;
  if (description != nullptr) *description = describe(step);
  switch (step.kind) {
    case StepKind::enlist:
    case StepKind::prepare:
    case StepKind::read_only:
    case StepKind::refuse:
    case StepKind::respond:
    case StepKind::withdraw:
    case StepKind::crash:
    case StepKind::commit_branch:
    case StepKind::rollback_branch:
    case StepKind::unilateral_rollback:
    case StepKind::sync:
      apply_participant_step(world, step);
      break;
    case StepKind::request_commit:
      world.commit_requested = 1;
      world.listed = step.operand;
      break;
    case StepKind::follower_query:
    case StepKind::foreign_cluster_query:
      query_non_leader(world, step, description);
      break;
    case StepKind::election:
    case StepKind::resume:
    case StepKind::own_entry:
    case StepKind::append_decide:
    case StepKind::append_leftover_decide:
    case StepKind::append_finish:
    case StepKind::append_advance:
    case StepKind::append_horizon:
    case StepKind::apply:
      apply_log_step(world, step);
      break;
    default:
      deliver_message(world, step, description);
  }
  check_invariants(world, scope_.term);
  return world;
}

void Model::apply_participant_step(World& world, Step step) {
  BranchState& state = world.branches[step.operand];
  switch (step.kind) {
    case StepKind::enlist:
      state = BranchState::working;
      break;
    case StepKind::prepare:
      state = VOW_INJECTED_BUG(votes_before_durable) ? BranchState::volatile_prepared : BranchState::prepared;
      break;
    case StepKind::read_only:
      state = BranchState::read_only;
      break;
    case StepKind::refuse:
      state = BranchState::refused;
      break;
    case StepKind::respond:
      world.responded = static_cast<Set>(world.responded | set_of(step.operand));
      break;
    case StepKind::withdraw:
      state = BranchState::withdrawn;
      break;
    case StepKind::crash:
      state = state == BranchState::volatile_committed ? BranchState::prepared : BranchState::lost;
      break;
    case StepKind::sync:
      state = state == BranchState::volatile_committed ? BranchState::committed : BranchState::prepared;
      break;
    case StepKind::commit_branch:
      state = VOW_INJECTED_BUG(confirms_before_durable) ? BranchState::volatile_committed
                                                        : BranchState::committed;
      break;
    default:
      state = BranchState::rolled_back;
  }

  // The acceptance matters only until the branch has responded, and would otherwise multiply the states.
  if (state != BranchState::working || step.kind == StepKind::respond)
    world.enlisted = static_cast<Set>(world.enlisted & ~set_of(step.operand));
}

void Model::deliver_message(World& world, Step step, std::string* description) {
  const Input input = input_of(world, step);
  const std::uint16_t before = world.leader(step.term).state;
  const Verdict verdict = feed(world, step.term, input);
  if (description != nullptr && verdict != Verdict{}) *description += fmt::format(": {}", name(verdict));
  switch (step.kind) {
    case StepKind::enlistment:
      if (scope_.votes_late && verdict == Verdict::accepted && may_respond(world, step.operand))
        world.enlisted = static_cast<Set>(world.enlisted | set_of(step.operand));
      [[fallthrough]];
    case StepKind::vote:
    case StepKind::query:
      record_verdict(world, step.operand, verdict);
      break;
    case StepKind::watcher_query:
      if (world.leader(step.term).state != before)
        throw InvariantViolation("a watcher's query changed the leader's state");
      if (step.operand != whole_transaction) {
        record_verdict(world, step.operand, verdict);
        break;
      }
      [[fallthrough]];
    case StepKind::commit:
    case StepKind::rollback:
    case StepKind::initiator_query:
      world.reported = static_cast<std::uint8_t>(world.reported | outcome_bit(verdict));
      break;
    case StepKind::deadline_passes:
      world.deadline_passed = 1;
      break;
    case StepKind::fill_tables:
      world.leader(step.term).tables_filled = 1;
      break;
    case StepKind::free_tables:
      world.leader(step.term).tables_filled = 2;
      break;
    default:
      break;
  }
}

void Model::query_non_leader(World& world, Step step, std::string* description) {
  Verdict verdict{};
  if (step.kind == StepKind::foreign_cluster_query) {
    verdict = foreign_cluster_verdicts_[step.operand];
  } else {
    LeaderCache::State state = LeaderCache::empty;
    for (std::uint8_t i = 0; i < step.term; ++i) {
      if (world.log[i].kind != EntryKind::own)
        state = cache(terms).transition_for(state, input_for_entry(world.log[i])).next;
    }
    verdict = cache(terms).follower_verdict(state, step.operand, world.log[step.term - 1u].term);
  }
  if (description != nullptr) *description += fmt::format(": {}", name(verdict));
  if (step.operand == whole_transaction) {
    world.reported = static_cast<std::uint8_t>(world.reported | outcome_bit(verdict));
  } else {
    record_verdict(world, step.operand, verdict);
  }
}

Verdict Model::foreign_cluster_verdict(std::uint8_t preparation) const {
  txn::Decisions decisions;
  decisions.bootstrap(cluster_id + 1, incarnation);
  const txn::Xid xid = xid_of_term(scope_.term);
  decisions.begin_epoch({.term = xid.deciding_term(), .epoch = xid.epoch}, xid.deciding_term());
  constexpr Term later(terms + 1);
  return txn::follower_response(xid, preparation_of(preparation), decisions, later).verdict;
}

void Model::record_verdict(World& world, std::uint8_t preparation, Verdict verdict) {
  if (verdict == Verdict::committed)
    world.sent_commit = static_cast<Set>(world.sent_commit | set_of(preparation));
  if (verdict == Verdict::rolled_back)
    world.sent_rollback = static_cast<Set>(world.sent_rollback | set_of(preparation));
  const bool rolls_back = (VOW_INJECTED_BUG(rolls_back_on_overloaded) && verdict == Verdict::overloaded) ||
                          (VOW_INJECTED_BUG(rolls_back_on_pending) && verdict == Verdict::pending);
  if (rolls_back && world.branches[preparation] == BranchState::prepared)
    world.branches[preparation] = BranchState::rolled_back;
}

Verdict Model::feed(World& world, std::uint8_t term, Input input) {
  LeaderState& leader = world.leader(term);
  const Transition& transition = cache(term).transition_for(leader.state, input);
  if (transition.error_index != 0) throw InvariantViolation(cache(term).error_message(transition));
  leader.state = transition.next;
  if (transition.proposed != 0) {
    if (leader.proposed != 0) throw InvariantViolation("a second decision is proposed for one transaction");
    leader.proposed = transition.proposed;
  }
  world.sent_commit = static_cast<Set>(world.sent_commit | transition.sent_commit);
  const Set rollbacks = transition.sent_rollback;
  world.sent_rollback =
      static_cast<Set>(world.sent_rollback | (has(rollbacks, shared_branch) ? all_of_b : 0) |
                       (rollbacks & ~set_of(shared_branch)));
  if (transition.sent_prepare != 0) world.sent_prepare = 1;
  world.reported = static_cast<std::uint8_t>(world.reported | transition.settled);
  if (transition.finished) leader.finish = 1;
  ++verdicts_[transition.verdict];
  return static_cast<Verdict>(transition.verdict);
}

std::size_t Model::leader_state_count() const {
  std::size_t sum = 0;
  for (const auto& leader_cache : caches_) sum += leader_cache->size();
  return sum;
}

}  // namespace vow::explore
