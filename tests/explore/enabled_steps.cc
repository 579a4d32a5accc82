// Enumerates the enabled steps of a state.
#include "common/base/bug_injection.h"
#include "tests/explore/model.h"

namespace vow::explore {
namespace {

bool was_prepared(BranchState state) {
  return state == BranchState::prepared || state == BranchState::committed ||
         state == BranchState::rolled_back || state == BranchState::volatile_prepared ||
         state == BranchState::volatile_committed;
}

bool is_volatile(BranchState state) {
  return state == BranchState::volatile_prepared || state == BranchState::volatile_committed;
}

// Returns true if the branch has executed its command, or no longer exists.
bool has_ended(BranchState state) {
  return state == BranchState::committed || state == BranchState::volatile_committed ||
         state == BranchState::rolled_back || state == BranchState::lost;
}

// Returns true if some instance held the shared branch and none holds it now.
bool shared_branch_is_released(const World& world) {
  bool was_held = false;
  for (std::uint8_t p = 2; p < preparations; ++p) {
    const BranchState state = world.branches[p];
    if (state == BranchState::working || state == BranchState::prepared || is_volatile(state)) return false;
    was_held = was_held || state != BranchState::not_started;
  }
  return was_held;
}

bool log_has(const World& world, EntryKind kind) {
  for (std::uint8_t i = 0; i < world.log_size; ++i) {
    if (world.log[i].kind == kind) return true;
  }
  return false;
}

// Returns true if the leader of `term` can still append to the log.
bool may_append(const World& world, std::uint8_t term) {
  for (std::uint8_t higher = static_cast<std::uint8_t>(term + 1); higher <= terms; ++higher) {
    if (world.leader(higher).own_entry != 0) return false;
  }
  return world.log_size < World::max_log;
}

}  // namespace

bool Model::in_scope(std::uint8_t preparation) const {
  return preparation % 2 < (preparation < 2 ? scope_.nonces_a : scope_.nonces_b);
}

void Model::enabled_steps(const World& world, std::vector<Step>& steps) const {
  steps.clear();
  add_participant_steps(world, steps);
  add_commit_requests(world, steps);
  for (std::uint8_t term = 1; term <= terms; ++term) {
    if (world.leader(term).elected != 0) add_message_steps(world, term, steps);
  }
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (!was_prepared(world.branches[p])) continue;
    steps.push_back({StepKind::foreign_cluster_query, 0, p});
    for (std::uint8_t entries = 1; entries <= world.log_size; ++entries)
      steps.push_back({StepKind::follower_query, entries, p});
  }
  for (std::uint8_t entries = 1; entries <= world.log_size; ++entries)
    steps.push_back({StepKind::follower_query, entries, whole_transaction});
  add_log_steps(world, steps);
}

void Model::add_participant_steps(const World& world, std::vector<Step>& steps) const {
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (!in_scope(p)) continue;
    const auto add = [&](StepKind kind) { steps.push_back({kind, 0, p}); };
    const BranchState state = world.branches[p];
    const bool is_shared = scope_.shared && p >= 2;
    const bool votes_late = scope_.votes_late && p >= 2;
    if (votes_late) add_late_vote_steps(world, p, steps);

    const bool may_prepare = is_shared ? state == BranchState::working && world.sent_prepare != 0
                                       : state == BranchState::not_started && !votes_late;
    if (is_shared && state == BranchState::not_started) add(StepKind::enlist);
    if (may_prepare) {
      add(StepKind::prepare);
      if (scope_.all_vote_kinds) add(StepKind::read_only);
      if (scope_.all_vote_kinds) add(StepKind::refuse);
    }
    if (state == BranchState::working || is_volatile(state)) add(StepKind::crash);
    if (is_volatile(state)) add(StepKind::sync);
    if (state != BranchState::prepared && state != BranchState::volatile_prepared) continue;
    if (has(world.sent_commit, p)) add(StepKind::commit_branch);
    if (has(world.sent_rollback, p)) add(StepKind::rollback_branch);
    if (VOW_INJECTED_BUG(rolls_back_on_timeout)) add(StepKind::unilateral_rollback);
  }
}

// A service may always prepare first. It responds first only after its enlistment was accepted, and then cannot withdraw.
void Model::add_late_vote_steps(const World& world, std::uint8_t preparation, std::vector<Step>& steps) {
  const auto add = [&](StepKind kind) { steps.push_back({kind, 0, preparation}); };
  if (world.branches[preparation] == BranchState::not_started) add(StepKind::enlist);
  if (world.branches[preparation] != BranchState::working) return;

  add(StepKind::prepare);
  if (has(world.responded, preparation)) return add(StepKind::refuse);
  add(StepKind::withdraw);
  if (has(world.enlisted, preparation)) add(StepKind::respond);
}

// The initiator requests commit once, and lists at most one started preparation of each branch.
void Model::add_commit_requests(const World& world, std::vector<Step>& steps) const {
  if (world.commit_requested != 0) return;
  std::vector<Set> choices_a{0};
  std::vector<Set> choices_b{0};
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (world.branches[p] == BranchState::not_started || world.branches[p] == BranchState::lost) continue;
    const bool is_shared = scope_.shared && p >= 2;
    (p < 2 ? choices_a : choices_b).push_back(set_of(is_shared ? shared_branch : p));
    if (is_shared) break;
  }
  for (const Set a : choices_a) {
    for (const Set b : choices_b)
      steps.push_back({StepKind::request_commit, 0, static_cast<std::uint8_t>(a | b)});
  }
}

void Model::add_message_steps(const World& world, std::uint8_t term, std::vector<Step>& steps) const {
  const auto add = [&](StepKind kind, std::uint8_t operand) { steps.push_back({kind, term, operand}); };
  for (std::uint8_t p = 0; p < preparations; ++p) {
    const BranchState state = world.branches[p];
    if (state == BranchState::not_started) continue;
    const bool enlists =
        state == BranchState::working || (scope_.late_enlistments && state != BranchState::not_started);
    if ((scope_.shared || scope_.votes_late) && p >= 2 && enlists) add(StepKind::enlistment, p);
    const bool has_no_work =
        state == BranchState::read_only || state == BranchState::refused || state == BranchState::withdrawn;
    if (was_prepared(state) || has_no_work) add(StepKind::vote, p);
    if (was_prepared(state)) add(StepKind::query, p);
    if (was_prepared(state)) add(StepKind::watcher_query, p);
    if (has_ended(state)) add(StepKind::confirmation, p);
  }
  if (scope_.shared && shared_branch_is_released(world)) add(StepKind::confirmation, shared_branch);
  if (world.commit_requested != 0) add(StepKind::commit, world.listed);
  add(StepKind::rollback, whole_transaction);
  add(StepKind::initiator_query, whole_transaction);
  add(StepKind::watcher_query, whole_transaction);
}

void Model::add_log_steps(const World& world, std::vector<Step>& steps) const {
  if (world.deadline_passed == 0) steps.push_back({StepKind::deadline_passes, scope_.term, 0});
  steps.push_back({StepKind::tick, scope_.term, 0});
  if (scope_.shared || scope_.votes_late) steps.push_back({StepKind::session_ends, scope_.term, 0});
  if (scope_.capped && world.deadline_passed == 0) {
    const std::uint8_t other = world.leader(scope_.term).tables_filled;
    if (other == 0) steps.push_back({StepKind::fill_tables, scope_.term, 0});
    if (other == 1) steps.push_back({StepKind::free_tables, scope_.term, 0});
  }
  for (std::uint8_t term = 1; term <= scope_.last_term; ++term) {
    const auto add = [&](StepKind kind, std::uint8_t operand = 0) { steps.push_back({kind, term, operand}); };
    const LeaderState& leader = world.leader(term);
    const bool appends = may_append(world, term);
    if (leader.elected == 0) {
      if (appends) add(StepKind::election);
      continue;
    }
    if (leader.elected == 1) add(StepKind::resume);
    if (leader.applied < world.log_size && world.log[leader.applied].term <= term) add(StepKind::apply);
    if (!appends) continue;
    if (leader.own_entry == 0) {
      add(StepKind::own_entry);
      continue;
    }
    const bool is_decided = log_has(world, EntryKind::decide);
    if (leader.proposed != 0 && !is_decided) add(StepKind::append_decide, leader.proposed);
    const Set left_over = world.leader(scope_.term).proposed;
    if (term > scope_.term && left_over != 0 && !is_decided && !log_has(world, EntryKind::leftover_decide))
      add(StepKind::append_leftover_decide, left_over);
    if (leader.finish != 0 && !log_has(world, EntryKind::finish)) add(StepKind::append_finish);
    const bool past_deadline = term != scope_.term || world.deadline_passed != 0;
    const bool is_caught_up = leader.applied == world.log_size;
    if (!scope_.compaction || !past_deadline || !is_caught_up || !log_has(world, EntryKind::finish)) continue;
    if (!log_has(world, EntryKind::advance)) {
      add(StepKind::append_advance);
    } else if (!log_has(world, EntryKind::horizon)) {
      add(StepKind::append_horizon);
    }
  }
}

}  // namespace vow::explore
