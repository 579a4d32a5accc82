// The replicated log, modelled by the guarantees of Raft.
#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "tests/explore/invariants.h"
#include "tests/explore/model.h"

namespace vow::explore {

Input input_for_entry(const Entry& entry) {
  switch (entry.kind) {
    case EntryKind::decide:
      return {InputKind::apply_decide, entry.set};
    case EntryKind::leftover_decide:
      return {InputKind::apply_leftover_decide, entry.set};
    case EntryKind::finish:
      return {InputKind::apply_finish};
    case EntryKind::advance:
      return {InputKind::apply_advance};
    default:
      return {InputKind::apply_horizon};
  }
}

void Model::apply_log_step(World& world, Step step) {
  switch (step.kind) {
    case StepKind::election:
      return elect(world, step.term);
    case StepKind::resume:
      world.leader(step.term).elected = 2;
      return (void)feed(world, step.term, {InputKind::resume});
    case StepKind::own_entry:
      world.leader(step.term).own_entry = 1;
      return append(world, {EntryKind::own, step.term, 0});
    case StepKind::append_decide:
      return append(world, {EntryKind::decide, step.term, step.operand});
    case StepKind::append_leftover_decide:
      return append(world, {EntryKind::leftover_decide, step.term, step.operand});
    case StepKind::append_finish:
      return append(world, {EntryKind::finish, step.term, 0});
    case StepKind::append_advance:
      return append(world, {EntryKind::advance, step.term, 0});
    case StepKind::append_horizon:
      return append(world, {EntryKind::horizon, step.term, 0});
    default:
      return apply_next(world, step.term);
  }
}

void Model::append(World& world, Entry entry) {
  VOW_CHECK(world.log_size < World::max_log, "the log of {} is too short for this scope", scope_.name);
  world.log[world.log_size++] = entry;
}

void Model::apply_next(World& world, std::uint8_t term) {
  const Entry& entry = world.log[world.leader(term).applied++];
  if (entry.kind != EntryKind::own) (void)feed(world, term, input_for_entry(entry));
}

// A new leader has applied all earlier committed entries and one entry of its own term.
void Model::elect(World& world, std::uint8_t term) {
  LeaderState& leader = world.leader(term);
  const bool too_early = VOW_INJECTED_BUG(responds_before_own_entry);
  if (!too_early) {
    leader.own_entry = 1;
    append(world, {EntryKind::own, term, 0});
  }
  while (leader.applied < world.log_size) apply_next(world, term);
  const bool has_work_to_resume = term > scope_.term && decided(world, scope_.term);
  leader.elected = has_work_to_resume ? 1 : 2;
  (void)feed(world, term, {InputKind::lead});
}

}  // namespace vow::explore
