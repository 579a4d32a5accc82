#include "coordinator/state/saga/definition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/state/saga/steps.h"

namespace vow::sagas {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::vector<std::string> validation_errors(std::vector<Step> steps) {
  Definition definition{.name = "trip", .input = {}, .steps = std::move(steps)};
  return validate(definition);
}

TEST(SagaDefinition, AcceptsSequentialAndParallelSteps) {
  EXPECT_THAT(validation_errors(parse_steps("hotel")), IsEmpty());
  EXPECT_THAT(validation_errors(parse_steps("hotel, flight, pay*, mail")), IsEmpty());
  EXPECT_THAT(
      validation_errors(parse_steps(
          "look-, hotel (after none), car (after none), pay* (after look hotel car), mail, sms (after pay)")),
      IsEmpty());
}

TEST(SagaDefinition, ReportsEachErrorWithItsStep) {
  EXPECT_THAT(validation_errors({}), ElementsAre("the saga has no steps"));
  EXPECT_THAT(validation_errors(parse_steps("hotel, hotel")), ElementsAre("duplicate step name \"hotel\""));
  EXPECT_THAT(validation_errors(parse_steps("hotel, pay*, other*")),
              ElementsAre("\"pay\" and \"other\" are both pivots, but at most one is allowed"));
  EXPECT_THAT(validation_errors(parse_steps("hotel, pay*, mail (after hotel)")),
              ElementsAre(HasSubstr("step \"mail\" is neither before nor after the pivot \"pay\"")));
  auto steps = parse_steps("hotel, flight");
  steps[1].call = "POST http://flights/book";
  EXPECT_THAT(validation_errors(steps), ElementsAre(HasSubstr("step \"flight\" has no compensation")));
  steps = parse_steps("hotel, pay*, mail");
  steps[2].compensation = steps[2].call;
  EXPECT_THAT(validation_errors(steps),
              ElementsAre(HasSubstr("step \"mail\" has a compensation that would never run")));
  steps = parse_steps("hotel, flight");
  steps[0].dependencies = {1};
  EXPECT_THAT(validation_errors(steps), ElementsAre(HasSubstr("dependencies form a cycle")));
  steps[0].dependencies = {7};
  EXPECT_THAT(validation_errors(steps), ElementsAre("step \"hotel\" depends on an unknown step"));
  steps = parse_steps("hotel");
  steps[0].name = "ho tel";
  steps[0].call.clear();
  steps[0].retry_policy.max_attempts = 0;
  EXPECT_THAT(validation_errors(steps),
              ElementsAre(HasSubstr("invalid step name \"ho tel\""), HasSubstr("has no \"call\""),
                          HasSubstr("expected at least one attempt")));
  EXPECT_THAT(validation_errors(std::vector<Step>(201)),
              ElementsAre("the saga has 201 steps, but the limit is 200"));
}

TEST(SagaDefinition, CountsEveryMemberInItsSize) {
  const std::string large(1'000, 'x');
  const Step step{.input = large,
                  .signal = large,
                  .when = Condition{.literal = large},
                  .reject_when = Condition{.reference = large},
                  .output = {large},
                  .http = HttpOptions{.headers = {{"a", large}}},
                  .compensation_http = HttpOptions{.body = large}};
  EXPECT_GE(step.bytes(), 7'000u);
  EXPECT_GE((Definition{.steps = {step}, .result = large, .on_end = step}.bytes()), 2 * step.bytes() + 1'000);
}

TEST(SagaDefinition, SortsStepsTopologically) {
  std::vector<Step> steps = parse_steps("mail, hotel, flight (after none), pay (after hotel flight)");
  steps[0].dependencies = {3, 3};
  steps[1].dependencies = {};
  ASSERT_TRUE(sort_steps(steps));
  std::vector<std::string> names;
  for (const Step& entry : steps) names.push_back(entry.name);
  EXPECT_THAT(names, ElementsAre("hotel", "flight", "pay", "mail"));
  EXPECT_THAT(steps[2].dependencies, ElementsAre(0, 1));
  EXPECT_THAT(steps[3].dependencies, ElementsAre(2));
}

}  // namespace
}  // namespace vow::sagas
