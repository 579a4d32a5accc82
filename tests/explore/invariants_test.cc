#include "tests/explore/invariants.h"

#include <gtest/gtest.h>

namespace vow::explore {
namespace {

constexpr std::uint8_t term = 1;
constexpr std::uint8_t a1 = 0;
constexpr std::uint8_t a2 = 1;
constexpr std::uint8_t b1 = 2;

// Returns a state in which the log commits a:1 and b:1, as the initiator requested.
World decided_world() {
  World world;
  world.branches[a1] = world.branches[b1] = BranchState::prepared;
  world.commit_requested = 1;
  world.listed = set_of(a1) | set_of(b1);
  world.log[world.log_size++] = {EntryKind::own, term, 0};
  world.log[world.log_size++] = {EntryKind::decide, term, world.listed};
  return world;
}
World undecided_world() {
  World world = decided_world();
  world.log_size = 1;
  return world;
}

void expect_valid(const World& world) { EXPECT_NO_THROW(check_invariants(world, term)); }
void expect_violation(const World& world) { EXPECT_THROW(check_invariants(world, term), InvariantViolation); }
template <class Change>
World modified(World world, Change change) {
  change(world);
  return world;
}

TEST(Invariants, HoldInConsistentStates) {
  expect_valid(World());
  expect_valid(undecided_world());
  expect_valid(modified(decided_world(), [](World& w) {
    w.reported = reported_committed;
    w.sent_commit = w.listed;
    w.sent_rollback = set_of(a2);
    w.branches[a1] = w.branches[b1] = BranchState::committed;
    w.branches[a2] = BranchState::rolled_back;
    w.log[w.log_size++] = {EntryKind::finish, term, 0};
  }));
  expect_valid(modified(undecided_world(), [](World& w) {
    w.reported = reported_rolled_back | reported_nothing_to_commit;
    w.sent_rollback = w.listed;
    w.branches[a1] = BranchState::rolled_back;
  }));
}

TEST(Invariants, DetectAtomicityViolations) {
  expect_violation(modified(undecided_world(), [](World& w) { w.branches[a1] = BranchState::committed; }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[a2] = BranchState::committed; }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[b1] = BranchState::rolled_back; }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[b1] = BranchState::lost; }));
}

TEST(Invariants, DetectContradictedOutcomes) {
  expect_violation(modified(undecided_world(), [](World& w) { w.reported = reported_committed; }));
  expect_violation(modified(undecided_world(), [](World& w) { w.sent_commit = set_of(a1); }));
  expect_violation(modified(decided_world(), [](World& w) { w.reported = reported_rolled_back; }));
  expect_violation(modified(decided_world(), [](World& w) { w.reported = reported_nothing_to_commit; }));
  expect_violation(modified(decided_world(), [](World& w) { w.sent_commit = set_of(a2); }));
  expect_violation(modified(decided_world(), [](World& w) { w.sent_rollback = set_of(b1); }));
}

TEST(Invariants, DetectInexactDecisions) {
  expect_violation(modified(decided_world(), [](World& w) { w.commit_requested = 0; }));
  expect_violation(modified(decided_world(), [](World& w) { w.listed = set_of(a1); }));
  expect_violation(modified(decided_world(), [](World& w) { w.listed = w.listed | set_of(a2); }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[a1] = BranchState::not_started; }));
  expect_valid(modified(decided_world(), [](World& w) { w.listed = set_of(a1) | set_of(shared_branch); }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[a1] = BranchState::read_only; }));
  expect_violation(modified(decided_world(), [](World& w) { w.branches[a1] = BranchState::refused; }));
}

TEST(Invariants, DetectPrematureFinish) {
  expect_violation(modified(decided_world(), [](World& w) {
    w.branches[a1] = BranchState::committed;
    w.log[w.log_size++] = {EntryKind::finish, term, 0};
  }));
}

TEST(Invariants, IgnoreDecisionFromAnotherTerm) {
  World world = decided_world();
  EXPECT_EQ(decided(world, term), world.listed);
  EXPECT_EQ(decided(world, term + 1), std::nullopt);
  world.log[1].kind = EntryKind::leftover_decide;
  EXPECT_EQ(decided(world, term), std::nullopt);
}

}  // namespace
}  // namespace vow::explore
