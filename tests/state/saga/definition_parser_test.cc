#include "coordinator/state/saga/parser/definition_parser.h"

#include <gmock/gmock.h>

#include "tests/state/saga/golden.h"

namespace vow::sagas {
namespace {

constexpr const char* trip_json = R"({
  "name": "trip", "timeout": "10m", "input": {"city": "Oslo", "nights": [3, 4]},
  "steps": [
    {"name": "hotel", "call": "hotels/book",
     "input": {"city": "$.input.city", "first": "$.input.nights.0", "price": "$$.99"}},
    {"name": "look", "call": "GET http://weather/oslo", "compensate": "none", "after": []},
    {"name": "pay", "call": "payments/charge", "input": {"amount": "$.steps.hotel.price", "of": ["$.steps.hotel"]},
     "after": ["hotel", "look"], "pivot": true, "retry": {"max_attempts": 3, "initial_backoff": "1s"}},
    {"name": "mail", "call": "mailer/send"}]})";

Definition read(const std::string& text) {
  const auto list = parse_definition(text);
  if (!list) throw std::runtime_error(list.error()[0]);
  return *list;
}

TEST(SagaParser, ParsesDefinition) {
  const Definition list = read(trip_json);
  EXPECT_EQ(list.timeout_ms, 600'000u);
  EXPECT_EQ(list.name, "trip");
  const std::vector<Step>& steps = list.steps;
  ASSERT_EQ(steps.size(), 4u);
  EXPECT_EQ(steps[0].compensation, "hotels/book") << "the service compensates it";
  EXPECT_EQ(steps[1].compensation, "") << "it has no effect";
  EXPECT_THAT(steps[1].dependencies, ::testing::IsEmpty());
  EXPECT_THAT(steps[2].dependencies, ::testing::ElementsAre(0, 1));
  EXPECT_TRUE(steps[2].pivot);
  EXPECT_EQ(steps[2].retry_policy,
            (RetryPolicy{.max_attempts = 3, .initial_backoff_ms = 1'000, .max_backoff_ms = 60'000}));
  EXPECT_THAT(steps[3].dependencies, ::testing::ElementsAre(2)) << "a step depends on the previous one";
}

TEST(SagaParser, NormalizesLongHttpForm) {
  const Definition definition = read(R"({"name": "t", "input": {"id": 7}, "steps": [
    {"name": "a", "in_doubt": "repeat",
     "http": {"service": "payments", "path": "/accounts/{$.input.id}", "body": {"n": 1.10}, "timeout": "10s",
              "query": {"a b": "x&y {$.input.id}", "id": "$.input.id", "all": true},
              "headers": {"X-Tenant": "$.input.id"}, "reject_on": [409]},
     "compensate": {"url": "http://h/undo", "method": "DELETE", "body": "$.output", "accept_on": [404, 422]}},
    {"name": "b", "http": {"service": "mail"}, "pivot": true}]})");
  const Step& step = definition.steps[0];
  EXPECT_EQ(
      step.call,
      "POST service://payments/accounts/{$.input.id}?a%20b=x%26y%20{$.input.id}&id={$.input.id}&all=true");
  EXPECT_EQ(step.input, R"({"n":1.10})");
  EXPECT_EQ(step.in_doubt, InDoubt::repeat);
  EXPECT_EQ(
      step.http_options(false),
      (HttpOptions{.headers = {{"x-tenant", "{$.input.id}"}}, .timeout_ms = 10'000, .reject_on = {409}}));
  EXPECT_EQ(step.compensation, "DELETE http://h/undo");
  EXPECT_EQ(step.http_options(true),
            (HttpOptions{.body = R"("$.output")", .reject_on = {402}, .accept_on = {404, 422}}));
  EXPECT_FALSE(definition.steps[1].http.has_value()) << "default options take no memory";
  EXPECT_THAT(definition.steps[1].http_options(false).reject_on, ::testing::ElementsAre(402, 422));
}

TEST(SagaParser, ParsesStepsThatCallNothing) {
  const Definition definition = read(R"({"name": "t", "steps": [
    {"name": "release", "compensate": "POST http://h/release"},
    {"name": "pause", "sleep": "2m"},
    {"name": "approval", "wait_for": {"timeout": "1h", "default": null}}]})");
  const std::vector<Step>& steps = definition.steps;
  EXPECT_EQ(steps[0],
            (Step{.name = "release", .compensation = "POST http://h/release", .kind = StepKind::value}));
  EXPECT_EQ(steps[1], (Step{.name = "pause",
                            .compensation = "",
                            .dependencies = {0},
                            .kind = StepKind::sleep,
                            .duration_ms = 120'000}));
  EXPECT_EQ(steps[2], (Step{.name = "approval",
                            .compensation = "",
                            .input = "null",
                            .dependencies = {1},
                            .kind = StepKind::wait_for,
                            .duration_ms = 3'600'000,
                            .signal = "approval"}));
}

TEST(SagaParser, TakesInputSeparately) {
  const std::string text = R"({"name": "t", "steps": [{"name": "a", "call": "x/y", "input": "$.input.n"}]})";
  EXPECT_EQ(parse_definition(text, R"({ "n": 1e400 })")->input, R"({"n":1e400})");
  EXPECT_THAT(
      parse_definition(text, "{n}").error(),
      ::testing::ElementsAre(
          "the input is not valid JSON: expected a member name in double quotes at line 1, column 2"));
  EXPECT_FALSE(parse_definition(text).ok());
  EXPECT_TRUE(parse_definition(text, std::nullopt, MissingInput::allow).ok());
  EXPECT_FALSE(parse_definition(text, "{}", MissingInput::allow).ok());
}

TEST(SagaParser, ReportsErrorsWithLocation) {
  expect_golden("tests/state/saga/invalid_definitions.txt", [](const std::string& line) {
    const auto list = parse_definition(line);
    std::string output;
    if (!list)
      for (const std::string& entry : list.error()) output += "  " + entry + "\n";
    return output.empty() ? std::string("  ok\n") : output;
  });
}

TEST(SagaParser, LimitsTheWorkOfReferences) {
  const auto errors_for = [](std::size_t input_bytes, int references) {
    std::string values = "0";
    for (int i = 0; i < references; ++i) values += R"(,"$.input")";
    const auto parsed = parse_definition(
        R"({"name": "t", "steps": [{"name": "a", "call": "x/y", "input": [)" + values + "]}]}",
        '"' + std::string(input_bytes, 'x') + '"');
    return parsed ? std::string() : parsed.error().front();
  };
  EXPECT_EQ(errors_for(10'000, 26), "");
  EXPECT_THAT(errors_for(10'000, 27), ::testing::HasSubstr("the referenced values exceed"));
  EXPECT_EQ(errors_for(1, 2'000), "");
  EXPECT_THAT(errors_for(1, 2'001), ::testing::HasSubstr("more than 2000 path segments"));
}

TEST(SagaParser, NormalizesStepOfCodeForItsPosition) {
  Definition definition = read(R"("trip")");
  ASSERT_TRUE(definition.is_code);
  const auto add = [&](const std::string& text) {
    auto step = parse_step(text, definition, definition.steps.size());
    if (!step) return step.error().front();
    definition.steps.push_back(*step);
    return step->name;
  };
  const std::string book = R"({"name": "room", "call": "hotels/book", "input": "$.not.a.reference"})";
  EXPECT_EQ(add(book), "room");
  EXPECT_EQ(add(book), "room-1");
  EXPECT_EQ(add(R"({"name": "pay", "call": "pay/charge", "pivot": true})"), "pay");
  EXPECT_EQ(add(book), "room-3");
  EXPECT_EQ(definition.steps[1].compensation, "hotels/book");
  EXPECT_EQ(definition.steps[3].compensation, std::nullopt) << "it follows the pivot";
  EXPECT_EQ(*parse_step(book, definition, 1), definition.steps[1]) << "a replay ignores later steps";
  EXPECT_THAT(add(R"({"name": "again", "call": "pay/charge", "pivot": true})"),
              ::testing::HasSubstr("both pivots"));
  EXPECT_THAT(add(R"({"name": "a", "call": "x/y", "after": []})"),
              ::testing::HasSubstr("unknown member \"after\""));
  EXPECT_THAT(add(R"({"name": "a", "call": "GET http://h/{$.steps.b}"})"),
              ::testing::HasSubstr("unknown step"));
  EXPECT_THAT(
      add(R"({"name": "a", "call": "x/y", "input": ")" + std::string(max_definition_bytes, 'x') + "\"}"),
      ::testing::HasSubstr("would make the saga larger"));
}

}  // namespace
}  // namespace vow::sagas
