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

// "hotels/book": a resource and the name of its step.
bool is_of_service(std::string_view call) {
  const std::size_t slash = call.find('/');
  return slash != std::string_view::npos && slash > 0 && slash <= name_max &&
         is_name(call.substr(slash + 1)) && is_printable(call);
}

// "POST http://flights/book"
bool is_request(std::string_view call) {
  const std::size_t space = std::min(call.find(' '), call.size());
  const std::string_view method = call.substr(0, space);
  const std::string_view url = call.substr(std::min(space + 1, call.size()));
  const auto known = {"POST", "PUT", "PATCH", "DELETE", "GET"};
  return std::find(known.begin(), known.end(), method) != known.end() &&
         (url.starts_with("http://") || url.starts_with("https://")) && is_printable(url);
}

// What is wrong with whom the step calls; empty: nothing.
std::string wrong_call(const Step& step) {
  if (step.call.empty()) return fmt::format("step {} does not say whom to call", quoted(step.name));
  for (const std::string& call : {step.call, step.compensate.value_or("")}) {
    if (!call.empty() && !is_request(call) && !is_of_service(call))
      return fmt::format(
          "step {} calls {}, which is neither a service's step, such as \"hotels/book\", nor a request, such "
          "as "
          "\"POST http://hotels/book\"",
          quoted(step.name), quoted(call));
  }
  if (is_by_http(step.call) && !step.compensate.value_or("").empty() && !is_by_http(*step.compensate))
    return fmt::format("step {} is a request by HTTP, so its compensation has to be one too, and not {}",
                       quoted(step.name), quoted(*step.compensate));
  if (!is_by_http(step.call) && !step.compensate.value_or("").empty() && step.compensate != step.call)
    return fmt::format(
        "step {} names a compensation, and needs none: {} is undone by the function that its service has "
        "registered with it. Only \"none\" may be said: the step has no effect",
        quoted(step.name), quoted(step.call));
  return {};
}

// Whether each step by itself is sound. The order of steps can be looked at only if the places in it exist.
bool check_each(const std::vector<Step>& steps, std::vector<std::string>& mistakes) {
  bool places_exist = true;
  std::set<std::string_view> names;
  for (const Step& step : steps) {
    if (!is_name(step.name))
      mistakes.push_back(fmt::format("the name of step {} is not 1 to {} letters, digits, '-' and '_'",
                                     quoted(step.name), name_max));
    if (!names.insert(step.name).second)
      mistakes.push_back(fmt::format("two steps are called {}", quoted(step.name)));
    if (std::string wrong = wrong_call(step); !wrong.empty()) mistakes.push_back(std::move(wrong));
    const Retry& retry = step.retry;
    if (retry.attempts == 0 || retry.first_pause_ms == 0 || retry.longest_pause_ms < retry.first_pause_ms ||
        retry.longest_pause_ms > pause_ms_max)
      mistakes.push_back(fmt::format(
          "the retry of step {} needs at least one attempt, and pauses between 1 ms and a day, of "
          "which the longest is no shorter than the first",
          quoted(step.name)));
    for (const std::size_t place : step.after) {
      if (place >= steps.size()) {
        mistakes.push_back(
            fmt::format("step {} waits for a step that is not in the list", quoted(step.name)));
        places_exist = false;
      }
    }
  }
  return places_exist;
}

// For each step, whether it is behind `one`, also by way of others. The steps are in order.
std::vector<bool> behind(const std::vector<Step>& steps, std::size_t one) {
  std::vector<bool> is_behind(steps.size());
  for (std::size_t i = one + 1; i < steps.size(); ++i) {
    const auto& after = steps[i].after;
    is_behind[i] = std::any_of(after.begin(), after.end(),
                               [&](std::size_t place) { return place == one || is_behind[place]; });
  }
  return is_behind;
}

// What is before the pivot can be undone; from the pivot on, nothing is.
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
      mistakes.push_back(fmt::format("{} and {} are both pivots, and a saga has one at most",
                                     quoted(pivot->name), quoted(step.name)));
    } else if (i != at && !is_before[i] && !is_behind[i]) {
      mistakes.push_back(
          fmt::format("step {} is neither before nor after the pivot {}, so nobody could say whether it "
                      "may be undone: order them by \"after\"",
                      quoted(step.name), quoted(pivot->name)));
    } else if (is_before[i] && !step.compensate) {
      mistakes.push_back(
          fmt::format("step {} does not say how it is undone: name its compensation, or say \"none\" if it "
                      "has no effect",
                      quoted(step.name)));
    } else if (!is_before[i] && step.compensate) {
      mistakes.push_back(
          fmt::format("step {} has a compensation that would never run: from the pivot on, "
                      "nothing is undone",
                      quoted(step.name)));
    }
  }
}

}  // namespace

bool is_by_http(std::string_view call) { return call.find("://") != std::string_view::npos; }

std::size_t Definition::bytes() const {
  constexpr std::size_t of_each_step = 64;  // what is no text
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
  std::vector<std::size_t> order;                              // their places until now
  std::vector<std::size_t> place(steps.size(), steps.size());  // their places from now on
  // In each round those steps are placed whose predecessors are. A round that places none has met a circle.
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
    mistakes.push_back(fmt::format("the name {} is not 1 to {} letters, digits, '-' and '_'",
                                   quoted(definition.name), name_max));
  if (steps.empty() && definition.owner == 0) mistakes.emplace_back("there are no steps");
  if (!steps.empty() && definition.owner != 0)
    mistakes.emplace_back("a saga whose steps a program adds begins without any");
  if (steps.size() > steps_max) {
    mistakes.push_back(fmt::format("there are {} steps, and {} are allowed", steps.size(), steps_max));
    return mistakes;
  }
  if (!check_each(steps, mistakes)) return mistakes;
  if (put_in_order(steps)) {
    check_pivot(steps, mistakes);
  } else {
    mistakes.emplace_back("some steps wait for each other in a circle, so none of them could begin");
  }
  return mistakes;
}

}  // namespace vow::sagas
