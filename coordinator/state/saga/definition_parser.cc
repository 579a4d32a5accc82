#include "coordinator/state/saga/definition_parser.h"

#include <optional>
#include <string_view>
#include <utility>

#include <Poco/JSON/Array.h>
#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/common/base/units.h"
#include "coordinator/common/json/json.h"
#include "coordinator/state/saga/inputs.h"

namespace vow::sagas {
namespace {

using json::Array, json::Object;
using Var = json::Value;

// Reads the members of a JSON object. The destructor reports members that were not read as errors.
class ObjectReader {
 public:
  ObjectReader(const Poco::JSON::Object& source, std::string location, std::vector<std::string>& errors)
      : source_(source), location_(std::move(location)), errors_(errors) {}
  ~ObjectReader() {
    for (const std::string& name : source_.getNames()) {
      if (std::find(known_.begin(), known_.end(), name) == known_.end())
        add_error(unknown_name_error("member", name, known_));
    }
  }
  ObjectReader(const ObjectReader&) = delete;
  ObjectReader& operator=(const ObjectReader&) = delete;

  // Returns nullopt if the member is absent or null.
  std::optional<Var> get(const std::string& name) {
    known_.push_back(name);
    const Var value = source_.get(name);
    return value.isEmpty() ? std::nullopt : std::optional(value);
  }
  // `expected` describes the type for the error message.
  template <class Type>
  std::optional<Type> get_as(const std::string& name, std::string_view expected) {
    const std::optional<Var> value = get(name);
    if (!value) return std::nullopt;
    if (value->type() == typeid(Type)) return value->template extract<Type>();
    add_error(fmt::format("\"{}\" must be {}", name, expected));
    return std::nullopt;
  }
  std::optional<std::string> get_string(const std::string& name) {
    return get_as<std::string>(name, "a string");
  }
  std::optional<std::uint64_t> duration_ms(const std::string& name) {
    const std::optional<std::string> parsed = get_string(name);
    const std::optional<std::uint64_t> ms = parsed ? parse_duration_ms(*parsed) : std::nullopt;
    if (parsed && !ms)
      add_error(fmt::format("\"{}\" is {}, but must be a duration such as \"500ms\" or \"10m\"", name,
                            quoted(*parsed)));
    return ms;
  }
  // Returns the member as JSON, or an empty string if it is absent.
  std::string value(const std::string& name) {
    const std::optional<Var> parsed = get(name);
    return parsed ? json::print(*parsed) : std::string();
  }
  void add_error(const std::string& message) {
    if (errors_.size() < max_errors)
      errors_.push_back(location_.empty() ? message : location_ + ": " + message);
  }

 private:
  const Poco::JSON::Object& source_;
  const std::string location_;
  std::vector<std::string>& errors_;
  std::vector<std::string> known_;
};

struct ParsedStep {
  Step step;
  std::optional<std::vector<std::string>> after;  // step names
};

RetryPolicy parse_retry(const Poco::JSON::Object& source, const std::string& location,
                        std::vector<std::string>& errors) {
  ObjectReader reader(source, location, errors);
  RetryPolicy retry;
  if (const auto attempts = reader.get("max_attempts")) {
    const auto number = parse_number(attempts->isInteger() ? attempts->convert<std::string>() : "");
    if (!number || *number == 0 || *number > 1'000'000)
      reader.add_error("\"max_attempts\" must be an integer from 1 to 1000000");
    retry.max_attempts = static_cast<std::uint32_t>(number.value_or(retry.max_attempts));
  }
  retry.initial_backoff_ms = reader.duration_ms("initial_backoff").value_or(retry.initial_backoff_ms);
  retry.max_backoff_ms =
      reader.duration_ms("max_backoff").value_or(std::max(retry.initial_backoff_ms, retry.max_backoff_ms));
  return retry;
}

ParsedStep parse_step(const Poco::JSON::Object& source, std::size_t index, std::vector<std::string>& errors) {
  const Var name = source.get("name");
  const std::string location = name.isString() ? fmt::format("step {}", quoted(name.extract<std::string>()))
                                               : fmt::format("step {}", index + 1);
  ObjectReader reader(source, location, errors);
  ParsedStep parsed_step;
  Step& step = parsed_step.step;
  step.name = reader.get_string("name").value_or("");
  if (step.name.size() > 64) {
    reader.add_error("\"name\" is longer than 64 characters");
    step.name.resize(64);
  }
  step.call = reader.get_string("call").value_or("");
  step.compensation = reader.get_string("compensate");
  if (step.compensation == "none") step.compensation = "";
  step.input = reader.value("input");
  step.pivot = reader.get_as<bool>("pivot", "true or false").value_or(false);
  if (const auto retry = reader.get_as<Object>("retry", "an object"))
    step.retry_policy = parse_retry(**retry, location, errors);
  if (const auto after = reader.get_as<Array>("after", "a list of names")) {
    parsed_step.after.emplace();
    for (const Var& entry : **after) {
      if (entry.isString()) {
        parsed_step.after->push_back(entry.extract<std::string>());
      } else {
        reader.add_error("\"after\" must be a list of names");
      }
    }
  }
  return parsed_step;
}

std::vector<Step> resolve_dependencies(std::vector<ParsedStep> parsed_steps,
                                       std::vector<std::string>& errors) {
  std::vector<std::string> names;
  for (const ParsedStep& entry : parsed_steps) names.push_back(entry.step.name);
  std::vector<Step> steps;
  for (std::size_t i = 0; i < parsed_steps.size(); ++i) {
    Step& step = steps.emplace_back(std::move(parsed_steps[i].step));
    if (!parsed_steps[i].after) {
      if (i > 0) step.dependencies = {i - 1};
      continue;
    }
    for (const std::string& name : *parsed_steps[i].after) {
      const auto it = std::find(names.begin(), names.end(), name);
      if (errors.size() >= max_errors) return steps;
      if (it == names.end()) {
        errors.push_back(
            fmt::format("step {}: {}", quoted(step.name), unknown_name_error("step", name, names)));
      } else {
        step.dependencies.push_back(static_cast<std::size_t>(it - names.begin()));
      }
    }
  }
  return steps;
}

}  // namespace

Result<Definition, std::vector<std::string>> parse_definition(const Poco::JSON::Object& source,
                                                              std::uint64_t owner) {
  std::vector<std::string> errors;
  Definition definition;
  definition.owner = owner;
  {
    ObjectReader reader(source, "", errors);
    definition.name = reader.get_string("name").value_or("");
    definition.timeout_ms = reader.duration_ms("timeout").value_or(definition.timeout_ms);
    definition.input = reader.value("input");
    std::vector<ParsedStep> parsed_steps;
    if (const auto steps = reader.get_as<Array>("steps", "a list")) {
      if ((*steps)->size() > max_steps)
        reader.add_error(
            fmt::format("the saga has {} steps, but the limit is {}", (*steps)->size(), max_steps));
      for (const Var& entry : **steps) {
        if (parsed_steps.size() == max_steps) break;
        if (entry.type() == typeid(Object)) {
          parsed_steps.push_back(parse_step(*entry.extract<Object>(), parsed_steps.size(), errors));
        } else {
          reader.add_error("\"steps\" must be a list of objects");
        }
      }
    }
    definition.steps = resolve_dependencies(std::move(parsed_steps), errors);
  }
  if (errors.empty()) errors = validate(definition);
  if (errors.empty()) {
    for (std::size_t i = 0; i < definition.steps.size(); ++i) {
      for (std::string& entry : check_references(definition, i)) errors.push_back(std::move(entry));
    }
  }
  if (const std::size_t bytes = definition.bytes(); bytes > max_definition_bytes)
    errors.push_back(fmt::format("the saga has {} bytes, but the limit is {}: pass large data by reference",
                                 bytes, max_definition_bytes));
  if (!errors.empty()) return Failure{std::move(errors)};
  return definition;
}

}  // namespace vow::sagas
