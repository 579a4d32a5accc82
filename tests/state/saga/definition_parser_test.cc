#include "coordinator/state/saga/definition_parser.h"

#include <gmock/gmock.h>

#include "coordinator/common/json/json.h"
#include "coordinator/state/saga/inputs.h"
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
  const auto list = parse_definition(**json::parse_object(text));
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

TEST(SagaParser, ReportsErrorsWithLocation) {
  expect_golden("tests/state/saga/invalid_definitions.txt", [](const std::string& line) {
    const auto parsed = json::parse_object(line);
    if (!parsed) return "  " + parsed.error() + "\n";
    const auto list = parse_definition(**parsed);
    std::string output;
    if (!list)
      for (const std::string& entry : list.error()) output += "  " + entry + "\n";
    return output.empty() ? std::string("  ok\n") : output;
  });
}

TEST(SagaInputs, ResolvesReferences) {
  Saga saga(read(trip_json), 0);
  const auto input = [&](std::size_t step, bool compensation = false) {
    const auto found = resolve_input(saga, {step, compensation});
    return found ? *found : "error: " + found.error();
  };
  EXPECT_EQ(input(0), R"({"city":"Oslo","first":3,"price":"$.99"})");
  EXPECT_EQ(input(1), "null") << "the step has no input";
  EXPECT_EQ(input(2), R"(error: cannot resolve "$.steps.hotel.price": "price" not found)");
  ASSERT_TRUE(saga.complete_step(0, R"({"price": 1200.5, "room": "12b"})"));
  EXPECT_EQ(input(2), R"({"amount":1200.5,"of":[{"price":1200.5,"room":"12b"}]})");
  EXPECT_EQ(input(0, true),
            R"({"input":{"city":"Oslo","first":3,"price":"$.99"},"output":{"price":1200.5,"room":"12b"}})");
  ASSERT_TRUE(saga.complete_step(1, "sunny"));
  EXPECT_EQ(input(1, true), R"({"input":null,"output":"sunny"})") << "invalid JSON is a string";
}

TEST(SagaInputs, LimitsReferencedBytes) {
  std::string input = R"("$.input")";
  for (int i = 0; i < 5'000; ++i) input += R"(,"$.input")";
  const std::string list = R"({"name":"big","input":")" + std::string(10'000, 'x') +
                           R"(","steps":[{"name":"a","call":"x/y","compensate":"none","input":[)" + input +
                           "]}]}";
  const auto read = parse_definition(**json::parse_object(list));
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().size(), max_errors);
  EXPECT_THAT(read.error()[0], ::testing::HasSubstr("the referenced values exceed"));
}

TEST(SagaInputs, PreservesSmallNumbers) {
  const Definition list = read(
      R"({"name":"n","steps":[{"name":"a","call":"x/y","compensate":"none","input":{"rate":3.3333333333333335e-05}}]})");
  const auto input = resolve_input(Saga(list, 1), {0, false});
  ASSERT_TRUE(input);
  EXPECT_EQ(*input, R"({"rate":0.000033333333333333335})");
}

}  // namespace
}  // namespace vow::sagas
