#include "coordinator/state/saga/inputs.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/parser/definition_parser.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

using ::testing::HasSubstr;

Saga start_with(const std::string& members) {
  const auto definition = parse_definition(R"({"name": "t", )" + members + "}");
  if (!definition) throw std::runtime_error(definition.error().front());
  return Saga(*definition, 0);
}

// Returns a saga whose first step "a" has completed with `output`, and whose step "b" has the given members.
Saga after_output(const StepOutput& output, const std::string& members) {
  Saga saga = start_with(R"("steps": [{"name": "a", "call": "x/y"}, {"name": "b", )" + members + "}]");
  EXPECT_TRUE(saga.complete_step(0, output));
  return saga;
}

template <class T>
std::string value_or_error(const Result<T, std::string>& result) {
  return result ? fmt::format("{}", *result) : "error: " + result.error();
}

std::string condition_text(const Saga& saga, std::size_t step) {
  ValueIndex values;
  return value_or_error(should_run(saga, step, values));
}

std::string request_text(const Saga& saga, const Task& task) {
  const auto request = resolve_request(saga, task, {"id", "id/a"});
  if (!request) return "error: " + request.error();
  std::string text = request->call;
  for (const Header& header : request->headers) text += fmt::format(" [{}: {}]", header.name, header.value);
  return request->body.empty() ? text : text + " " + request->body;
}

TEST(SagaInputs, ResolvesReferences) {
  Saga saga = start_with(R"("input": {"city": "Oslo", "nights": [3, 4]}, "steps": [
    {"name": "hotel", "call": "x/y", "input": {"city": "$.input.city", "first": "$.input.nights.0", "$.key": "$$.99"}},
    {"name": "look", "call": "x/y"},
    {"name": "pay", "call": "x/y", "input": {"amount": "$.steps.hotel.price", "of": ["$.steps.hotel", "$.steps.look"]}}])");
  EXPECT_EQ(value_or_error(resolve_input(saga, 0)), R"({"city":"Oslo","first":3,"$.key":"$.99"})");
  EXPECT_EQ(value_or_error(resolve_input(saga, 1)), "null") << "the step has no input";
  EXPECT_EQ(value_or_error(resolve_input(saga, 2)),
            R"(error: cannot resolve "$.steps.hotel.price": step "hotel" has no output)");
  ASSERT_TRUE(saga.complete_step(0, R"({"price": 1200.5, "room": "$.input"})"));
  ASSERT_TRUE(saga.complete_step(1, "sunny"));
  EXPECT_EQ(value_or_error(resolve_input(saga, 2)),
            R"({"amount":1200.5,"of":[{"price":1200.5,"room":"$.input"},"sunny"]})")
      << "outputs contain no references, and an SDK step may return plain text";
}

TEST(SagaInputs, PassesValuesThroughUnchanged) {
  const std::string value =
      R"({"z":1.000000000000000001,"a":18446744073709551616,"m":3.3333333333333335e-05})";
  const Saga saga =
      after_output(select_output({}, value), R"("call": "x/y", "input": ["$.steps.a", )" + value + "]");
  EXPECT_EQ(value_or_error(resolve_input(saga, 1)), "[" + value + "," + value + "]");
}

TEST(SagaInputs, TellsUnusableOutputFromNull) {
  const auto input_after = [](const std::string& body) {
    return value_or_error(
        resolve_input(after_output(select_output({}, body), R"("call": "x/y", "input": "$.steps.a")"), 1));
  };
  EXPECT_EQ(input_after("null"), "null");
  EXPECT_EQ(input_after(""), "null");
  EXPECT_THAT(input_after("<html>"),
              HasSubstr(R"(the output of step "a" is unusable: the body is not JSON)"));
  EXPECT_THAT(input_after('"' + std::string(max_output_bytes, 'x') + '"'),
              HasSubstr("exceed the limit of 64KiB"));
}

TEST(SagaInputs, LimitsReferencedBytes) {
  const Saga saga = after_output(
      '"' + std::string(60'000, 'x') + '"',
      R"("call": "x/y", "input": ["$.steps.a", "$.steps.a", "$.steps.a", "$.steps.a", "$.steps.a"])");
  EXPECT_EQ(value_or_error(resolve_input(saga, 1)), "error: the referenced values exceed 262144 bytes");
}

TEST(SagaInputs, EncodesPlaceholders) {
  const auto request_for = [](const StepOutput& output) {
    return request_text(
        after_output(
            output,
            R"("pivot": true, "http": {"service": "s", "path": "/x/{$.steps.a}", "query": {"q": "$.steps.a"}})"),
        {1, false});
  };
  EXPECT_EQ(request_for("12.50"), "POST service://s/x/12.50?q=12.50");
  EXPECT_EQ(request_for(R"("a/b?c#@ \u00e4%")"),
            "POST service://s/x/a%2Fb%3Fc%23%40%20%C3%A4%25?q=a%2Fb%3Fc%23%40%20%C3%A4%25");
  EXPECT_THAT(request_for(R"("")"), HasSubstr("the value is empty"));
  for (const char* output : {"null", "[1]", "{}"})
    EXPECT_THAT(request_for(output), HasSubstr("not a string, a number or a boolean")) << output;
  for (const char* output :
       {R"("..")", R"(".")", R"("../admin")", R"("a\\..")", R"("..;a")", R"("%2e%2e")", R"(".. ")"})
    EXPECT_THAT(request_for(output), HasSubstr("yields a path segment")) << output;
  EXPECT_THAT(request_for('"' + std::string(3'000, '/') + '"'), HasSubstr("exceeds 8192 bytes"));
}

TEST(SagaInputs, RejectsLineBreakInHeader) {
  const std::string step =
      R"("pivot": true, "http": {"service": "s", "headers": {"x-note": "for {$.steps.a}"}})";
  EXPECT_EQ(request_text(after_output(R"("Ada L.")", step), {1, false}),
            "POST service://s [x-note: for Ada L.]");
  EXPECT_THAT(request_text(after_output(R"("a\r\nhost: b")", step), {1, false}), HasSubstr("line break"));
}

TEST(SagaInputs, BuildsCompensationRequests) {
  Saga saga = start_with(R"("steps": [
    {"name": "a", "call": "POST http://h/a", "input": [1], "compensate": "POST http://h/undo"},
    {"name": "b", "call": "POST http://h/b", "in_doubt": "repeat",
     "compensate": {"url": "http://h/b/{$.output.id}", "body": ["$.saga.reason", "$.saga.id"]}},
    {"name": "c", "call": "GET http://h/c", "input": 1, "compensate": "DELETE http://h/by-key/{$.step.key}"}])");
  ASSERT_TRUE(saga.complete_step(0, R"({"id":1})"));
  ASSERT_TRUE(saga.complete_step(1, R"({"id":2})"));
  EXPECT_EQ(request_text(saga, {2, false}), "GET http://h/c");
  ASSERT_TRUE(saga.abort({.refused_step = {}, .message = "123"}));
  EXPECT_EQ(request_text(saga, {2, true}), "DELETE http://h/by-key/id%2Fa");
  EXPECT_EQ(request_text(saga, {1, true}), R"(POST http://h/b/2 ["123","id"])");
  EXPECT_EQ(request_text(saga, {0, true}),
            R"(POST http://h/undo {"input":[1],"output":{"id":1},"reason":"123"})");
}

TEST(SagaInputs, TreatsValuesOfCodeAsLiterals) {
  Saga saga = start_with(R"("input": {"id": "a b"})");
  const auto step =
      parse_step(R"({"name": "a", "pivot": true, "http": {"service": "s", "path": "/{$.input.id}",
                                   "query": {"q": "$.input"}, "body": ["$.input", "$$"]}})",
                 saga.definition(), 0);
  ASSERT_TRUE(saga.add_step(*step));
  EXPECT_EQ(request_text(saga, {0, false}), R"(POST service://s/a%20b?q=%24.input ["$.input","$$"])");
}

TEST(SagaInputs, TreatsQueryAndHeaderValuesOfCodeAsLiterals) {
  Saga saga = start_with(R"("input": {"secret": "s"})");
  const auto step = parse_step(R"({"name": "a", "pivot": true, "http": {"service": "s", "path": "/",
      "query": {"a": "{$.input.secret}", "b": "{$.step.key}"},
      "headers": {"a": "{$.input.secret} {$.malformed}", "b": "{$.step.key}"}}})",
                               saga.definition(), 0);
  ASSERT_TRUE(step.ok()) << step.error().front();
  ASSERT_TRUE(saga.add_step(*step));
  const auto request = resolve_request(saga, {0, false}, {.saga = "id", .step_key = "key"});
  ASSERT_TRUE(request.ok()) << request.error();
  EXPECT_EQ(request->call, "POST service://s/?a=%7B%24.input.secret%7D&b=key");
  EXPECT_EQ(request->headers.at(0).value, "{$.input.secret} {$.malformed}");
  EXPECT_EQ(request->headers.at(1).value, "key");
}

TEST(SagaConditions, ComparesExactly) {
  const auto holds = [](const StepOutput& value, const std::string& comparison) {
    const Saga saga =
        after_output(value, R"("call": "x/y", "when": {"path": "$.steps.a.v", )" + comparison + "}");
    if (saga.abort_reason()) return saga.abort_reason()->message;
    return condition_text(saga, 1);
  };
  EXPECT_EQ(holds(R"({"v": 1.000000000000000001})", R"("greater_than": 1)"), "true");
  for (const char* comparison : {R"("equals": 1e2)", R"("at_most": 100)", R"("at_least": 100)",
                                 R"("less_than": 101)", R"("not_equals": "100")", R"("present": true)"})
    EXPECT_EQ(holds(R"({"v": 100.0})", comparison), "true") << comparison;
  for (const char* comparison :
       {R"("not_equals": 100)", R"("less_than": 100)", R"("greater_than": 100)", R"("at_most": 99)",
        R"("at_least": 101)", R"("equals": "100")", R"("present": false)"})
    EXPECT_EQ(holds(R"({"v": 100.0})", comparison), "false") << comparison;
  EXPECT_EQ(holds(R"({"v": null})", R"("present": false)"), "true");
  EXPECT_EQ(holds("{}", R"("present": false)"), "true");
  EXPECT_THAT(holds("{}", R"("equals": 1)"), HasSubstr(R"("v" not found)"));
  EXPECT_THAT(holds(R"({"v": "5000"})", R"("greater_than": 1)"), HasSubstr("their types differ"));
  EXPECT_THAT(holds(unusable_output("truncated"), R"("present": false)"),
              HasSubstr("is unusable: truncated"));
}

TEST(SagaConditions, SkippedStepHasNoOutput) {
  Saga saga = start_with(R"("result": ["$.steps.a.id"], "steps": [
    {"name": "a", "call": "x/y", "when": {"path": "$.input", "present": true}},
    {"name": "b", "call": "x/y", "when": {"path": "$.steps.a.id", "not_equals": 1}, "input": "$.steps.a"},
    {"name": "c", "call": "x/y", "when": {"path": "$.steps.a", "present": false}}])");
  EXPECT_EQ(condition_text(saga, 1), "false");
  EXPECT_EQ(condition_text(saga, 2), "true");
  EXPECT_THAT(value_or_error(resolve_input(saga, 1)), HasSubstr(R"(step "a" was skipped)"));
  ValueIndex values;
  EXPECT_EQ(resolve_result(saga, values), "[null]");
}

TEST(SagaConditions, RejectWhenNeedsUsableBody) {
  const Step step{.reject_when = Condition{"$.output.ok", Condition::Operator::equals, "false"}};
  EXPECT_EQ(value_or_error(is_rejected(step, R"({"ok": false})")), "true");
  EXPECT_EQ(value_or_error(is_rejected(step, R"({"ok": true})")), "false");
  for (const char* body : {"", "{}", R"({"ok": fal)"}) EXPECT_FALSE(is_rejected(step, body).ok()) << body;
  EXPECT_EQ(value_or_error(is_rejected({}, "<html>")), "false");
}

TEST(SagaOutputs, SelectsPathsOfLargeResponse) {
  const std::string body =
      R"({"pdf": ")" + std::string(2 * max_output_bytes, 'x') +
      R"(", "id": 1.50, "card": {"last4": "4242", "number": "4"}, "items": [{"n": 1}, {"n": 2}]})";
  const StepOutput output = select_output({.output = {"id", "card.last4", "items.1.n", "missing"}}, body);
  EXPECT_EQ(output, R"({"card":{"last4":"4242"},"id":1.50,"items":{"1":{"n":2}}})");
  EXPECT_EQ(value_or_error(
                resolve_input(after_output(output, R"("call": "x/y", "input": "$.steps.a.items.1.n")"), 1)),
            "2");
}

TEST(SagaInputs, ComputesWakeTime) {
  const auto wake_ms = [](const StepOutput& output) {
    const Saga saga = after_output(output, R"("sleep": {"until": "$.steps.a"})");
    return saga.abort_reason() ? "aborted" : std::to_string(saga.timer_ms(1).value());
  };
  EXPECT_EQ(wake_ms(R"("2m")"), "aborted");
  EXPECT_EQ(wake_ms("1700000000000"), "1700000000000");
  EXPECT_EQ(wake_ms(R"("2023-11-14T22:13:20Z")"), "1700000000000");
  EXPECT_EQ(wake_ms(R"("2023-11-14T23:43:20.123456+01:30")"), "1700000000123");
  EXPECT_EQ(wake_ms(R"("2024-02-29T00:00:00-01:00")"), "1709168400000");
  EXPECT_EQ(wake_ms(R"("1969-12-31T00:00:00Z")"), "0");
  for (const char* output :
       {R"("2100-02-29T00:00:00Z")", R"("2030-01-01T24:00:00Z")", R"("2030-01-01T00:00:00")",
        R"("2030-01-01")", "-1", "18446744073709551615", "null"})
    EXPECT_EQ(wake_ms(output), "aborted") << output;
}

TEST(SagaInputs, SleepsForReferencedDuration) {
  const std::string step = R"("sleep": "$.steps.a")";
  for (const char* output : {"3600000", R"("2023-11-14T22:13:20Z")"})
    EXPECT_THAT(format_abort_reason(after_output(output, step)), HasSubstr("is not a duration")) << output;
  Saga saga = start_with(R"("steps": [{"name": "a", "call": "x/y"}, {"name": "b", )" + step + "}]");
  ASSERT_TRUE(saga.complete_step(0, R"("2m")", {5'000}));
  EXPECT_EQ(saga.steps()[1].sleep_ms, 120'000u);
  EXPECT_EQ(saga.timer_ms(1), 125'000u);
  saga.reset_time(1'000);
  EXPECT_EQ(saga.timer_ms(1), 121'000u);
}

TEST(SagaInputs, StoresTheResultAtCompletion) {
  Saga saga = start_with(R"("result": "$.steps.a", "steps": [{"name": "a", "call": "x/y"}])");
  ASSERT_TRUE(saga.complete_step(0, R"("$.input")"));
  EXPECT_EQ(saga.definition().result, R"("$.input")");
  EXPECT_FALSE(saga.close(1, {}));
  EXPECT_EQ(saga.result(), R"("$.input")");
}

TEST(SagaConditions, FailedReferenceAbortsAfterItsSiblingsAreEntered) {
  Saga saga = start_with(R"("steps": [{"name": "a", "call": "x/y"},
    {"name": "fails", "after": ["a"], "value": "$.steps.a.missing"},
    {"name": "unwanted", "after": ["a"], "call": "x/y", "when": {"path": "$.input", "present": true}},
    {"name": "release", "after": ["a"], "compensate": "POST http://h/release"}])");
  ASSERT_TRUE(saga.complete_step(0, "{}"));
  EXPECT_EQ(saga.step_state(2), StepState::skipped);
  EXPECT_THAT(saga.tasks(), ::testing::ElementsAre(Task{3, true}));
}

TEST(SagaInputs, NotifiesOfTheOutcome) {
  Saga saga =
      start_with(R"("input": {"order": 7}, "result": "$.steps.a.id", "steps": [{"name": "a", "call": "x/y"}],
                            "on_end": {"service": "shop", "path": "/orders/{$.input.order}"})");
  Saga without_result = saga;
  const auto notification = [](const Saga& finished) {
    return request_text(Saga(end_notification(finished, "s1", finished.result()), 0), {0, false});
  };
  ASSERT_TRUE(saga.complete_step(0, R"({"id": "$.input"})"));
  EXPECT_EQ(
      notification(saga),
      R"(POST service://shop/orders/7 {"saga":"s1","name":"t","outcome":"completed","result":"$.input","reason":null})");
  ASSERT_TRUE(without_result.complete_step(0, "{}"));
  EXPECT_THAT(notification(without_result),
              HasSubstr(R"("result":null,"reason":null,"result_error":"cannot resolve)"));
}

}  // namespace
}  // namespace vow::sagas
