// Liveness: from every state, the transaction finishes by itself once faults stop.
#include <fmt/format.h>

#include "tests/explore/invariants.h"
#include "tests/explore/model.h"

namespace vow::explore {
namespace {

// Enough for any state: vote, decide, commit, confirm, finish, compact.
constexpr int rounds = 6;

bool is_compacted(const World& world) {
  for (std::uint8_t i = 0; i < world.log_size; ++i) {
    if (world.log[i].kind == EntryKind::advance) return true;
  }
  return false;
}

}  // namespace

void Model::check_liveness(World world, bool fail_over) {
  std::uint8_t term = 1;
  for (std::uint8_t higher = 1; higher <= terms; ++higher) {
    if (world.leader(higher).elected != 0) term = higher;
  }
  if (fail_over && term++ == scope_.last_term) return;
  try {
    if (fail_over) world = apply_step(world, {StepKind::election, term, 0});
    if (world.leader(term).own_entry == 0) world = apply_step(world, {StepKind::own_entry, term, 0});
    if (world.leader(term).elected == 1) world = apply_step(world, {StepKind::resume, term, 0});
    for (int round = 0; round < rounds; ++round) run_fault_free_round(world, term);
  } catch (const InvariantViolation&) {
    return;  // the search takes the same steps and reports the violation with its trace
  }
  check_end(world, term);
}

void Model::check_end(const World& world, std::uint8_t term) const {
  const Set listed = decided(world, scope_.term).value_or(0);
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (world.branches[p] != BranchState::prepared && world.branches[p] != BranchState::working) continue;
    // An unlisted preparation that first queries after compaction waits for an operator (see
    // docs/protocol.md).
    if (is_compacted(world) && !has(listed, p)) continue;
    throw InvariantViolation(fmt::format("{} stays prepared forever", name_of(p)));
  }
  const std::uint16_t last = world.leader(term).state;
  if (!cache(term).is_idle(last))
    throw InvariantViolation(
        fmt::format("the leader of term {} never becomes idle: {}", term, cache(term).describe(last)));
}

void Model::run_fault_free_round(World& world, std::uint8_t term) {
  std::vector<Step>& steps = liveness_steps_;
  // Time and the log.
  if (term == scope_.term) {
    if (world.leader(term).tables_filled == 1) world = apply_step(world, {StepKind::free_tables, term, 0});
    if (world.deadline_passed == 0) world = apply_step(world, {StepKind::deadline_passes, term, 0});
    world = apply_step(world, {StepKind::tick, term, 0});
  }
  steps.clear();
  add_log_steps(world, steps);
  for (const Step& step : steps) {
    const bool makes_progress = step.kind == StepKind::append_decide || step.kind == StepKind::append_finish;
    if (makes_progress && step.term == term) world = apply_step(world, step);
  }
  while (world.leader(term).applied < world.log_size) world = apply_step(world, {StepKind::apply, term, 0});
  // Participants query their outcome, execute commands and confirm.
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (world.branches[p] == BranchState::prepared) world = apply_step(world, {StepKind::query, term, p});
  }
  steps.clear();
  add_participant_steps(world, steps);
  for (const Step& step : steps) {
    const bool makes_progress =
        step.kind == StepKind::commit_branch || step.kind == StepKind::rollback_branch ||
        step.kind == StepKind::sync ||
        (step.kind == StepKind::crash && world.branches[step.operand] == BranchState::working);
    if (makes_progress) world = apply_step(world, step);
  }
  steps.clear();
  add_message_steps(world, term, steps);
  for (const Step& step : steps) {
    if (step.kind == StepKind::confirmation) world = apply_step(world, step);
  }
}

}  // namespace vow::explore
