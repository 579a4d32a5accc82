#include "coordinator/state/saga/parser/definition_parser.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"
#include "common/json/text.h"
#include "coordinator/state/saga/parser/call_parser.h"
#include "coordinator/state/saga/parser/object_reader.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

using JsonType = json::Text::Type;

struct ParsedStep {
  Step step{};
  std::optional<std::vector<std::string>> after{};  // step names
};

RetryPolicy read_retry(ObjectReader& parent) {
  RetryPolicy retry;
  const std::optional<json::Text> source = parent.get("retry", JsonType::object, "an object");
  if (!source) return retry;

  ObjectReader reader(*source, parent, "retry");
  if (const auto attempts = reader.get("max_attempts")) {
    const std::uint64_t number = parse_number(attempts->view()).value_or(0);
    if (number == 0 || number > 1'000'000)
      reader.add_type_error("max_attempts", "an integer from 1 to 1000000");
    retry.max_attempts = static_cast<std::uint32_t>(number);
  }

  retry.initial_backoff_ms = reader.get_duration_ms("initial_backoff").value_or(retry.initial_backoff_ms);
  retry.max_backoff_ms = reader.get_duration_ms("max_backoff")
                             .value_or(std::max(retry.initial_backoff_ms, retry.max_backoff_ms));
  return retry;
}

// Adds an error unless the literal suits the operator of the condition.
void check_literal(const Condition& condition, const json::Text& literal, std::string_view operator_name,
                   ObjectReader& reader) {
  const JsonType type = literal.type();
  if (condition.op == Condition::Operator::present) {
    if (type != JsonType::boolean) reader.add_type_error(operator_name, "true or false");
  } else if (condition.op == Condition::Operator::equals || condition.op == Condition::Operator::not_equals) {
    if (type == JsonType::array || type == JsonType::object)
      reader.add_type_error(operator_name, "a string, a number, a boolean or null");
  } else if (type != JsonType::number && type != JsonType::string) {
    reader.add_type_error(operator_name, "a number or a string");
  }

  if (condition.literal.starts_with("\"$."))
    reader.add_type_error(operator_name, "a literal, not a reference");
}

Boxed<Condition> read_condition(ObjectReader& parent, std::string_view member) {
  const std::optional<json::Text> source = parent.get(
      member, JsonType::object, R"(an object such as {"path": "$.input.total", "greater_than": 100})");
  if (!source) return {};

  ObjectReader reader(*source, parent, member);
  Condition condition{.reference = reader.get_string("path").value_or("")};
  std::size_t operators = 0;
  for (std::size_t i = 0; i < operator_names().size(); ++i) {
    const std::string& operator_name = operator_names()[i];
    const std::optional<json::Text> literal = reader.get_any(operator_name);
    if (!literal) continue;
    ++operators;
    condition.op = static_cast<Condition::Operator>(i);
    condition.literal = literal->compact();
    check_literal(condition, *literal, operator_name, reader);
  }

  if (condition.reference.empty() || operators != 1) {
    reader.add_error(
        fmt::format("expected \"path\" and exactly one of: {}", fmt::join(operator_names(), ", ")));
  }
  return condition;
}

void read_sleep(const json::Text& source, ObjectReader& parent, Step& step) {
  step.kind = StepKind::sleep;
  if (source.view().starts_with("\"$.")) {
    step.input = source.compact();
  } else if (source.type() != JsonType::object) {
    step.duration_ms = parent.to_duration_ms("sleep", source).value_or(0);
  } else {
    ObjectReader reader(source, parent, "sleep");
    step.is_until = true;
    step.input = reader.get_json("until");
    if (step.input.empty()) reader.add_error("\"until\" is required");
  }
}

void read_wait_for(const json::Text& source, ObjectReader& parent, Step& step) {
  step.kind = StepKind::wait_for;
  if (source.type() == JsonType::string) {
    step.signal = source.to_string();
  } else if (source.type() != JsonType::object) {
    parent.add_type_error("wait_for", "the name of a signal, or an object");
  } else {
    ObjectReader reader(source, parent, "wait_for");
    step.signal = reader.get_string("signal").value_or(step.name);
    const std::optional<std::uint64_t> timeout_ms = reader.get_duration_ms("timeout");
    if (timeout_ms && *timeout_ms == 0) reader.add_type_error("timeout", "at least 1ms");
    step.duration_ms = timeout_ms.value_or(0);
    if (const auto fallback = reader.get_any("default")) step.input = fallback->compact();
  }
}

// Reads the members that say what the step does.
void read_action(ObjectReader& reader, bool is_code, Step& step) {
  std::size_t actions = 0;
  if (auto call = reader.get_string("call")) {
    ++actions;
    step.call = *std::move(call);
  }
  if (const auto source = reader.get("http", JsonType::object, "an object")) {
    ++actions;
    ParsedCall parsed = parse_call(*source, reader, "http", CallRole::step, is_code);
    step.call = std::move(parsed.call);
    step.http = std::move(parsed.options);
    step.input = std::move(parsed.body);
  }
  if (const auto source = reader.get("sleep")) {
    ++actions;
    read_sleep(*source, reader, step);
  }
  if (const auto source = reader.get("wait_for")) {
    ++actions;
    read_wait_for(*source, reader, step);
  }
  if (const auto source = reader.get_any("value")) {
    ++actions;
    step.kind = StepKind::value;
    step.input = source->compact();
  }
  if (actions > 1)
    reader.add_error(R"(only one of "call", "http", "sleep", "wait_for" and "value" is allowed)");

  if (std::string input = reader.get_json("input"); !input.empty()) {
    if (step.kind != StepKind::call) reader.add_error("\"input\" applies only to calls");
    if (step.kind == StepKind::call && !step.input.empty())
      reader.add_error(R"(set either "input" or "body")");
    step.input = std::move(input);
  }

  if (const auto source = reader.get("compensate")) {
    ParsedCall parsed = parse_call(*source, reader, "compensate", CallRole::compensation, is_code);
    step.compensation = parsed.call == "none" ? std::string() : std::move(parsed.call);
    step.compensation_http = std::move(parsed.options);
    // A step that has only a compensation completes immediately, like a value.
    if (actions == 0 && !step.compensation->empty()) step.kind = StepKind::value;
  }
}

ParsedStep read_step(const json::Text& source, std::size_t index, bool is_code,
                     std::vector<std::string>& errors) {
  const json::Text step_name = source.find("name").value_or(json::Text());
  std::string location = step_name.type() == JsonType::string ? "step " + vow::quoted(step_name.to_string())
                                                              : fmt::format("step {}", index + 1);
  ObjectReader reader(source, std::move(location), errors);

  ParsedStep parsed;
  Step& step = parsed.step;
  step.name = reader.get_string("name").value_or("");
  if (step.name.size() > max_name_bytes) {
    reader.add_error(fmt::format("\"name\" is longer than {} characters", max_name_bytes));
    step.name.resize(max_name_bytes);
  }

  read_action(reader, is_code, step);
  const std::optional<json::Text> pivot = reader.get("pivot", JsonType::boolean, "true or false");
  step.pivot = pivot && pivot->view() == "true";
  step.retry_policy = read_retry(reader);

  const std::string in_doubt = reader.get_string("in_doubt").value_or("compensate");
  if (in_doubt != "compensate" && in_doubt != "repeat")
    reader.add_type_error("in_doubt", R"("compensate" or "repeat")");
  if (in_doubt == "repeat") step.in_doubt = InDoubt::repeat;

  step.reject_when = read_condition(reader, "reject_when");
  if (auto paths = reader.get_strings("output", "a list of paths", max_steps)) {
    if (paths->empty()) reader.add_error("\"output\" must list at least one path");
    step.output = *std::move(paths);
  }

  // Read the control flow, except in a saga as code, whose function orders its steps and decides which ones
  // run.
  if (is_code) return parsed;
  step.when = read_condition(reader, "when");
  parsed.after = reader.get_strings("after", "a list of names", max_steps);
  return parsed;
}

std::vector<Step> resolve_dependencies(std::vector<ParsedStep> parsed_steps,
                                       std::vector<std::string>& errors) {
  std::vector<std::string> names;
  std::map<std::string, std::size_t> indexes;
  for (const ParsedStep& entry : parsed_steps) {
    indexes.emplace(entry.step.name, names.size());
    names.push_back(entry.step.name);
  }

  std::vector<Step> steps;
  steps.reserve(parsed_steps.size());
  for (std::size_t i = 0; i < parsed_steps.size(); ++i) {
    Step& step = steps.emplace_back(std::move(parsed_steps[i].step));
    if (!parsed_steps[i].after) {
      if (i > 0) step.dependencies = {i - 1};
      continue;
    }
    for (const std::string& dependency : *parsed_steps[i].after) {
      const auto it = indexes.find(dependency);
      // Only the first unknown name is reported, because its message is compared with, and may list, all
      // names.
      if (it == indexes.end()) {
        errors.push_back(fmt::format("step {}: {}", vow::quoted(step.name),
                                     unknown_name_error("step", dependency, names)));
        return steps;
      }
      step.dependencies.push_back(it->second);
    }
  }
  return steps;
}

Definition read_definition(const json::Text& source, std::vector<std::string>& errors) {
  ObjectReader reader(source, "", errors);
  Definition definition{.name = reader.get_string("name").value_or("")};
  definition.timeout_ms = reader.get_duration_ms("timeout").value_or(definition.timeout_ms);
  definition.input = reader.get_json("input");

  // Read the steps, but no more than the limit. A definition without steps is a saga as code.
  const std::optional<json::Text> list = reader.get("steps", JsonType::array, "a list");
  definition.is_code = !list;
  const std::vector<json::Text> elements = list.value_or(json::Text()).elements();
  if (elements.size() > max_steps)
    reader.add_error(fmt::format("the saga has {} steps, but the limit is {}", elements.size(), max_steps));

  std::vector<ParsedStep> steps;
  steps.reserve(std::min(elements.size(), max_steps));
  for (std::size_t i = 0; i < std::min(elements.size(), max_steps); ++i) {
    if (elements[i].type() == JsonType::object) {
      steps.push_back(read_step(elements[i], i, /*is_code=*/false, errors));
    } else {
      reader.add_type_error("steps", "a list of objects");
    }
  }
  definition.steps = resolve_dependencies(std::move(steps), errors);

  // Read the result and the `on_end` call. That call is a pivot, so that it is retried until it succeeds.
  definition.result = reader.get_json("result");
  if (const auto on_end = reader.get("on_end")) {
    ParsedCall parsed = parse_call(*on_end, reader, "on_end", CallRole::on_end, /*is_code=*/false);
    definition.on_end = Step{
        .name = "on_end", .call = std::move(parsed.call), .pivot = true, .http = std::move(parsed.options)};
  }
  return definition;
}

// A failure adds an error and yields null.
json::Text parse_document(std::string_view text, std::string_view subject, std::vector<std::string>& errors) {
  const auto parsed = json::Text::parse(text);
  if (parsed) return *parsed;
  errors.push_back(fmt::format("the {} is not valid JSON: {}", subject, parsed.error()));
  return {};
}

// Returns a copy, whose strings and lists allocate only their size. Quotas count sizes, and parsing may leave
// any capacity behind.
template <class T>
T without_spare_capacity(const T& parsed) {
  return parsed;
}

}  // namespace

Result<Definition, std::vector<std::string>> parse_definition(std::string_view text,
                                                              std::optional<std::string_view> input,
                                                              MissingInput missing) {
  std::vector<std::string> errors;
  Definition definition;
  const json::Text source = parse_document(text, "definition", errors);
  if (source.type() == JsonType::object) {
    definition = read_definition(source, errors);
  } else if (source.type() == JsonType::string) {
    definition = {.name = source.to_string(), .is_code = true};
  } else if (errors.empty()) {
    errors.emplace_back("the definition must be an object, or the name of a saga as code");
  }
  if (input) definition.input = parse_document(*input, "input", errors).compact();

  // Each stage relies on the previous one: the references need sorted steps and a limited size.
  if (errors.empty()) errors = validate(definition);
  if (definition.input.size() > max_input_bytes) {
    errors.push_back(fmt::format("the input has {} bytes, but the limit is {}: pass large data by reference",
                                 definition.input.size(), max_input_bytes));
  }
  if (const std::size_t bytes = definition.bytes(); bytes > max_definition_bytes) {
    errors.push_back(fmt::format("the saga has {} bytes, but the limit is {}: pass large data by reference",
                                 bytes, max_definition_bytes));
  }
  const bool is_input_known = missing == MissingInput::reject || !definition.input.empty();
  if (errors.empty()) errors = check_references(definition, is_input_known);

  if (errors.size() > max_errors) errors.resize(max_errors);
  if (!errors.empty()) return Failure{std::move(errors)};
  return without_spare_capacity(definition);
}

Result<Step, std::vector<std::string>> parse_step(std::string_view text, const Definition& definition,
                                                  std::size_t position) {
  std::vector<std::string> errors;
  const json::Text source = parse_document(text, "step", errors);
  if (errors.empty() && source.type() != JsonType::object) errors.emplace_back("the step must be an object");

  Step step = read_step(source, position, /*is_code=*/true, errors).step;
  if (errors.empty()) errors = validate_step(step, definition, position);
  if (!errors.empty()) return Failure{std::move(errors)};
  return without_spare_capacity(step);
}

}  // namespace vow::sagas
