// Tests the time before which participants may delete their rows.
#include "coordinator/service/recovery/expiry_bounds.h"

#include "tests/service/registered/fixture.h"

namespace vow::services {
namespace {

class ExpiryBoundsTest : public RegisteredTest {};

TEST_F(ExpiryBoundsTest, UnfinishedRegisteredCommitKeepsItsRowsBeyondItsDeadline) {
  const txn::Xid stuck = open_with({{.protocol = tcc}}, /*timeout_ms=*/30'000);
  (void)conclude(stuck, true);

  // Another commit advances the replicated time beyond the deadline.
  node.advance(40'000);
  commit(begin_with_votes());
  node.advance(3'000);

  EXPECT_GT(finished_before("other"), stuck.deadline_ms());
  EXPECT_EQ(finished_before("db"), stuck.deadline_ms());
}

TEST_F(ExpiryBoundsTest, IsTheEarlierOfTheReplicatedTimeAndTheClock) {
  commit(begin_with_votes());
  node.turn();

  const auto bound_at = [&](std::uint64_t clock_ms) {
    ExpiryBounds bounds;
    bounds.advance(coordinator().leader_state()->transactions().open(), coordinator().machine().decisions(),
                   coordinator().machine().registered(), clock_ms);
    return bounds.finished_before("other");
  };
  const std::uint64_t replicated_ms = coordinator().machine().decisions().time_ms();
  EXPECT_EQ(bound_at(replicated_ms + 1), replicated_ms);
  EXPECT_EQ(bound_at(replicated_ms - 1), replicated_ms - 1);
}

}  // namespace
}  // namespace vow::services
