#include "tests/sim/saga/effect_checker.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "coordinator/state/saga/parser/definition_parser.h"
#include "tests/sim/coordinator/test_helpers.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

TEST(SagaPlan, IsValidAsDefinitionAndAsCode) {
  Random random(1);
  for (std::size_t number = 0; number < 300; ++number) {
    const Plan plan = draw_plan(number, random);
    auto definition = sagas::parse_definition(definition_json(plan));
    ASSERT_TRUE(definition.ok()) << definition_json(plan) << ": " << definition.error().front();
    ASSERT_EQ(definition->is_code, plan.is_code);
    for (std::size_t i = 0; plan.is_code && i < plan.steps.size(); ++i) {
      const std::string text = step_json(plan, i, R"({"value":1})");
      const auto step = sagas::parse_step(text, *definition, i);
      ASSERT_TRUE(step.ok()) << text << ": " << step.error().front();
      definition->steps.push_back(*step);
    }
  }
}

// The saga calls s0, sleeps in s1, and calls s2. These tests cover the checks that no injected bug trips first.
class EffectCheckerTest : public ::testing::Test {
 protected:
  static Options without_faults() {
    Options options = draw_options(1);
    options.chaos.clear();
    return options;
  }
  RestCall send(RestCall::Kind kind, std::size_t step, std::string_view amount = exact_amount) {
    const RestCall call{.kind = kind,
                        .plan = &plan,
                        .saga = saga,
                        .step = step,
                        .key = fmt::format("{}/{}", step, static_cast<int>(kind)),
                        .body = fmt::format(R"({{"amount":{},"s0":7}})", amount),
                        .traceparent = plan_traceparent(plan)};
    checker.check_request(call, {NodeId(1), Term(++last_term), 0});
    return call;
  }
  void execute(std::size_t step) { checker.record_effect(send(RestCall::Kind::step, step), "7"); }
  void compensate(std::size_t step) { checker.record_compensation(send(RestCall::Kind::compensation, step)); }
  void report(const char* state) {
    services::SagaStatus status;
    status.state = state;
    checker.check_await(plan, saga, status);
  }
  void pass_sleep() { world.clock.run_until(world.clock.now() + second); }

  World world{without_faults(), nullptr};
  EffectChecker checker{world};
  const Plan& plan = checker.add(
      {.steps = {PlanStep(), PlanStep{.kind = PlanStep::Kind::sleep, .duration_ms = 1'000}, PlanStep()},
       .pivot = 3,
       .may_give_up = true});
  const sagas::SagaId saga{test::xid_of(), 0};
  std::uint64_t last_term = 0;
};

TEST_F(EffectCheckerTest, DetectsRoundedNumber) {
  EXPECT_THROW(send(RestCall::Kind::step, 0, "1"), Violation);
}

TEST_F(EffectCheckerTest, MeasuresSleepAcrossLeaders) {
  execute(0);
  EXPECT_THROW(execute(2), Violation);
  pass_sleep();
  EXPECT_NO_THROW(execute(2));
}

TEST_F(EffectCheckerTest, DetectsSecondEffect) {
  execute(0);
  EXPECT_THROW(execute(0), Violation);
}

TEST_F(EffectCheckerTest, RequiresCompensationInReverseOrder) {
  execute(0);
  pass_sleep();
  execute(2);
  EXPECT_THROW(compensate(0), Violation);
  compensate(2);
  EXPECT_THROW(report("compensated"), Violation);
  EXPECT_THROW(checker.check_end(), Violation);
  compensate(0);
  EXPECT_NO_THROW(report("compensated"));
  EXPECT_NO_THROW(checker.check_end());
}

TEST_F(EffectCheckerTest, DetectsEffectAfterTheEnd) {
  report("compensated");
  EXPECT_THROW(execute(0), Violation);
}

TEST_F(EffectCheckerTest, ExemptsOnlySagasThatARestoreHasDamaged) {
  execute(0);
  checker.restored({saga});
  EXPECT_THROW(execute(0), Violation);
  checker.restored({});
  EXPECT_NO_THROW(execute(0));
}

}  // namespace
}  // namespace vow::sim::coordinator
