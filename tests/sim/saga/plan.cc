#include "tests/sim/saga/plan.h"

#include <array>

#include <fmt/format.h>

#include "common/json/text.h"

namespace vow::sim::coordinator {
namespace {

using PlanKind = PlanStep::Kind;

PlanKind draw_step_kind(const Plan& plan, std::size_t index, Random& random) {
  static constexpr std::array others = {PlanKind::sleep, PlanKind::wait_for, PlanKind::wait_for,
                                        PlanKind::compensation_only, PlanKind::record};
  if (index == plan.pivot || random.chance(0.55)) return PlanKind::call;
  const PlanKind kind = others[random.below(others.size())];
  if (kind == PlanKind::record && !plan.is_code) return PlanKind::sleep;
  return kind == PlanKind::compensation_only && index > plan.pivot ? PlanKind::call : kind;
}

// Draws a condition on the input or on one of the plan's steps so far. Its truth is known in advance.
void draw_condition(const Plan& plan, PlanStep& step, Random& random) {
  const bool literal = random.chance(0.5);
  const std::size_t other = random.below(plan.steps.size() + 1);
  if (other == plan.steps.size() || plan.steps[other].kind != PlanKind::call) {
    step.when = fmt::format(R"({{"path":"$.input.amount","{}":1}})", literal ? "greater_than" : "equals");
    step.is_skipped = !literal;
  } else if (random.chance(0.5)) {
    step.when = fmt::format(R"({{"path":"$.steps.{}.ok","equals":{}}})", plan_step_name(other), literal);
    step.is_skipped = !literal || plan.steps[other].is_skipped;
  } else {
    step.when = fmt::format(R"({{"path":"$.steps.{}.value","present":{}}})", plan_step_name(other), literal);
    step.is_skipped = literal == plan.steps[other].is_skipped;
  }
}

// Returns an object that refers to the values of the first `count` steps.
std::string value_references(const Plan& plan, std::size_t count) {
  std::string object;
  json::add_member(object, "amount", R"("$.input.amount")");
  for (std::size_t i = 0; i < count; ++i) {
    if (plan.steps[i].has_value())
      json::add_member(object, plan_step_name(i), fmt::format(R"("$.steps.{}.value")", plan_step_name(i)));
  }
  return object;
}

void add_calls(std::string& object, const Plan& plan, std::size_t index, std::string_view body) {
  const PlanStep& step = plan.steps[index];
  const char* const service = step.repeats ? "legacy" : "stock";
  if (step.kind == PlanKind::call) {
    json::add_member(
        object, "http",
        fmt::format(R"({{"service":"{}","method":"POST","path":"/orders/{{$.input.order}}","body":{},)"
                    R"("timeout":"{}ms"}})",
                    service, body, step.duration_ms));
  }
  if (index < plan.pivot) {
    // A POST has the step's output in its body.
    json::add_member(
        object, "compensate",
        fmt::format(R"({{"service":"{}","method":"{}","path":"/cancellations/{}","accept_on":[404]}})",
                    service, step.repeats ? "POST" : "DELETE", plan.number));
  }
  if (index == plan.pivot) json::add_member(object, "pivot", "true");
  if (step.repeats) json::add_member(object, "in_doubt", R"("repeat")");
  if (step.rejects_in_body)
    json::add_member(object, "reject_when", R"({"path":"$.output.ok","equals":false})");
  json::add_member(
      object, "retry",
      fmt::format(R"({{"max_attempts":{},"initial_backoff":"40ms","max_backoff":"1s"}})", plan.max_attempts));
}

}  // namespace

Plan draw_plan(std::size_t number, Random& random) {
  Plan plan{.number = number, .is_code = random.chance(0.4)};
  const std::size_t count = random.between(1, 5);
  plan.pivot = random.below(count * 3 / 2 + 1);
  plan.may_give_up = random.chance(0.3);
  plan.timeout_ms = plan.may_give_up ? random.between(100, 6'000) : std::uint64_t{500} * 3'600'000;
  plan.max_attempts = plan.may_give_up ? random.between(1, 4) : 1'000'000;
  plan.has_on_end = random.chance(0.5);
  plan.has_generated_key = random.chance(0.2);
  for (std::size_t index = 0; index < count; ++index) {
    PlanStep step{.kind = draw_step_kind(plan, index, random)};
    const bool is_call = step.kind == PlanKind::call;
    step.repeats = is_call && index < plan.pivot && random.chance(0.3);
    step.rejects_in_body = is_call && random.chance(0.25);
    step.duration_ms = is_call ? random.between(200, 700) : random.between(50, 2'000);
    step.has_default = index > plan.pivot || random.chance(0.7);
    if (!plan.is_code && index != plan.pivot && random.chance(0.25)) draw_condition(plan, step, random);
    if (plan.is_code && is_call && random.chance(0.4)) plan.changed_step = index;
    plan.steps.push_back(step);
  }
  return plan;
}

std::string plan_traceparent(const Plan& plan) {
  return plan.number % 3 == 2 ? "" : fmt::format("00-{0:032x}-{0:016x}-01", plan.number + 1);
}

std::string plan_step_name(std::size_t step) { return fmt::format("s{}", step); }

std::string step_json(const Plan& plan, std::size_t index, std::string_view content) {
  const PlanStep& step = plan.steps[index];
  const std::string duration = fmt::format(R"("{}ms")", step.duration_ms);
  std::string object;
  json::add_member(object, "name", json::quote(plan_step_name(index)));
  if (!step.when.empty()) json::add_member(object, "when", step.when);
  if (step.kind == PlanKind::sleep) {
    json::add_member(object, "sleep", duration);
  } else if (step.kind == PlanKind::record) {
    json::add_member(object, "value", content);
  } else if (step.kind == PlanKind::wait_for) {
    std::string wait;
    json::add_member(wait, "signal", json::quote(plan_step_name(index)));
    json::add_member(wait, "timeout", duration);
    if (step.has_default)
      json::add_member(wait, "default", fmt::format(R"({{"value":{}}})", timed_out_value));
    json::add_member(object, "wait_for", wait);
  } else {
    add_calls(object, plan, index, content);
  }
  return object;
}

std::string definition_json(const Plan& plan) {
  std::string object;
  json::add_member(object, "name", json::quote(planned_saga));
  json::add_member(object, "timeout", fmt::format(R"("{}ms")", plan.timeout_ms));
  json::add_member(object, "input", fmt::format(R"({{"order":{},"amount":{}}})", plan.number, exact_amount));
  if (plan.has_on_end)
    json::add_member(object, "on_end",
                     fmt::format(R"({{"service":"shop","path":"/outcomes/{}"}})", plan.number));
  if (plan.is_code) return object;
  std::string steps;
  for (std::size_t i = 0; i < plan.steps.size(); ++i)
    steps += (i == 0 ? "" : ",") + step_json(plan, i, value_references(plan, i));
  json::add_member(object, "steps", '[' + steps + ']');
  std::string result = value_references(plan, plan.steps.size());
  json::add_member(result, "steps", std::to_string(plan.steps.size()));
  json::add_member(object, "result", result);
  return object;
}

std::string member_text(std::string_view object, std::string_view member) {
  const auto parsed = json::Text::parse(object);
  const std::optional<json::Text> found = parsed ? parsed->find(member) : std::nullopt;
  return found ? found->to_string() : std::string();
}

}  // namespace vow::sim::coordinator
