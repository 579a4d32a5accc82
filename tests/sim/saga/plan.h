// A random saga with HTTP steps, timers, signals and conditions. The plan is the checker's own model of the saga; the
// coordinator receives it only as JSON, either as a definition or step by step from a function.
//
// The steps are sequential. Every output has a unique `value`, and each request and the result contain the values of all
// earlier steps. They thereby reveal which response, signal or default the saga has used.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/random.h"

namespace vow::sim::coordinator {

// The name of all planned sagas.
inline constexpr const char* planned_saga = "order";
// The name of a saga as code whose input is the list of its steps.
inline constexpr const char* listed_saga = "listed";
// A number in every input, request and result, which a double cannot represent.
inline constexpr std::string_view exact_amount = "1.000000000000000001";
// The value of a wait_for that has timed out.
inline constexpr std::string_view timed_out_value = "0";

struct PlanStep {
  enum class Kind : std::uint8_t { call, sleep, wait_for, record, compensation_only };

  Kind kind = Kind::call;
  bool repeats = false;           // its service only deduplicates, so the step has "in_doubt": "repeat"
  bool rejects_in_body = false;   // its service rejects with 200 {"ok": false}
  std::uint64_t duration_ms = 0;  // the timeout of a call or wait_for, or the length of a sleep
  bool has_default = false;       // for wait_for
  std::string when{};             // JSON, or empty
  bool is_skipped = false;        // `when` is false

  [[nodiscard]] bool is_executed_call() const { return kind == Kind::call && !is_skipped; }
  [[nodiscard]] bool has_value() const {
    return !is_skipped && kind != Kind::sleep && kind != Kind::compensation_only;
  }
};

struct Plan {
  std::size_t number = 0;  // determines the idempotency key
  bool is_code = false;
  std::vector<PlanStep> steps{};
  std::size_t pivot = 0;                      // at least steps.size() if there is none
  std::optional<std::size_t> changed_step{};  // the call in which the two versions of the function differ
  bool may_give_up = false;                   // the deadline is short, and the steps have few attempts
  std::uint64_t timeout_ms = 0;
  std::uint64_t max_attempts = 0;
  bool has_on_end = false;
  bool has_generated_key = false;
};

[[nodiscard]] Plan draw_plan(std::size_t number, Random& random);

// Returns the trace context with which the saga starts. Every third plan has none.
[[nodiscard]] std::string plan_traceparent(const Plan& plan);
// Returns the name of a step, which is also the name of its signal.
[[nodiscard]] std::string plan_step_name(std::size_t step);
// Returns a step as JSON. `content` is the body of a call or the output of a `record` step.
[[nodiscard]] std::string step_json(const Plan& plan, std::size_t index, std::string_view content);
// Returns the definition, which has no steps if the saga is code.
[[nodiscard]] std::string definition_json(const Plan& plan);

// Returns the content of a string member, any other member as JSON, or an empty string if `object` lacks the member.
[[nodiscard]] std::string member_text(std::string_view object, std::string_view member);

}  // namespace vow::sim::coordinator
