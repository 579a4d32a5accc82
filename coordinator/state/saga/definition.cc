#include "coordinator/state/saga/definition.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::sagas {
namespace {

constexpr std::size_t name_max = 64;
constexpr std::uint64_t pause_ms_max = 24ull * 3'600 * 1'000;

bool is_name(std::string_view text) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
  };
  return !text.empty() && text.size() <= name_max && std::all_of(text.begin(), text.end(), fits);
}

// Matches a resource and a step name, such as "hotels/book".
bool is_of_service(std::string_view call) {
  const std::size_t slash = call.find('/');
  return slash != std::string_view::npos && slash > 0 && slash <= name_max &&
         is_name(call.substr(slash + 1)) && is_printable(call);
}

// Matches an HTTP method and URL, such as "POST http://flights/book".
bool is_request(std::string_view call) {
  const std::size_t space = std::min(call.find(' '), call.size());
  const std::string_view method = call.substr(0, space);
  const std::string_view url = call.substr(std::min(space + 1, call.size()));
  const auto known = {"POST", "PUT", "PATCH", "DELETE", "GET"};
  return std::find(known.begin(), known.end(), method) != known.end() &&
         (url.starts_with("http://") || url.starts_with("https://")) && is_printable(url);
}

// Returns the error in the step's call or compensation, or an empty string.
std::string wrong_call(const Step& step) {
  if (step.call.empty()) return fmt::format("step {} has no \"call\"", quoted(step.name));
  for (const std::string& call : {step.call, step.compensate.value_or("")}) {
    if (!call.empty() && !is_request(call) && !is_of_service(call))
      return fmt::format(
          "step {} has an invalid call {}: expected a service step such as \"hotels/book\" or an HTTP "
          "request such as \"POST http://hotels/book\"",
          quoted(step.name), quoted(call));
  }
  if (is_by_http(step.call) && !step.compensate.value_or("").empty() && !is_by_http(*step.compensate))
    return fmt::format("step {} is an HTTP request, so its compensation must be one too, not {}",
                       quoted(step.name), quoted(*step.compensate));
  if (!is_by_http(step.call) && !step.compensate.value_or("").empty() && step.compensate != step.call)
    return fmt::format(
        "step {} cannot specify a compensation: {} is compensated by the function that its service "
        "registered. Only \"none\" is allowed, for a step without effect",
        quoted(step.name), quoted(step.call));
  return {};
}

// Validates each step by itself. Returns whether all dependency indexes are valid, which sorting requires.
bool check_each(const std::vector<Step>& steps, std::vector<std::string>& mistakes) {
  bool places_exist = true;
  std::set<std::string_view> names;
  for (const Step& step : steps) {
    if (!is_name(step.name))
      mistakes.push_back(fmt::format("invalid step name {}: expected 1 to {} letters, digits, '-' or '_'",
                                     quoted(step.name), name_max));
    if (!names.insert(step.name).second)
      mistakes.push_back(fmt::format("duplicate step name {}", quoted(step.name)));
    if (std::string wrong = wrong_call(step); !wrong.empty()) mistakes.push_back(std::move(wrong));
    const Retry& retry = step.retry;
    if (retry.attempts == 0 || retry.first_pause_ms == 0 || retry.longest_pause_ms < retry.first_pause_ms ||
        retry.longest_pause_ms > pause_ms_max)
      mistakes.push_back(fmt::format(
          "step {} has an invalid retry policy: expected at least one attempt, and backoffs from 1 ms to "
          "1 day with the maximum no less than the initial one",
          quoted(step.name)));
    for (const std::size_t place : step.after) {
      if (place >= steps.size()) {
        mistakes.push_back(
            fmt::format("step {} depends on an unknown step", quoted(step.name)));
        places_exist = false;
      }
    }
  }
  return places_exist;
}

// Returns, for each step, whether it depends on `target` transitively. The steps must be sorted.
std::vector<bool> behind(const std::vector<Step>& steps, std::size_t one) {
  std::vector<bool> is_behind(steps.size());
  for (std::size_t i = one + 1; i < steps.size(); ++i) {
    const auto& after = steps[i].after;
    is_behind[i] = std::any_of(after.begin(), after.end(),
                               [&](std::size_t place) { return place == one || is_behind[place]; });
  }
  return is_behind;
}

// Checks that exactly the steps before the pivot have a compensation.
void check_pivot(std::vector<Step>& steps, std::vector<std::string>& mistakes) {
  const auto pivot = std::find_if(steps.begin(), steps.end(), [](const Step& each) { return each.is_pivot; });
  const bool has_pivot = pivot != steps.end();
  const auto at = static_cast<std::size_t>(pivot - steps.begin());
  const std::vector<bool> is_before =
      has_pivot ? steps_before(steps, at) : std::vector<bool>(steps.size(), true);
  const std::vector<bool> is_behind = has_pivot ? behind(steps, at) : std::vector<bool>(steps.size());
  for (std::size_t i = 0; i < steps.size(); ++i) {
    Step& step = steps[i];
    if (is_before[i] && !step.compensate && !is_by_http(step.call)) step.compensate = step.call;
    if (i != at && step.is_pivot) {
      mistakes.push_back(fmt::format("{} and {} are both pivots, but at most one is allowed",
                                     quoted(pivot->name), quoted(step.name)));
    } else if (i != at && !is_before[i] && !is_behind[i]) {
      mistakes.push_back(
          fmt::format("step {} is neither before nor after the pivot {}, so it is ambiguous whether it "
                      "can be compensated: order them with \"after\"",
                      quoted(step.name), quoted(pivot->name)));
    } else if (is_before[i] && !step.compensate) {
      mistakes.push_back(
          fmt::format("step {} has no compensation: set \"compensate\", or use \"none\" if it "
                      "has no effect",
                      quoted(step.name)));
    } else if (!is_before[i] && step.compensate) {
      mistakes.push_back(
          fmt::format("step {} has a compensation that would never run: the pivot and "
                      "later steps are not compensated",
                      quoted(step.name)));
    }
  }
}

}  // namespace

bool is_by_http(std::string_view call) { return call.find("://") != std::string_view::npos; }

std::size_t Definition::bytes() const {
  constexpr std::size_t of_each_step = 64;  // allowance for the fixed-size fields
  std::size_t bytes = name.size() + input.size();
  for (const Step& step : steps)
    bytes += step.name.size() + step.call.size() + step.input.size() + step.compensate.value_or("").size() +
             of_each_step + step.after.size() * sizeof(std::uint32_t);
  return bytes;
}

std::vector<bool> steps_before(const std::vector<Step>& steps, std::size_t one) {
  std::vector<bool> is_before(steps.size());
  for (std::size_t i = one + 1; i-- > 0;) {
    if (i != one && !is_before[i]) continue;
    for (const std::size_t place : steps[i].after) is_before[place] = true;
  }
  return is_before;
}

bool put_in_order(std::vector<Step>& steps) {
  std::vector<std::size_t> order;                              // old indexes, in the new order
  std::vector<std::size_t> place(steps.size(), steps.size());  // new index of each step
  // Each round places the steps whose dependencies are placed. A round without progress means a cycle.
  while (order.size() < steps.size()) {
    const std::size_t before = order.size();
    for (std::size_t i = 0; i < steps.size(); ++i) {
      const auto is_placed = [&](std::size_t each) { return place[each] < steps.size(); };
      const auto& after = steps[i].after;
      if (is_placed(i) || !std::all_of(after.begin(), after.end(), is_placed)) continue;
      place[i] = order.size();
      order.push_back(i);
    }
    if (order.size() == before) return false;
  }
  std::vector<Step> ordered;
  for (const std::size_t i : order) {
    Step& step = ordered.emplace_back(std::move(steps[i]));
    for (std::size_t& each : step.after) each = place[each];
    std::sort(step.after.begin(), step.after.end());
    step.after.erase(std::unique(step.after.begin(), step.after.end()), step.after.end());
  }
  steps = std::move(ordered);
  return true;
}

std::vector<std::string> check(Definition& definition) {
  std::vector<std::string> mistakes;
  std::vector<Step>& steps = definition.steps;
  if (!is_name(definition.name))
    mistakes.push_back(fmt::format("invalid saga name {}: expected 1 to {} letters, digits, '-' or '_'",
                                   quoted(definition.name), name_max));
  if (steps.empty() && definition.owner == 0) mistakes.emplace_back("the saga has no steps");
  if (!steps.empty() && definition.owner != 0)
    mistakes.emplace_back("a saga with an owner must start without steps");
  if (steps.size() > steps_max) {
    mistakes.push_back(fmt::format("the saga has {} steps, but the limit is {}", steps.size(), steps_max));
    return mistakes;
  }
  if (!check_each(steps, mistakes)) return mistakes;
  if (put_in_order(steps)) {
    check_pivot(steps, mistakes);
  } else {
    mistakes.emplace_back("the step dependencies form a cycle");
  }
  return mistakes;
}

}  // namespace vow::sagas
