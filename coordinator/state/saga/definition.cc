#include "coordinator/state/saga/definition.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/state/saga/quota.h"

namespace vow::sagas {
namespace {

constexpr std::size_t max_name = 64;
constexpr std::uint64_t backoff_limit_ms = 24ull * 3'600 * 1'000;

bool is_valid_name(std::string_view text) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
  };
  return !text.empty() && text.size() <= max_name && std::all_of(text.begin(), text.end(), is_allowed);
}

// Matches a resource and a step name, such as "hotels/book".
bool is_service_call(std::string_view call) {
  const std::size_t slash = call.find('/');
  return slash != std::string_view::npos && slash > 0 && slash <= max_name &&
         is_valid_name(call.substr(slash + 1)) && is_printable(call);
}

// Matches a host and an optional port. The syntax is narrow so that every URL parser finds the same host, and
// so that a URL cannot carry credentials: the host appears in metrics, logs and errors.
bool is_valid_authority(std::string_view authority) {
  const auto consists_of = [](std::string_view text, std::string_view characters) {
    return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
  };
  const std::size_t colon = authority.ends_with(']') ? std::string_view::npos : authority.rfind(':');
  if (colon != std::string_view::npos && !consists_of(authority.substr(colon + 1), "0123456789"))
    return false;
  const std::string_view host = authority.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']'))
    return consists_of(host.substr(1, host.size() - 2), "0123456789abcdefABCDEF:.");
  return consists_of(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
}

// Matches an HTTP method and URL, such as "POST http://flights/book".
bool is_valid_http_call(std::string_view call) {
  const std::size_t space = std::min(call.find(' '), call.size());
  const std::string_view method = call.substr(0, space);
  const std::string_view url = call.substr(std::min(space + 1, call.size()));
  const auto methods = {"POST", "PUT", "PATCH", "DELETE", "GET"};
  return std::find(methods.begin(), methods.end(), method) != methods.end() &&
         (url.starts_with("http://") || url.starts_with("https://")) && is_printable(url) &&
         url.find(' ') == std::string_view::npos && is_valid_authority(service_name(url));
}

// Returns the error in the step's call or compensation, or an empty string.
std::string call_error(const Step& step) {
  if (step.call.empty()) return fmt::format("step {} has no \"call\"", quoted(step.name));
  for (const std::string& call : {step.call, step.compensation.value_or("")}) {
    const bool has_user = service_name(call).find('@') != std::string_view::npos;
    if (has_user && call.find(':') != std::string::npos)
      return fmt::format(
          "step {} has a user name or password in its URL: remove it, because saga definitions are stored "
          "unencrypted",
          quoted(step.name));
    if (call.empty() || is_valid_http_call(call) || is_service_call(call)) continue;
    const bool may_contain_secret = call.find_first_of(":@?") != std::string::npos;
    return fmt::format(
        "step {} has an invalid call{}: expected a service step such as \"hotels/book\" or an HTTP "
        "request such as \"POST http://hotels/book\"",
        quoted(step.name), may_contain_secret ? "" : " " + quoted(call));
  }
  if (is_http_call(step.call) && !step.compensation.value_or("").empty() && !is_http_call(*step.compensation))
    return fmt::format("step {} is an HTTP request, so its compensation must be one too, not {}",
                       quoted(step.name), quoted(*step.compensation));
  if (!is_http_call(step.call) && !step.compensation.value_or("").empty() && step.compensation != step.call)
    return fmt::format(
        "step {} cannot specify a compensation: {} is compensated by the function that its service "
        "registered. Only \"none\" is allowed, for a step without effect",
        quoted(step.name), quoted(step.call));
  return {};
}

// Validates each step by itself. Returns whether all dependency indexes are valid, which sorting requires.
bool validate_steps(const std::vector<Step>& steps, std::vector<std::string>& errors) {
  bool indexes_valid = true;
  std::set<std::string_view> names;
  for (const Step& step : steps) {
    if (!is_valid_name(step.name))
      errors.push_back(fmt::format("invalid step name {}: expected 1 to {} letters, digits, '-' or '_'",
                                   quoted(step.name), max_name));
    if (!names.insert(step.name).second)
      errors.push_back(fmt::format("duplicate step name {}", quoted(step.name)));
    if (std::string error = call_error(step); !error.empty()) errors.push_back(std::move(error));
    const RetryPolicy& retry = step.retry_policy;
    if (retry.max_attempts == 0 || retry.initial_backoff_ms == 0 ||
        retry.max_backoff_ms < retry.initial_backoff_ms || retry.max_backoff_ms > backoff_limit_ms)
      errors.push_back(fmt::format(
          "step {} has an invalid retry policy: expected at least one attempt, and backoffs from 1 ms to "
          "1 day with the maximum no less than the initial one",
          quoted(step.name)));
    for (const std::size_t index : step.dependencies) {
      if (index >= steps.size()) {
        errors.push_back(fmt::format("step {} depends on an unknown step", quoted(step.name)));
        indexes_valid = false;
      }
    }
  }
  return indexes_valid;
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

// Checks that exactly the steps before the pivot have a compensation.
void validate_pivot(std::vector<Step>& steps, std::vector<std::string>& errors) {
  const auto pivot = std::find_if(steps.begin(), steps.end(), [](const Step& entry) { return entry.pivot; });
  const bool has_pivot = pivot != steps.end();
  const auto pivot_index = static_cast<std::size_t>(pivot - steps.begin());
  const std::vector<bool> is_before =
      has_pivot ? ancestors(steps, pivot_index) : std::vector<bool>(steps.size(), true);
  const std::vector<bool> is_after =
      has_pivot ? descendants(steps, pivot_index) : std::vector<bool>(steps.size());
  for (std::size_t i = 0; i < steps.size(); ++i) {
    Step& step = steps[i];
    if (is_before[i] && !step.compensation && !is_http_call(step.call)) step.compensation = step.call;
    if (i != pivot_index && step.pivot) {
      errors.push_back(fmt::format("{} and {} are both pivots, but at most one is allowed",
                                   quoted(pivot->name), quoted(step.name)));
    } else if (i != pivot_index && !is_before[i] && !is_after[i]) {
      errors.push_back(
          fmt::format("step {} is neither before nor after the pivot {}, so it is ambiguous whether it "
                      "can be compensated: order them with \"after\"",
                      quoted(step.name), quoted(pivot->name)));
    } else if (is_before[i] && !step.compensation) {
      errors.push_back(
          fmt::format("step {} has no compensation: set \"compensate\", or use \"none\" if it "
                      "has no effect",
                      quoted(step.name)));
    } else if (!is_before[i] && step.compensation) {
      errors.push_back(
          fmt::format("step {} has a compensation that would never run: the pivot and "
                      "later steps are not compensated",
                      quoted(step.name)));
    }
  }
}

}  // namespace

bool is_http_call(std::string_view call) { return call.find("://") != std::string_view::npos; }

std::size_t Definition::bytes() const {
  constexpr std::size_t step_overhead_bytes = 64;  // allowance for the fixed-size fields
  std::size_t bytes = name.size() + input.size() + principal.size();
  for (const Step& step : steps)
    bytes += step.name.size() + step.call.size() + step.input.size() + step.compensation.value_or("").size() +
             step_overhead_bytes + step.dependencies.size() * sizeof(std::uint32_t);
  return bytes;
}

std::vector<bool> ancestors(const std::vector<Step>& steps, std::size_t target) {
  std::vector<bool> is_before(steps.size());
  for (std::size_t i = target + 1; i-- > 0;) {
    if (i != target && !is_before[i]) continue;
    for (const std::size_t index : steps[i].dependencies) is_before[index] = true;
  }
  return is_before;
}

bool sort_steps(std::vector<Step>& steps) {
  std::vector<std::size_t> order;                                  // old indexes, in the new order
  std::vector<std::size_t> new_index(steps.size(), steps.size());  // new index of each step
  // Each round places the steps whose dependencies are placed. A round without progress means a cycle.
  while (order.size() < steps.size()) {
    const std::size_t before = order.size();
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const auto is_placed = [&](std::size_t index) { return new_index[index] < steps.size(); };
      const auto& after = steps[i].dependencies;
      if (is_placed(i) || !std::all_of(after.begin(), after.end(), is_placed)) continue;
      new_index[i] = order.size();
      order.push_back(i);
    }
    if (order.size() == before) return false;
  }
  std::vector<Step> ordered;
  for (const std::size_t i : order) {
    Step& step = ordered.emplace_back(std::move(steps[i]));
    for (std::size_t& dependency : step.dependencies) dependency = new_index[dependency];
    std::sort(step.dependencies.begin(), step.dependencies.end());
    step.dependencies.erase(std::unique(step.dependencies.begin(), step.dependencies.end()),
                            step.dependencies.end());
  }
  steps = std::move(ordered);
  return true;
}

std::vector<std::string> validate(Definition& definition) {
  std::vector<std::string> errors;
  std::vector<Step>& steps = definition.steps;
  if (!is_valid_name(definition.name))
    errors.push_back(fmt::format("invalid saga name {}: expected 1 to {} letters, digits, '-' or '_'",
                                 quoted(definition.name), max_name));
  if (steps.empty() && definition.owner == 0) errors.emplace_back("the saga has no steps");
  if (!steps.empty() && definition.owner != 0)
    errors.emplace_back("a saga with an owner must start without steps");
  if (steps.size() > max_steps) {
    errors.push_back(fmt::format("the saga has {} steps, but the limit is {}", steps.size(), max_steps));
    return errors;
  }
  if (!validate_steps(steps, errors)) return errors;
  if (sort_steps(steps)) {
    validate_pivot(steps, errors);
  } else {
    errors.emplace_back("the step dependencies form a cycle");
  }
  return errors;
}

}  // namespace vow::sagas
