#include "coordinator/state/saga/inputs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "common/json/text.h"
#include "coordinator/state/saga/http_call.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

// Looks up the references of one step, or those of the result if `step` is nullopt.
class Resolver {
 public:
  Resolver(const Saga& saga, std::optional<std::size_t> step, ValueIndex& values, const CallIds& ids = {})
      : saga_(saga), step_(step), values_(values), ids_(ids) {}

  [[nodiscard]] Lookup lookup() {
    return [this](std::string_view text) { return look_up(text); };
  }

  // Returns an input or a body as JSON.
  Result<std::string, std::string> resolve(std::string_view value) {
    // The function of a saga as code already has the earlier outputs.
    if (saga_.definition().is_code) return json::value_or_string(value);
    return substitute(value, lookup());
  }

  [[nodiscard]] bool is_skipped(const Reference& reference) const {
    const std::optional<std::size_t> source = source_step(reference);
    return source && saga_.step_state(*source) == StepState::skipped;
  }

  // Returns the value that the reference's path starts from.
  Result<json::Text, std::string> document(const Reference& reference) {
    const auto text = source_text(reference);
    if (!text)
      return Failure{fmt::format("cannot resolve {}: {}", vow::quoted(reference.text), text.error())};

    // The ids and the reason are strings, even if they look like JSON.
    const bool is_json = reference.root == Reference::Root::input || source_step(reference).has_value();
    return values_.open(*text, is_json);
  }

 private:
  [[nodiscard]] std::optional<std::size_t> source_step(const Reference& reference) const {
    if (reference.root == Reference::Root::output) return step_;
    if (reference.root != Reference::Root::steps) return std::nullopt;

    const std::vector<Step>& steps = saga_.definition().steps;
    const auto it = std::ranges::find(steps, reference.step, &Step::name);
    if (it == steps.end()) return std::nullopt;
    return static_cast<std::size_t>(it - steps.begin());
  }

  [[nodiscard]] Result<std::string_view, std::string> source_text(const Reference& reference) const {
    using Root = Reference::Root;
    if (reference.root == Root::input) return std::string_view(saga_.definition().input);
    if (reference.root == Root::step_key) return ids_.step_key;
    if (reference.root == Root::saga_id) return ids_.saga;
    if (reference.root == Root::reason)
      return saga_.abort_reason() ? std::string_view(saga_.abort_reason()->message) : std::string_view();

    // The remaining roots name the output of a step.
    const std::optional<std::size_t> source = source_step(reference);
    if (!source) return Failure{std::string("the step is unknown")};
    const std::string& step_name = saga_.definition().steps[*source].name;
    const StepState state = saga_.step_state(*source);
    if (state == StepState::skipped)
      return Failure{fmt::format("step {} was skipped", vow::quoted(step_name))};
    if (state != StepState::completed && state != StepState::compensated)
      return Failure{fmt::format("step {} has no output", vow::quoted(step_name))};

    const StepOutput& output = saga_.step_output(*source);
    if (output.is_unusable) {
      return Failure{
          fmt::format("the output of step {} is unusable: {}", vow::quoted(step_name), output.text)};
    }
    return std::string_view(output.text);
  }

  Result<std::string, std::string> look_up(std::string_view text) {
    const auto reference = parse_reference(text);
    if (!reference) return Failure{reference.error()};
    const bool is_result = !step_;
    if (is_result && is_skipped(*reference)) return std::string("null");

    const auto root = document(*reference);
    if (!root) return Failure{root.error()};
    const auto value = values_.find(*root, *reference);
    if (!value) return Failure{value.error()};

    // A short input can repeat a large value many times.
    if (value->view().size() > remaining_bytes_)
      return Failure{fmt::format("the referenced values exceed {} bytes", max_referenced_bytes)};
    remaining_bytes_ -= value->view().size();
    if (!values_.charge(scans_per_copy * value->view().size())) return Failure{values_.budget_error()};
    return value->compact();
  }

  const Saga& saga_;
  std::optional<std::size_t> step_;
  ValueIndex& values_;
  CallIds ids_;
  std::size_t remaining_bytes_ = max_referenced_bytes;
};

// Returns a stored output as JSON, or null if it is unusable.
std::string output_or_null(const StepOutput& output) {
  return output.is_unusable ? "null" : json::value_or_string(output.text);
}

std::string reason_or_null(const Saga& saga) {
  return saga.abort_reason() ? json::quote(saga.abort_reason()->message) : "null";
}

Result<std::string, std::string> request_body(const Saga& saga, const Task& task, Resolver& resolver) {
  const Step& step = saga.definition().steps[task.step];
  const std::string_view call = step.call_of(task.compensation);
  if (call.starts_with("GET ")) return std::string();

  const std::string& explicit_body = task.compensation ? step.http_options(true).body : step.input;
  if (!explicit_body.empty()) return resolver.resolve(explicit_body);
  if (!task.compensation || call.starts_with("DELETE ")) return std::string();

  // The default body of a compensation.
  auto input = resolver.resolve(step.input);
  if (!input) return input;
  std::string body;
  json::add_member(body, "input", *input);
  json::add_member(body, "output", output_or_null(saga.step_output(task.step)));
  json::add_member(body, "reason", reason_or_null(saga));
  return body;
}

Result<ResolvedRequest, std::string> build_request(const Saga& saga, const Task& task, Resolver& resolver) {
  const Step& step = saga.definition().steps[task.step];
  auto call = expand_url(step.call_of(task.compensation), resolver.lookup());
  if (!call) return Failure{call.error()};
  auto body = request_body(saga, task, resolver);
  if (!body) return Failure{body.error()};

  ResolvedRequest request{*std::move(call), {}, *std::move(body)};
  for (const Header& header : step.http_options(task.compensation).headers) {
    if (is_literal_parameter(header.value, saga.definition().is_code)) {
      request.headers.push_back(header);
      continue;
    }
    auto value = expand_header(header.value, resolver.lookup());
    if (!value) return Failure{value.error()};
    request.headers.push_back({header.name, *std::move(value)});
  }
  return request;
}

}  // namespace

Result<std::string, std::string> resolve_input(const Saga& saga, std::size_t step, const CallIds& ids) {
  ValueIndex values;
  return Resolver(saga, step, values, ids).resolve(saga.definition().steps[step].input);
}

Result<std::string, std::string> resolve_value(const Saga& saga, std::size_t step, ValueIndex& values) {
  return Resolver(saga, step, values).resolve(saga.definition().steps[step].input);
}

Result<ResolvedRequest, std::string> resolve_request(const Saga& saga, const Task& task, const CallIds& ids) {
  ValueIndex values;
  Resolver resolver(saga, task.step, values, ids);
  return build_request(saga, task, resolver);
}

RequestCheck check_request(const Saga& saga, const Task& task, const CallIds& ids) {
  const Step& step = saga.definition().steps[task.step];
  ValueIndex values;
  Resolver resolver(saga, task.step, values, ids);

  RequestCheck check;
  if (is_http_call(step.call_of(task.compensation))) {
    const auto request = build_request(saga, task, resolver);
    if (!request) check.error = request.error();
  } else {
    const auto input = resolver.resolve(step.input);
    if (!input) check.error = input.error();
  }
  check.scanned_bytes = values.scanned_bytes();
  return check;
}

Result<bool, std::string> should_run(const Saga& saga, std::size_t step, ValueIndex& values) {
  const Boxed<Condition>& when = saga.definition().steps[step].when;
  if (!when) return true;
  const auto reference = parse_reference(when->reference);
  if (!reference) return Failure{reference.error()};

  Resolver resolver(saga, step, values);
  if (resolver.is_skipped(*reference))
    return when->op == Condition::Operator::present && when->literal == "false";

  const auto root = resolver.document(*reference);
  if (!root) return Failure{root.error()};
  return values.evaluate(*when, *reference, *root);
}

Result<std::uint64_t, std::string> resolve_sleep_ms(const Saga& saga, std::size_t step, ValueIndex& values) {
  const Step& sleep_step = saga.definition().steps[step];
  if (sleep_step.input.empty()) return sleep_step.duration_ms;
  const auto value = resolve_value(saga, step, values);
  if (!value) return Failure{value.error()};
  return parse_sleep_ms(*value, sleep_step.is_until);
}

StepOutput resolve_result(const Saga& saga, ValueIndex& values) {
  const auto value = Resolver(saga, std::nullopt, values).resolve(saga.definition().result);
  if (!value) return unusable_output(value.error());
  if (value->size() > max_output_bytes)
    return unusable_output(fmt::format("the result exceeds {} bytes", max_output_bytes));
  return select_output({}, *value);  // rejects a value that is nested too deeply
}

Definition end_notification(const Saga& saga, std::string_view saga_id, const StepOutput& result) {
  const Definition& finished = saga.definition();
  std::string body;
  json::add_member(body, "saga", json::quote(saga_id));
  json::add_member(body, "name", json::quote(finished.name));
  json::add_member(body, "outcome", json::quote(name(saga.state())));
  json::add_member(body, "result", output_or_null(result));
  json::add_member(body, "reason", reason_or_null(saga));
  if (result.is_unusable) json::add_member(body, "result_error", json::quote(result.text));

  Definition notification{
      .name = finished.name,
      .input = finished.input,
      .steps = {*finished.on_end},
      .principal = finished.principal,
      .labels = finished.labels,
      .traceparent = VOW_INJECTED_BUG(saga_on_end_loses_trace) ? std::string() : finished.traceparent};
  // The body is a client's data, so none of its strings may act as a reference.
  notification.steps.front().input = escape_references(body);
  notification.steps.front().dependencies.clear();
  return notification;
}

}  // namespace vow::sagas
