#include "coordinator/state/saga/definition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/state/saga/steps.h"

namespace vow::sagas {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::vector<std::string> mistakes(std::vector<Step> steps) {
  Definition definition{.name = "trip", .input = {}, .steps = std::move(steps)};
  return check(definition);
}

TEST(SagaDefinition, AcceptsSequentialAndParallelSteps) {
  EXPECT_THAT(mistakes(steps_of("hotel")), IsEmpty());
  EXPECT_THAT(mistakes(steps_of("hotel, flight, pay*, mail")), IsEmpty());
  EXPECT_THAT(
      mistakes(steps_of(
          "look-, hotel (after none), car (after none), pay* (after look hotel car), mail, sms (after pay)")),
      IsEmpty());
}

TEST(SagaDefinition, ReportsEachErrorWithItsStep) {
  EXPECT_THAT(mistakes({}), ElementsAre("the saga has no steps"));
  EXPECT_THAT(mistakes(steps_of("hotel, hotel")), ElementsAre("duplicate step name \"hotel\""));
  EXPECT_THAT(mistakes(steps_of("hotel, pay*, other*")),
              ElementsAre("\"pay\" and \"other\" are both pivots, but at most one is allowed"));
  EXPECT_THAT(mistakes(steps_of("hotel, pay*, mail (after hotel)")),
              ElementsAre(HasSubstr("step \"mail\" is neither before nor after the pivot \"pay\"")));
  auto steps = steps_of("hotel, flight");
  steps[1].call = "POST http://flights/book";
  EXPECT_THAT(mistakes(steps), ElementsAre(HasSubstr("step \"flight\" has no compensation")));
  steps = steps_of("hotel, pay*, mail");
  steps[2].compensate = steps[2].call;
  EXPECT_THAT(mistakes(steps),
              ElementsAre(HasSubstr("step \"mail\" has a compensation that would never run")));
  steps = steps_of("hotel, flight");
  steps[0].after = {1};
  EXPECT_THAT(mistakes(steps), ElementsAre(HasSubstr("dependencies form a cycle")));
  steps[0].after = {7};
  EXPECT_THAT(mistakes(steps), ElementsAre("step \"hotel\" depends on an unknown step"));
  steps = steps_of("hotel");
  steps[0].name = "ho tel";
  steps[0].call.clear();
  steps[0].retry.attempts = 0;
  EXPECT_THAT(mistakes(steps),
              ElementsAre(HasSubstr("invalid step name \"ho tel\""), HasSubstr("has no \"call\""),
                          HasSubstr("expected at least one attempt")));
  EXPECT_THAT(mistakes(std::vector<Step>(201)), ElementsAre("the saga has 201 steps, but the limit is 200"));
}

TEST(SagaDefinition, SortsStepsTopologically) {
  std::vector<Step> steps = steps_of("mail, hotel, flight (after none), pay (after hotel flight)");
  steps[0].after = {3, 3};
  steps[1].after = {};
  ASSERT_TRUE(put_in_order(steps));
  std::vector<std::string> names;
  for (const Step& each : steps) names.push_back(each.name);
  EXPECT_THAT(names, ElementsAre("hotel", "flight", "pay", "mail"));
  EXPECT_THAT(steps[2].after, ElementsAre(0, 1));
  EXPECT_THAT(steps[3].after, ElementsAre(2));
}

}  // namespace
}  // namespace vow::sagas
