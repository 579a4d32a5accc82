#include "coordinator/state/saga/definition.h"

#include <algorithm>
#include <utility>

#include "coordinator/state/saga/outputs.h"

namespace vow::sagas {
namespace {

// The sizes determine derived_allowance(), and thus replicated state. They must not depend on the layout of a
// type.
constexpr std::size_t string_bytes = 32;
constexpr std::size_t struct_bytes = 128;

std::size_t condition_bytes(const Boxed<Condition>& condition) {
  return condition ? struct_bytes + condition->reference.size() + condition->literal.size() : 0;
}

std::size_t option_bytes(const Boxed<HttpOptions>& options) {
  if (!options) return 0;

  std::size_t bytes = struct_bytes + options->body.size() +
                      sizeof(std::uint16_t) * (options->reject_on.size() + options->accept_on.size());
  for (const Header& header : options->headers)
    bytes += 2 * string_bytes + header.name.size() + header.value.size();
  return bytes;
}

}  // namespace

bool is_http_call(std::string_view call) { return call.find("://") != std::string_view::npos; }

std::string_view Step::call_of(bool is_compensation) const {
  if (!is_compensation) return call;
  return compensation ? std::string_view(*compensation) : std::string_view();
}

const HttpOptions& Step::http_options(bool is_compensation) const {
  static const HttpOptions defaults;
  const Boxed<HttpOptions>& options = is_compensation ? compensation_http : http;
  return options ? *options : defaults;
}

bool Step::is_evaluated() const {
  return when || kind == StepKind::wait_for || (kind != StepKind::call && !input.empty());
}

std::size_t Step::bytes() const {
  constexpr std::size_t overhead_bytes = 64;  // allowance for the fixed-size fields
  std::size_t total = overhead_bytes + name.size() + call.size() + call_of(true).size() + input.size() +
                      signal.size() + dependencies.size() * sizeof(std::uint32_t) + condition_bytes(when) +
                      condition_bytes(reject_when) + option_bytes(http) + option_bytes(compensation_http);
  for (const std::string& path : output) total += string_bytes + path.size();
  return total;
}

std::size_t Definition::bytes() const {
  std::size_t total = name.size() + input.size() + principal.size() + result.size();
  for (const Step& step : steps) total += step.bytes();
  if (on_end) total += 3 * struct_bytes + on_end->bytes();
  for (const std::string& label : labels) total += 2 * string_bytes + label.size();
  if (key) total += struct_bytes + key->text.size();
  if (!traceparent.empty()) total += string_bytes + traceparent.size();
  return total;
}

std::size_t Definition::derived_allowance(std::size_t received_bytes) const {
  return std::min(2 * (bytes() + received_bytes) + 1'024, max_derived_allowance);
}

std::size_t Definition::reserved_bytes(std::size_t received_bytes) const {
  std::size_t text_bytes = result.size();
  bool can_grow = !result.empty();
  for (const Step& step : steps) {
    if (step.is_evaluated()) text_bytes += max_output_error_bytes;
    if (step.kind != StepKind::value && step.kind != StepKind::wait_for) continue;
    text_bytes += step.input.size();
    // The values of a saga as code are literal.
    const bool may_have_references = !is_code && !step.input.empty();
    if (step.kind == StepKind::wait_for || may_have_references) can_grow = true;
  }

  const std::size_t allowance = can_grow ? derived_allowance(received_bytes) : 0;
  // Both the key table and the follow-up saga keep the result.
  const std::size_t copy_bytes =
      on_end && !result.empty() ? std::min(result.size() + allowance, max_output_bytes) : 0;
  return text_bytes + allowance + copy_bytes;
}

std::vector<bool> ancestors(const std::vector<Step>& steps, std::size_t target) {
  std::vector<bool> is_before(steps.size());
  // Dependencies precede their steps, so one backward pass finds all of them.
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

  // Move the steps into that order, and renumber their dependencies.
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

}  // namespace vow::sagas
