#include "tests/explore/invariants.h"

#include <fmt/format.h>

#include "tests/explore/model.h"

namespace vow::explore {
namespace {

bool may_have_prepared(BranchState state) {
  return state != BranchState::not_started && state != BranchState::working &&
         state != BranchState::read_only && state != BranchState::refused && state != BranchState::withdrawn;
}

void check_atomicity(const World& world, std::optional<Set> decision) {
  for (std::uint8_t p = 0; p < preparations; ++p) {
    const bool is_listed = decision && has(*decision, p);
    if (world.branches[p] == BranchState::committed && !is_listed)
      throw InvariantViolation(fmt::format("{} is committed, but no decision lists it", name_of(p)));
    if (is_listed && world.branches[p] == BranchState::rolled_back)
      throw InvariantViolation(fmt::format("{} is rolled back, but the decision lists it", name_of(p)));
    if (is_listed && world.branches[p] == BranchState::lost)
      throw InvariantViolation(fmt::format("{} is lost, but the decision lists it", name_of(p)));
  }
}

void check_consistency(const World& world, std::optional<Set> decision) {
  const Set listed = decision.value_or(0);
  if ((world.reported & reported_committed) != 0 && !decision)
    throw InvariantViolation("the transaction was reported committed, but the log has no decision");
  if ((world.reported & reported_rolled_back) != 0 && decision)
    throw InvariantViolation("the transaction was reported rolled back, but the log has a decision");
  if ((world.reported & reported_nothing_to_commit) != 0 && decision)
    throw InvariantViolation("nothing_to_commit was reported, but the log has a decision");
  if ((world.sent_commit & ~listed) != 0)
    throw InvariantViolation(fmt::format("{} was reported committed, but no decision lists it",
                                         names_of(static_cast<Set>(world.sent_commit & ~listed))));
  if ((world.sent_rollback & listed) != 0)
    throw InvariantViolation(fmt::format("{} was reported rolled back, but the decision lists it",
                                         names_of(static_cast<Set>(world.sent_rollback & listed))));
}

void check_exactness(const World& world, Set decision) {
  if (world.commit_requested == 0)
    throw InvariantViolation("the log has a decision, but commit was never requested");

  // A shared branch is listed without a nonce and receives one when it prepares. The decision may omit it
  // only after a read-only vote.
  Set listed = world.listed;
  const bool has_read_only_vote =
      world.branches[2] == BranchState::read_only || world.branches[3] == BranchState::read_only;
  if (has(listed, shared_branch) && ((decision & all_of_b) != 0 || has_read_only_vote))
    listed = static_cast<Set>((listed & ~set_of(shared_branch)) | (decision & all_of_b));
  for (std::uint8_t p = 0; p < preparations; ++p) {
    if (has(listed, p) && world.branches[p] == BranchState::read_only)
      listed = static_cast<Set>(listed & ~set_of(p));
    if (has(decision, p) && !may_have_prepared(world.branches[p]))
      throw InvariantViolation(fmt::format("the decision lists {}, which was never prepared", name_of(p)));
  }
  if (listed != decision)
    throw InvariantViolation(fmt::format("the decision lists {}, but the initiator listed {}",
                                         names_of(decision), names_of(world.listed)));
}

// The caller relies on a response, even if the commit request omits it. Another request with its name may have done other work.
void check_responses(const World& world, std::optional<Set> decision) {
  const bool has_succeeded = decision || (world.reported & reported_nothing_to_commit) != 0;
  if (has_succeeded && (world.responded & ~decision.value_or(0)) != 0)
    throw InvariantViolation(
        fmt::format("{} has responded, but the transaction succeeds without it", names_of(world.responded)));
}

void check_completeness(const World& world, Set decision) {
  for (std::uint8_t i = 0; i < world.log_size; ++i) {
    if (world.log[i].kind != EntryKind::finish) continue;
    for (std::uint8_t p = 0; p < preparations; ++p) {
      if (has(decision, p) && world.branches[p] != BranchState::committed &&
          world.branches[p] != BranchState::volatile_committed)
        throw InvariantViolation(
            fmt::format("the decision is finished, but {} has not committed", name_of(p)));
    }
  }
}

}  // namespace

std::optional<Set> decided(const World& world, std::uint8_t xid_term) {
  for (std::uint8_t i = 0; i < world.log_size; ++i) {
    const Entry& entry = world.log[i];
    if (entry.kind == EntryKind::decide && entry.term == xid_term) return entry.set;
  }
  return std::nullopt;
}

void check_invariants(const World& world, std::uint8_t xid_term) {
  const std::optional<Set> decision = decided(world, xid_term);
  check_atomicity(world, decision);
  check_consistency(world, decision);
  check_responses(world, decision);
  if (!decision) return;
  check_exactness(world, *decision);
  check_completeness(world, *decision);
}

}  // namespace vow::explore
