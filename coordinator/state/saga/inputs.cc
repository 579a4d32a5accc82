#include "coordinator/state/saga/inputs.h"

#include <functional>
#include <map>
#include <optional>
#include <string_view>

#include <Poco/JSON/Array.h>
#include <Poco/JSON/Object.h>
#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/common/json/json.h"

namespace vow::sagas {
namespace {

using json::Array, json::Object;
using Var = json::Value;

// Does not escape this file.
struct ReferenceError {
  std::string message;
};

std::vector<std::string> split_path(std::string_view path) {
  std::vector<std::string> segments;
  for (std::size_t start = 0; start <= path.size();) {
    const std::size_t dot = std::min(path.find('.', start), path.size());
    segments.emplace_back(path.substr(start, dot - start));
    start = dot + 1;
  }
  return segments;
}

// Follows the path `segments` from `value`, starting at index `start`.
Var find(Var value, const std::vector<std::string>& segments, std::size_t start,
         const std::string& reference) {
  for (std::size_t i = start; i < segments.size(); ++i) {
    const std::string& segment = segments[i];
    if (value.type() == typeid(Object) && value.extract<Object>()->has(segment)) {
      value = value.extract<Object>()->get(segment);
      continue;
    }
    const std::optional<std::uint64_t> index = parse_number(segment);
    if (index && value.type() == typeid(Array) && *index < value.extract<Array>()->size()) {
      value = value.extract<Array>()->get(static_cast<unsigned>(*index));
      continue;
    }
    throw ReferenceError{fmt::format("cannot resolve {}: {} not found", quoted(reference), quoted(segment))};
  }
  return value;
}

// Parses JSON, and treats anything else as a plain string.
Var parse_or_string(const std::string& text) {
  if (auto value = json::parse_value(text)) return *value;
  return text.empty() ? Var() : Var(text);
}

using Lookup = std::function<Var(const std::string& reference)>;

// Returns a copy with its references replaced.
Var substitute(const Var& value, const Lookup& lookup) {
  if (value.type() == typeid(std::string)) {
    const std::string& text = value.extract<std::string>();
    if (text.starts_with("$.")) return lookup(text);
    return text.starts_with("$$") ? Var(text.substr(1)) : value;
  }
  if (value.type() == typeid(Object)) {
    Object copy = new Poco::JSON::Object;
    for (const auto& [name, member] : *value.extract<Object>()) copy->set(name, substitute(member, lookup));
    return copy;
  }
  if (value.type() == typeid(Array)) {
    Array copy = new Poco::JSON::Array;
    for (const Var& element : *value.extract<Array>()) copy->add(substitute(element, lookup));
    return copy;
  }
  return value;
}

std::optional<std::size_t> find_step(const std::vector<Step>& steps, const std::string& name) {
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].name == name) return i;
  }
  return std::nullopt;
}

// Limits the total size of a step's referenced values, since a short input can repeat a large value many
// times.
class Budget {
 public:
  Var spend(const Var& value) {
    const std::size_t bytes = json::print(value).size();
    if (bytes > remaining_)
      throw ReferenceError{fmt::format("the referenced values exceed {} bytes", max_referenced_bytes)};
    remaining_ -= bytes;
    return value;
  }

 private:
  std::size_t remaining_ = max_referenced_bytes;
};

Var step_input(const Saga& saga, std::size_t step) {
  const std::vector<Step>& steps = saga.definition().steps;
  // The owner of a dynamic saga already has the earlier outputs, so its inputs contain no references.
  if (saga.definition().owner != 0) return parse_or_string(steps[step].input);
  const Var input = parse_or_string(steps[step].input);
  // A parsed document can be fifty times as large as its text, so the sources are parsed one at a time.
  std::map<std::optional<std::size_t>, std::vector<std::string>> by_source;  // nullopt: the saga's input
  const Var copy = substitute(input, [&](const std::string& reference) {
    const std::vector<std::string> segments = split_path(std::string_view(reference).substr(2));
    const bool is_output = segments[0] != "input";
    const auto source = is_output && segments.size() > 1 ? find_step(steps, segments[1]) : std::nullopt;
    if (is_output && !source)
      throw ReferenceError{fmt::format("{} refers to an unknown step", quoted(reference))};
    by_source[source].push_back(reference);
    return Var();
  });
  if (by_source.empty()) return copy;
  Budget budget;
  std::map<std::string, Var> values;
  for (const auto& [source, references] : by_source) {
    const Var document = parse_or_string(source ? saga.step_output(*source) : saga.definition().input);
    for (const std::string& reference : references)
      values[reference] = budget.spend(
          find(document, split_path(std::string_view(reference).substr(2)), source ? 2 : 1, reference));
  }
  return substitute(input, [&](const std::string& reference) { return values.at(reference); });
}

}  // namespace

Result<std::string, std::string> resolve_input(const Saga& saga, const Task& task) {
  try {
    const Var input = step_input(saga, task.step);
    if (!task.compensation) return json::print(input);
    Object payload = new Poco::JSON::Object(Poco::JSON_PRESERVE_KEY_ORDER);
    payload->set("input", input);
    payload->set("output", parse_or_string(saga.step_output(task.step)));
    return json::print(payload);
  } catch (const ReferenceError& error) {
    return Failure{error.message};
  }
}

std::vector<std::string> check_references(const Definition& definition, std::size_t step) {
  std::vector<std::string> errors;
  const std::vector<Step>& steps = definition.steps;
  const Var saga_input = parse_or_string(definition.input);
  Budget budget;
  (void)substitute(parse_or_string(steps[step].input), [&](const std::string& reference) {
    const std::vector<std::string> segments = split_path(std::string_view(reference).substr(2));
    try {
      if (errors.size() >= max_errors) return Var();
      if (segments[0] == "input") return budget.spend(find(saga_input, segments, 1, reference));
      if (segments[0] != "steps" || segments.size() < 2)
        throw ReferenceError{
            fmt::format("{} must start with \"$.input\" or \"$.steps.NAME\"", quoted(reference))};
      const std::optional<std::size_t> source = find_step(steps, segments[1]);
      if (!source) throw ReferenceError{fmt::format("{} refers to an unknown step", quoted(reference))};
      if (!ancestors(steps, step)[*source])
        throw ReferenceError{fmt::format("{} refers to step {}, which is not a dependency", quoted(reference),
                                         quoted(segments[1]))};
    } catch (const ReferenceError& error) {
      errors.push_back(fmt::format("step {}: {}", quoted(steps[step].name), error.message));
    }
    return Var();
  });
  return errors;
}

}  // namespace vow::sagas
