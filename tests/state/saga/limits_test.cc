// Tests the bounds on the memory of a saga and on the work of its scheduler.
#include <algorithm>
#include <string>

#include <gmock/gmock.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/parser/definition_parser.h"
#include "coordinator/state/saga/references.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::sagas {
namespace {

std::string json_string_of(std::size_t bytes) { return '"' + std::string(bytes, 'x') + '"'; }

std::string list_of(std::size_t count, const std::string& element) {
  std::string list = "[" + element;
  for (std::size_t i = 1; i < count; ++i) list += "," + element;
  return list + "]";
}

// Returns a saga that sleeps for a millisecond, and then runs `count` copies of `step`.
Definition after_sleep(std::size_t count, Step step) {
  Definition definition{.name = "copies",
                        .steps = {{.name = "nap", .kind = StepKind::sleep, .duration_ms = 1}}};
  step.dependencies = {0};
  definition.steps.insert(definition.steps.end(), count, step);
  return definition;
}

TEST(SagaLimits, EarlySignalsAreBounded) {
  Saga saga({.name = "order", .is_code = true}, 0);
  for (std::size_t i = 0; i < Saga::max_early_signals; ++i)
    ASSERT_EQ(saga.signal({std::to_string(i), "1"}, {}), SignalResult::accepted);
  EXPECT_EQ(saga.signal({"late", "1"}, {}), SignalResult::too_many);
  EXPECT_EQ(saga.signal({"0", "2"}, {}), SignalResult::duplicate);
  ASSERT_TRUE(saga.add_step({.name = "first", .kind = StepKind::wait_for, .signal = "0"}));
  EXPECT_EQ(saga.signal({"late", "1"}, {}), SignalResult::accepted) << "a consumed signal does not count";
}

TEST(SagaLimits, ValueStepsCannotMultiplyTheInput) {
  Definition definition = after_sleep(3, {.name = "copy", .input = R"("$.input")", .kind = StepKind::value});
  definition.input = json_string_of(30'000);
  definition.steps.push_back(
      {.name = "literal", .input = json_string_of(100), .dependencies = {3}, .kind = StepKind::value});
  definition.steps.push_back({.name = "last", .call = "x/y"});
  Saga saga(definition, 0);
  const std::size_t charged = saga.memory_bytes();
  EXPECT_EQ(charged, definition.memory_bytes() + definition.reserved_bytes(0));
  ASSERT_TRUE(saga.fire_timer(0, {1}));
  EXPECT_EQ(saga.step_output(2), definition.input);
  EXPECT_THAT(saga.step_output(3).text, ::testing::HasSubstr("more than its allowance"));
  EXPECT_EQ(saga.step_output(4), json_string_of(100));
  EXPECT_EQ(saga.memory_bytes(), charged);
}

TEST(SagaLimits, WaitsCannotMultiplyASignal) {
  Definition definition = after_sleep(6, {.name = "wait", .kind = StepKind::wait_for, .signal = "go"});
  definition.steps.push_back({.name = "last", .call = "x/y"});
  Saga saga(definition, 0);
  ASSERT_EQ(saga.signal({"go", json_string_of(30'000)}, {}), SignalResult::accepted);
  const std::size_t charged = saga.memory_bytes();
  ASSERT_TRUE(saga.fire_timer(0, {1}));
  EXPECT_EQ(saga.step_output(1), json_string_of(30'000));
  EXPECT_TRUE(saga.step_output(6).is_unusable);
  EXPECT_EQ(saga.memory_bytes(), charged);
}

TEST(SagaLimits, ResultCannotMultiplyTheInput) {
  Definition definition = after_sleep(0, {});
  definition.input = json_string_of(1'000);
  for (const std::size_t copies : {2u, 60u}) {
    definition.result = list_of(copies, R"("$.input")");
    Saga saga(definition, 0);
    EXPECT_LT(saga.memory_bytes(), 10'000u);
    ASSERT_TRUE(saga.fire_timer(0, {1}));
    EXPECT_EQ(saga.result().is_unusable, copies == 60);
  }
}

TEST(SagaLimits, InlineInputHasTheLimitOfTheRequestField) {
  const auto parses = [](std::size_t bytes) {
    return parse_definition(R"({"name": "t", "input": )" + json_string_of(bytes - 2) + "}").ok();
  };
  EXPECT_TRUE(parses(max_input_bytes));
  EXPECT_FALSE(parses(max_input_bytes + 1));
}

TEST(SagaLimits, ReferencesScanTheirSourceOnce) {
  const auto definition =
      parse_definition(R"({"name": "t", "steps": [{"name": "a", "call": "x/y", "input": )" +
                           list_of(900, R"("$.input.id")") + "}]}",
                       R"({"id": 7, "pdf": )" + json_string_of(60'000) + "}");
  ASSERT_TRUE(definition.ok());
  EXPECT_EQ(resolve_input(Saga(*definition, 0), 0).value(), list_of(900, "7"));
}

TEST(SagaLimits, OneRecordScansABoundedAmount) {
  for (const Step& step : {Step{.name = "copy", .input = R"("$.input")", .kind = StepKind::value},
                           Step{.name = "test", .call = "x/y", .when = Condition{.reference = "$.input"}},
                           Step{.name = "wait", .kind = StepKind::wait_for, .signal = "go"}}) {
    Definition definition = after_sleep(max_steps - 1, step);
    definition.input = json_string_of(60'000);
    Saga saga(definition, 0);
    (void)saga.signal({"go", definition.input}, {});
    ASSERT_TRUE(saga.fire_timer(0, {1}));
    EXPECT_THAT(format_abort_reason(saga), ::testing::HasSubstr("scan more than")) << step.name;
  }
}

TEST(SagaLimits, UnscannedValueIsNotAbsent) {
  ValueIndex values;
  const auto document = values.open(R"({"a":1})", true);
  ASSERT_TRUE(values.charge(max_scanned_bytes - document->view().size() - 100));
  const Condition condition{"$.input.a", Condition::Operator::present, "false"};
  EXPECT_FALSE(values.evaluate(condition, *parse_reference(condition.reference), *document).ok());
}

TEST(SagaLimits, OversizedOutputCompletesTheStep) {
  SagaTable table;
  StepScheduler scheduler(table, Term(1), Random(1));
  (void)table.apply(StartSaga{{}, {.name = "trip", .steps = {{.name = "car", .call = "cars/book"}}}, 0},
                    Term(1));
  scheduler.schedule({}, 0);
  const Attempt attempt = scheduler.take_output().attempts.at(0);
  scheduler.on_result(attempt, {AttemptResult::Kind::completed, std::string(max_output_bytes + 1, '1')}, 0);
  EXPECT_TRUE(std::get<CompleteStep>(scheduler.take_output().records.at(0)).output.is_unusable);
}

TEST(SagaLimits, OutputCannotImitateAnError) {
  const Step wait{.name = "wait",
                  .dependencies = {0},
                  .kind = StepKind::wait_for,
                  .signal = "go",
                  .when = Condition{"$.steps.pay", Condition::Operator::present, "true"}};
  Definition definition{.name = "fan-out", .steps = {{.name = "pay", .call = "bank/pay", .pivot = true}}};
  definition.steps.insert(definition.steps.end(), 20, wait);
  Saga saga(definition, 0);

  ASSERT_TRUE(saga.complete_step(0, "\xff!unusable: " + std::string(60'000, 'x')));
  EXPECT_EQ(saga.step_state(1), StepState::waiting);
  EXPECT_LT(saga.bytes(), definition.bytes() + max_output_bytes);
}

TEST(SagaLimits, SignalsAndSkipsBeyondTheLimitAreRejected) {
  Definition definition{.name = "waits"};
  for (std::size_t i = 0; i < max_steps; ++i)
    definition.steps.push_back({.name = "wait", .kind = StepKind::wait_for, .signal = std::to_string(i)});
  Saga saga(definition, 0);
  ASSERT_TRUE(saga.apply_action({.kind = AdminAction::Kind::pause}));

  const std::string largest(max_output_bytes, '1');
  std::size_t step = 0;
  for (; step < Saga::max_received_bytes / max_output_bytes / 2; ++step) {
    ASSERT_TRUE(saga.apply_action({.kind = AdminAction::Kind::skip, .step = step, .output = largest}));
    ASSERT_EQ(saga.signal({std::to_string(step), largest}, {}), SignalResult::accepted);
  }
  EXPECT_LT(saga.actions().back().output.capacity(), 100u);

  const Saga full = saga;
  EXPECT_EQ(saga.signal({std::to_string(step), "1"}, {}), SignalResult::too_large);
  EXPECT_FALSE(saga.apply_action({.kind = AdminAction::Kind::skip, .step = step, .output = "1"}));
  EXPECT_TRUE(saga == full);
  EXPECT_TRUE(saga.apply_action({.kind = AdminAction::Kind::skip, .step = step})) << "without an output";
  EXPECT_TRUE(saga.apply_action({.kind = AdminAction::Kind::force}));
}

// Returns a table with one saga, whose calls have returned the largest outputs. Its last step tests one of
// them.
SagaTable after_largest_outputs() {
  constexpr std::size_t calls = max_steps - 1;
  Definition definition{.name = "large"};
  for (std::size_t i = 0; i < calls; ++i)
    definition.steps.push_back({.name = std::to_string(i), .call = "x/y", .pivot = i == 0});
  definition.steps.push_back(
      {.name = "last",
       .call = "x/y",
       .dependencies = {calls - 1},
       .when = Condition{"$.steps." + std::to_string(calls - 1), Condition::Operator::present, "true"}});

  SagaTable table;
  (void)table.apply(StartSaga{{}, definition, 0}, Term(1));
  for (std::size_t i = 0; i < calls; ++i)
    (void)table.apply(CompleteStep{{}, i, std::string(max_output_bytes, '1')}, Term(1));
  return table;
}

TEST(SagaLimits, OutputBeyondTheLimitBlocksTheStepThatNeedsIt) {
  SagaTable table = after_largest_outputs();
  table.check_invariants();
  StepScheduler scheduler(table, Term(1), Random(1));
  scheduler.schedule({}, 0);

  EXPECT_EQ(scheduler.failure_counts(0).blocked_tasks, 1u);
  EXPECT_THAT(scheduler.progress({}).at(0).last_error, ::testing::HasSubstr("would exceed 4MiB"));
  const AdminAction skip{.kind = AdminAction::Kind::skip, .step = max_steps - 1};
  EXPECT_TRUE(table.apply(AdministerSaga{{}, skip}, Term(1)).finished);
}

TEST(SagaLimits, InvariantsDetectASagaThatOutgrowsItsLimit) {
  bugs::active = "saga_outgrows_its_limit";
  const SagaTable table = after_largest_outputs();
  bugs::active = nullptr;
  make_checks_throw();
  EXPECT_THROW(table.check_invariants(), CheckFailed);
}

TEST(SagaLimits, ErrorsOfBlockedStepsAreChargedInAdvance) {
  const std::string path = "$.steps.pay." + std::string(100, 'x');
  const Step test{.name = "test", .call = "x/y", .dependencies = {0}, .when = Condition{.reference = path}};
  Definition definition{.name = "fan-out", .steps = {{.name = "pay", .call = "bank/pay", .pivot = true}}};
  definition.steps.insert(definition.steps.end(), 20, test);
  Saga saga(definition, 0);
  const std::size_t charged = saga.memory_bytes();

  ASSERT_TRUE(saga.complete_step(0, ""));
  EXPECT_EQ(saga.step_state(20), StepState::blocked);
  EXPECT_EQ(saga.memory_bytes(), charged);
  EXPECT_LE(unusable_output(std::string(1'000, '\xff')).text.size(), max_output_error_bytes);
}

TEST(SagaLimits, ParsedDefinitionHasNoSpareCapacity) {
  const auto parse = [](std::size_t repeats) {
    const std::string padded = "[" + std::string(60'000, ' ') + json_string_of(100) + "]";
    return parse_definition(R"({"name": "t", "input": )" + padded +
                            R"(, "steps": [{"name": "a", "call": "x/y"},
        {"name": "b", "call": "x/y", "after": )" +
                            list_of(repeats, R"("a")") + "}]}");
  };
  const auto definition = parse(max_steps);
  ASSERT_TRUE(definition.ok());
  EXPECT_EQ(definition->steps[1].dependencies.capacity(), 1u);
  EXPECT_LT(definition->input.capacity(), 200u);
  EXPECT_THAT(parse(max_steps + 1).error().at(0), ::testing::HasSubstr("201 elements, but the limit is 200"));
}

// Returns a saga of 9 KB that copies its input of 4 KB 480 times after its sleep.
Definition many_copies(StepKind kind) {
  const std::string call = kind == StepKind::call ? "x/y" : "";
  Definition definition =
      after_sleep(8, {.name = "copy", .call = call, .input = list_of(60, R"("$.input")"), .kind = kind});
  definition.input = json_string_of(4'000);
  definition.principal = "cert:greedy";
  return definition;
}

TEST(SagaLimits, ScansOfARecordAreProportionalToItsSaga) {
  Saga saga(many_copies(StepKind::value), 0);
  ASSERT_TRUE(saga.fire_timer(0, {1}));
  EXPECT_GT(saga.scanned_bytes(), saga.definition().bytes());
  EXPECT_LT(saga.scanned_bytes(), 20 * saga.definition().bytes());
}

TEST(SagaLimits, OrdinaryRecordFitsItsScanLimit) {
  std::string fields;
  for (int i = 0; i < 2'000; ++i) json::add_member(fields, "field" + std::to_string(i), "12345678");
  const auto definition = parse_definition(R"({"name": "t", "result": "$.steps.copy", "steps": [
      {"name": "wait", "wait_for": "go", "reject_when": {"path": "$.output.order.fields.field1", "equals": 0},
       "output": ["order.fields.field1", "order.fields.field2",
                  "order.fields.field3", "order.fields.field4"]},
      {"name": "copy", "value": "$.input.fields",
       "when": {"path": "$.input.fields.field7", "present": true}}]})",
                                           R"({"fields": )" + fields + "}");
  ASSERT_TRUE(definition.ok());
  Saga saga(*definition, 0);

  ASSERT_EQ(saga.signal({"go", R"({"order": {"fields": )" + fields + "}}"}, {}), SignalResult::accepted);
  EXPECT_TRUE(saga.result() == fields) << format_abort_reason(saga);
}

TEST(SagaLimits, PrincipalsArePacedByTheirWork) {
  for (const StepKind kind : {StepKind::value, StepKind::call}) {
    constexpr std::uint32_t greedy = 100;
    SagaTable table;
    StepScheduler scheduler(table, Term(1), Random(1));
    for (std::uint32_t i = 0; i <= greedy; ++i) {
      const SagaId id{.xid = {.sequence = i}};
      const Definition modest = after_sleep(1, {.name = "book", .call = "x/y"});
      (void)table.apply(StartSaga{id, i < greedy ? many_copies(kind) : modest, 0}, Term(1));
      if (kind == StepKind::call) (void)table.apply(FireTimer{id, 0, 1}, Term(1));
      scheduler.schedule(id, 0);
    }
    if (kind == StepKind::value) scheduler.tick(1);

    // All sagas together are smaller than the work of one tick.
    std::vector<std::uint32_t> started;
    const StepScheduler::Output output = scheduler.take_output();
    for (const Record& record : output.records) started.push_back(saga_of(record).xid.sequence);
    for (const Attempt& attempt : output.attempts) started.push_back(attempt.saga.xid.sequence);
    EXPECT_LT(started.size(), kind == StepKind::value ? 30u : 8u);
    EXPECT_THAT(started, ::testing::Contains(greedy)) << "another principal does not wait";
  }
}

TEST(WorkPacer, PrincipalsTakeTurnsAndRepayTheirDebts) {
  WorkPacer pacer;
  const auto saga = [](std::uint32_t index) { return SagaId{{}, index}; };
  pacer.defer("a", saga(1));
  pacer.defer("a", saga(2));
  pacer.defer("b", saga(3));
  pacer.defer("c", saga(4));
  pacer.add_debt("c", WorkPacer::max_debt);

  EXPECT_EQ(pacer.take_deferred(), saga(1));
  EXPECT_EQ(pacer.take_deferred(), saga(3));
  EXPECT_EQ(pacer.take_deferred(), saga(2));
  EXPECT_EQ(pacer.take_deferred(), std::nullopt);

  for (int i = 0; i < 3; ++i) pacer.tick();
  EXPECT_EQ(pacer.take_deferred(), saga(4));
}

TEST(SagaLimits, ErrorOfABlockedStepIsTruncated) {
  const Step wait{
      .name = "wait",
      .kind = StepKind::wait_for,
      .signal = "go",
      .reject_when = Condition{"$.output", Condition::Operator::not_equals, json_string_of(30'000)}};
  Saga saga({.name = "order", .steps = {wait}}, 0);

  ASSERT_EQ(saga.signal({"go", "1"}, {}), SignalResult::accepted);
  ASSERT_TRUE(saga.abort_reason());
  EXPECT_LT(saga.bytes(), saga.definition().bytes() + 2'000);
}

TEST(SagaLimits, LargeSagasArePacedAndStarveNoOther) {
  constexpr std::uint32_t large = 100;
  constexpr std::size_t timers = 20;
  SagaTable table;
  StepScheduler scheduler(table, Term(1), Random(1));
  for (std::uint32_t i = 0; i <= large; ++i) {
    const Step nap{.name = "nap", .kind = StepKind::sleep, .duration_ms = 1'000};
    const Record start = StartSaga{
        {.xid = {.sequence = i}},
        {.name = "naps", .input = json_string_of(i < large ? 64'000 : 1), .steps = std::vector(timers, nap)},
        0};
    (void)table.apply(start, Term(1));
    scheduler.applied(start, 0);
  }
  std::size_t fired = 0;
  std::uint64_t small_fired_ms = 0;
  for (std::uint64_t now_ms = 1'000; now_ms < 4'000; now_ms += 50) {
    scheduler.tick(now_ms);
    std::size_t large_timers = 0;
    for (const Record& record : scheduler.take_output().records) {
      ++fired;
      if (std::get<FireTimer>(record).saga.xid.sequence < large) {
        ++large_timers;
      } else {
        small_fired_ms = now_ms;
      }
    }
    EXPECT_LE(large_timers, 66u) << "4 MiB";
  }
  EXPECT_EQ(fired, (large + 1) * timers);
  EXPECT_LT(small_fired_ms, 1'500u);
}

TEST(SagaLimits, PathsHaveALimitedDepth) {
  const auto is_valid = [](const std::string& members) {
    return parse_definition(R"({"name": "t", "steps": [{"name": "w", "wait_for": {"signal": "go"}, )" +
                            members + "}]}")
        .ok();
  };
  EXPECT_TRUE(is_valid(R"("output": ["a.b.c.d.e.f.g.h"])"));
  EXPECT_FALSE(is_valid(R"("output": ["a.b.c.d.e.f.g.h.i"])"));
  EXPECT_TRUE(parse_reference("$.steps.w.a.b.c.d.e.f.g.h").ok());
  EXPECT_FALSE(parse_reference("$.input.a.b.c.d.e.f.g.h.i").ok());
}

TEST(SagaLimits, SimultaneousTimersAreSpreadOverTicks) {
  constexpr std::uint32_t count = 15'000;
  SagaTable table;
  StepScheduler scheduler(table, Term(1), Random(1));
  const Definition definition{.name = "nap",
                              .steps = {{.name = "nap", .kind = StepKind::sleep, .duration_ms = 1'000}}};
  for (std::uint32_t i = 0; i < count; ++i) {
    const Record start = StartSaga{{.xid = {.sequence = i}}, definition, 0};
    (void)table.apply(start, Term(1));
    scheduler.applied(start, 0);
  }
  EXPECT_FALSE(scheduler.has_output());
  EXPECT_EQ(scheduler.next_ms(), 1'000u);
  scheduler.tick(1'000);
  const std::size_t first = scheduler.take_output().records.size();
  scheduler.tick(1'001);
  EXPECT_LT(first, count);
  EXPECT_EQ(first + scheduler.take_output().records.size(), count);
}

TEST(SagaIds, FollowUpHasItsOwnId) {
  const txn::Xid xid{.cluster_id = 1, .epoch = 1, .term = 1, .timeout_s = 1, .begin_ms = 1, .session = 1};
  for (const std::uint32_t index : {0u, 15u}) {
    const SagaId id{xid, index};
    EXPECT_EQ(to_string(id.follow_up()), to_string(id) + ".end");
    EXPECT_EQ(parse_saga_id(to_string(id) + ".end"), id.follow_up());
    EXPECT_FALSE(parse_saga_id(to_string(id) + ".end.end"));
  }
  EXPECT_FALSE(parse_saga_id(to_string(xid) + ".16"));
}

}  // namespace
}  // namespace vow::sagas
