// The names of the states are part of the API: a release may add one, but never change one.
#include "common/types/wire_states.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/state/registered/records.h"

namespace vow {
namespace {

using ::testing::ElementsAre;

TEST(WireStates, KeepTheirNames) {
  EXPECT_THAT(enum_names<wire::TransactionState>,
              ElementsAre("open", "preparing", "deciding", "in_doubt", "committing", "rolling_back",
                          "committed", "rolled_back", "nothing_to_commit", "forgotten", "unknown"));
  EXPECT_THAT(enum_names<wire::BranchState>,
              ElementsAre("enlisted", "preparing", "prepared", "read_only", "refused", "finished",
                          "committed", "withdrawn", "unconfirmed", "forced", "excluded"));
  EXPECT_THAT(enum_names<wire::SagaState>,
              ElementsAre("running", "compensating", "completed", "compensated", "forced"));
  EXPECT_THAT(enum_names<wire::SagaActivity>,
              ElementsAre("sleeping", "awaiting_signal", "paused", "suspended", "blocked", "unassigned"));
  EXPECT_THAT(enum_names<wire::StepState>,
              ElementsAre("waiting", "ready", "running", "sleeping", "awaiting_signal", "blocked",
                          "completed", "skipped", "in_doubt", "compensating", "compensated", "refused",
                          "not_started", "cancelled"));
  EXPECT_THAT(enum_names<wire::MemberRole>, ElementsAre("leader", "voter", "learner", "leaving"));
  EXPECT_THAT(enum_names<registered::Protocol>, ElementsAre("at", "tcc", "xa", "vow", "saga_annotation"));
}

TEST(WireStates, ParseOnlyExactNames) {
  for (const wire::StepState state : enum_values<wire::StepState>()) {
    EXPECT_EQ(parse_name<wire::StepState>(name(state)), state);
  }
  for (const char* const text : {"", "complete", "completed ", "Completed", "of_a_later_version"}) {
    EXPECT_EQ(parse_name<wire::StepState>(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace vow
