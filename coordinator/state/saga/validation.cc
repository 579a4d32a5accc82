// The rules for steps and for their order around the pivot.
#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/state/saga/definition.h"
#include "coordinator/state/saga/http_call.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/quota.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

constexpr std::uint64_t backoff_limit_ms = 24ull * 3'600 * 1'000;
// A selection scans the response once for each segment.
constexpr std::size_t max_output_segments = 64;

std::string name_error(std::string_view kind, std::string_view text) {
  return fmt::format("invalid {} name {}: expected 1 to {} letters, digits, '-' or '_'", kind,
                     vow::quoted(text), max_name_bytes);
}

// Matches a resource and a step name, such as "hotels/book".
bool is_sdk_call(std::string_view call) {
  const std::size_t slash = call.find('/');
  return slash != std::string_view::npos && slash > 0 && slash <= max_name_bytes &&
         is_valid_name(call.substr(slash + 1)) && is_printable(call);
}

// Each of the following functions returns an error, which continues the words `step "name"`, or an empty
// string.
std::string call_syntax_error(const Step& step, bool is_compensation) {
  const std::string_view call = step.call_of(is_compensation);
  if (service_name(call).find('@') != std::string_view::npos && call.find(':') != std::string_view::npos) {
    return "has a user name or password in its URL: remove it, because saga definitions are stored "
           "unencrypted";
  }

  if (call.empty() || is_sdk_call(call)) return {};
  if (is_valid_http_call(call)) {
    const std::string error = http_call_error(call, step.http_options(is_compensation));
    if (error.empty()) return {};
    return fmt::format("has an invalid {}: {}", is_compensation ? "compensation" : "call", error);
  }

  const bool may_contain_secret = call.find_first_of(":@?") != std::string_view::npos;
  return fmt::format(
      "has an invalid call{}: expected a service step such as \"hotels/book\" or an HTTP request such as "
      "\"POST http://hotels/book\"",
      may_contain_secret ? "" : fmt::format(" {}", vow::quoted(call)));
}

std::string call_error(const Step& step) {
  if (step.kind == StepKind::call && step.call.empty())
    return R"(has no "call", "http", "sleep", "wait_for" or "value")";
  for (const bool is_compensation : {false, true}) {
    if (std::string error = call_syntax_error(step, is_compensation); !error.empty()) return error;
  }

  // The compensation must suit the kind of the step.
  const std::string_view compensation = step.call_of(true);
  if (compensation.empty()) return {};
  if (step.kind == StepKind::sleep || step.kind == StepKind::wait_for)
    return "only waits, so it cannot have a compensation";
  if (step.kind == StepKind::value && !is_http_call(compensation)) {
    return fmt::format("calls nothing, so its compensation must be an HTTP request, not {}",
                       vow::quoted(compensation));
  }
  if (is_http_call(step.call) && !is_http_call(compensation)) {
    return fmt::format("is an HTTP request, so its compensation must be one too, not {}",
                       vow::quoted(compensation));
  }
  if (step.kind == StepKind::call && !is_http_call(step.call) && compensation != step.call) {
    return fmt::format(
        "cannot specify a compensation: {} is compensated by the function that its service registered. Only "
        "\"none\" is allowed, for a step without effect",
        vow::quoted(step.call));
  }
  return {};
}

std::string output_error(const Step& step) {
  std::size_t segments = 0;
  for (const std::string& path : step.output) {
    const std::vector<std::string_view> parts = split_at(path, '.');
    segments += parts.size();
    if (parts.size() > max_path_depth)
      return fmt::format("has a path in \"output\" that is more than {} levels deep", max_path_depth);
    if (path.starts_with("$.") || std::ranges::count(parts, std::string_view()) > 0) {
      return fmt::format("has an invalid path {} in \"output\": expected one such as \"card.last4\"",
                         vow::quoted(path));
    }
  }

  if (segments > max_output_segments)
    return fmt::format("has more than {} path segments in \"output\"", max_output_segments);
  return {};
}

std::string member_error(const Step& step) {
  if (step.pivot && step.kind != StepKind::call) return "calls nothing, so it cannot be the pivot";
  if (step.pivot && step.when) return "is the pivot, so it cannot have \"when\"";
  if (step.in_doubt == InDoubt::repeat && step.kind != StepKind::call)
    return "calls nothing, so it cannot have \"in_doubt\"";

  const bool has_body = is_http_call(step.call) || step.kind == StepKind::wait_for;
  if (!has_body && (step.reject_when || !step.output.empty())) {
    return fmt::format("cannot have \"{}\", which applies only to HTTP requests and to \"wait_for\"",
                       step.reject_when ? "reject_when" : "output");
  }
  if (std::string error = output_error(step); !error.empty()) return error;

  if (step.kind == StepKind::wait_for && !is_valid_name(step.signal))
    return "has an " + name_error("signal", step.signal);
  if (step.kind == StepKind::wait_for && !step.input.empty() && step.duration_ms == 0)
    return "has a \"default\", but no \"timeout\" after which it would apply";
  if (step.kind != StepKind::call && step.input.size() > max_output_bytes)
    return fmt::format("has a value of {} bytes, but the limit is {}", step.input.size(), max_output_bytes);
  return {};
}

std::string retry_error(const Step& step) {
  const RetryPolicy& retry = step.retry_policy;
  const bool has_valid_backoff = retry.initial_backoff_ms > 0 &&
                                 retry.max_backoff_ms >= retry.initial_backoff_ms &&
                                 retry.max_backoff_ms <= backoff_limit_ms;
  if (retry.max_attempts > 0 && has_valid_backoff) return {};
  return "has an invalid retry policy: expected at least one attempt, and backoffs from 1 ms to 1 day "
         "with the maximum no less than the initial one";
}

// Checks that the step has a compensation if and only if it precedes the pivot, and fills in the default.
std::string position_error(Step& step, bool is_before_pivot) {
  if (is_before_pivot) {
    if (!step.compensation && !is_http_call(step.call)) step.compensation = step.call;
    return step.compensation ? ""
                             : R"(has no compensation: set "compensate", or use "none" if it has no effect)";
  }

  if (step.compensation)
    return "has a compensation that would never run: the pivot and later steps are not compensated";

  // After the pivot, a wait must have no way to abort the saga.
  if (step.kind != StepKind::wait_for) return {};
  if (step.reject_when) return "follows the pivot, so \"reject_when\" cannot abort the saga";
  if (step.duration_ms != 0 && step.input.empty())
    return "follows the pivot, so its timeout cannot abort the saga: add a \"default\"";
  return {};
}

void add_step_error(std::vector<std::string>& errors, const Step& step, const std::string& error) {
  if (!error.empty()) errors.push_back(fmt::format("step {} {}", vow::quoted(step.name), error));
}

void validate_alone(const Step& step, std::vector<std::string>& errors) {
  if (!is_valid_name(step.name)) errors.push_back(name_error("step", step.name));
  for (const auto check : {call_error, member_error, retry_error}) add_step_error(errors, step, check(step));
}

std::string two_pivots_error(const Step& first, const Step& second) {
  return fmt::format("{} and {} are both pivots, but at most one is allowed", vow::quoted(first.name),
                     vow::quoted(second.name));
}

// Returns, for each step, whether it depends on `target` transitively. The steps must be sorted.
std::vector<bool> descendants(const std::vector<Step>& steps, std::size_t target) {
  std::vector<bool> is_after(steps.size());
  for (std::size_t i = target + 1; i < steps.size(); ++i) {
    const auto& after = steps[i].dependencies;
    is_after[i] = std::any_of(after.begin(), after.end(),
                              [&](std::size_t index) { return index == target || is_after[index]; });
  }
  return is_after;
}

void validate_pivot(std::vector<Step>& steps, std::vector<std::string>& errors) {
  // Without a pivot, every step counts as preceding it, and needs a compensation.
  const auto pivot = std::find_if(steps.begin(), steps.end(), [](const Step& entry) { return entry.pivot; });
  const bool has_pivot = pivot != steps.end();
  const auto pivot_index = static_cast<std::size_t>(pivot - steps.begin());
  const std::vector<bool> is_before =
      has_pivot ? ancestors(steps, pivot_index) : std::vector<bool>(steps.size(), true);
  const std::vector<bool> is_after =
      has_pivot ? descendants(steps, pivot_index) : std::vector<bool>(steps.size());

  for (std::size_t i = 0; i < steps.size(); ++i) {
    Step& step = steps[i];
    if (i != pivot_index && step.pivot) {
      errors.push_back(two_pivots_error(*pivot, step));
    } else if (i != pivot_index && !is_before[i] && !is_after[i]) {
      add_step_error(
          errors, step,
          fmt::format("is neither before nor after the pivot {}, so it is ambiguous whether it can be "
                      "compensated: order them with \"after\"",
                      vow::quoted(pivot->name)));
    } else {
      add_step_error(errors, step, position_error(step, is_before[i]));
    }
  }
}

}  // namespace

std::vector<std::string> validate(Definition& definition) {
  std::vector<std::string> errors;
  std::vector<Step>& steps = definition.steps;
  if (!is_valid_name(definition.name)) errors.push_back(name_error("saga", definition.name));
  if (steps.empty() && !definition.is_code) errors.emplace_back("the saga has no steps");
  if (definition.is_code && (!steps.empty() || !definition.result.empty()))
    errors.emplace_back("a saga as code gets its steps and its result from its function");
  if (steps.size() > max_steps) {
    errors.push_back(fmt::format("the saga has {} steps, but the limit is {}", steps.size(), max_steps));
    return errors;
  }

  // Check each step by itself.
  if (definition.on_end) validate_alone(*definition.on_end, errors);
  bool can_sort = true;
  std::set<std::string_view> names;
  for (const Step& step : steps) {
    validate_alone(step, errors);
    if (!names.insert(step.name).second) errors.push_back("duplicate step name " + vow::quoted(step.name));
    if (std::ranges::any_of(step.dependencies, [&](std::size_t index) { return index >= steps.size(); })) {
      add_step_error(errors, step, "depends on an unknown step");
      can_sort = false;
    }
  }
  if (!can_sort) return errors;

  // Check the order of the steps.
  if (sort_steps(steps)) {
    validate_pivot(steps, errors);
  } else {
    errors.emplace_back("the step dependencies form a cycle");
  }
  return errors;
}

std::vector<std::string> validate_step(Step& step, const Definition& definition, std::size_t position) {
  if (position >= max_steps) return {fmt::format("a saga can have at most {} steps", max_steps)};

  std::vector<std::string> errors;
  validate_alone(step, errors);
  if (step.when) add_step_error(errors, step, "cannot have \"when\" in a saga as code");

  // A function may call the same step in a loop, so a repeated name gets a suffix.
  const auto begin = definition.steps.begin();
  const auto end = begin + static_cast<std::ptrdiff_t>(position);
  const std::string suffix = fmt::format("-{}", position);
  const auto is_taken = [&] { return std::ranges::find(begin, end, step.name, &Step::name) != end; };
  if (is_taken()) step.name = step.name.substr(0, max_name_bytes - suffix.size()) + suffix;
  if (is_taken()) errors.push_back("duplicate step name " + vow::quoted(step.name));

  // The step follows its predecessor, and may follow the pivot.
  step.dependencies.clear();
  if (position > 0) step.dependencies.push_back(position - 1);
  const auto pivot = std::ranges::find(begin, end, true, &Step::pivot);
  if (pivot != end && step.pivot) errors.push_back(two_pivots_error(*pivot, step));
  const bool is_before_pivot = pivot == end && !step.pivot;
  add_step_error(errors, step, position_error(step, is_before_pivot));

  // Check the size only for a new step, because a replayed one does not enlarge the saga.
  if (position == definition.steps.size() && definition.bytes() + step.bytes() > max_definition_bytes) {
    add_step_error(errors, step,
                   fmt::format("would make the saga larger than {} bytes: pass large data by reference",
                               max_definition_bytes));
  }
  return errors.empty() ? check_references(definition, step, position) : errors;
}

}  // namespace vow::sagas
