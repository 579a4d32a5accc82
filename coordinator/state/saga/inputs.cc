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
struct NotFound {
  std::string why;
};

std::vector<std::string> words_of(std::string_view path) {
  std::vector<std::string> words;
  for (std::size_t from = 0; from <= path.size();) {
    const std::size_t dot = std::min(path.find('.', from), path.size());
    words.emplace_back(path.substr(from, dot - from));
    from = dot + 1;
  }
  return words;
}

// Follows the path `segments` from `value`, starting at index `start`.
Var find(Var value, const std::vector<std::string>& words, std::size_t from, const std::string& reference) {
  for (std::size_t i = from; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (value.type() == typeid(Object) && value.extract<Object>()->has(word)) {
      value = value.extract<Object>()->get(word);
      continue;
    }
    const std::optional<std::uint64_t> nth = parse_number(word);
    if (nth && value.type() == typeid(Array) && *nth < value.extract<Array>()->size()) {
      value = value.extract<Array>()->get(static_cast<unsigned>(*nth));
      continue;
    }
    throw NotFound{fmt::format("cannot resolve {}: {} not found", quoted(reference), quoted(word))};
  }
  return value;
}

// Parses JSON, and treats anything else as a plain string.
Var value_of(const std::string& text) {
  if (auto value = json::parse_value(text)) return *value;
  return text.empty() ? Var() : Var(text);
}

using Lookup = std::function<Var(const std::string& reference)>;

// Returns a copy with its references replaced.
Var resolved(const Var& value, const Lookup& look_up) {
  if (value.type() == typeid(std::string)) {
    const std::string& text = value.extract<std::string>();
    if (text.starts_with("$.")) return look_up(text);
    return text.starts_with("$$") ? Var(text.substr(1)) : value;
  }
  if (value.type() == typeid(Object)) {
    Object copy = new Poco::JSON::Object;
    for (const auto& [name, member] : *value.extract<Object>()) copy->set(name, resolved(member, look_up));
    return copy;
  }
  if (value.type() == typeid(Array)) {
    Array copy = new Poco::JSON::Array;
    for (const Var& element : *value.extract<Array>()) copy->add(resolved(element, look_up));
    return copy;
  }
  return value;
}

std::optional<std::size_t> place_of(const std::vector<Step>& steps, const std::string& name) {
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].name == name) return i;
  }
  return std::nullopt;
}

// Limits the total size of a step's referenced values, since a short input can repeat a large value many
// times.
class Budget {
 public:
  Var spend(Var on) {
    const std::size_t bytes = json::print(on).size();
    if (bytes > left_)
      throw NotFound{fmt::format("the referenced values exceed {} bytes", referred_bytes_max)};
    left_ -= bytes;
    return on;
  }

 private:
  std::size_t left_ = referred_bytes_max;
};

Var input_of_step(const Saga& saga, std::size_t step) {
  const std::vector<Step>& steps = saga.definition().steps;
  // The owner of a dynamic saga already has the earlier outputs, so its inputs contain no references.
  if (saga.definition().owner != 0) return value_of(steps[step].input);
  std::optional<Var> given;  // parsed on first use
  std::map<std::size_t, Var> outputs;
  Budget budget;
  return resolved(value_of(steps[step].input), [&](const std::string& reference) {
    const std::vector<std::string> words = words_of(std::string_view(reference).substr(2));
    if (words[0] == "input") {
      if (!given) given = value_of(saga.definition().input);
      return budget.spend(find(*given, words, 1, reference));
    }
    const auto from = words.size() > 1 ? place_of(steps, words[1]) : std::nullopt;
    if (!from) throw NotFound{fmt::format("{} refers to an unknown step", quoted(reference))};
    const auto [output, is_new] = outputs.try_emplace(*from);
    if (is_new) output->second = value_of(saga.output_of(*from));
    return budget.spend(find(output->second, words, 2, reference));
  });
}

}  // namespace

Result<std::string, std::string> input_of(const Saga& saga, const Task& task) {
  try {
    const Var input = input_of_step(saga, task.step);
    if (!task.compensates) return json::print(input);
    Object both = new Poco::JSON::Object(Poco::JSON_PRESERVE_KEY_ORDER);
    both->set("input", input);
    both->set("output", value_of(saga.output_of(task.step)));
    return json::print(both);
  } catch (const NotFound& problem) {
    return Failure{problem.why};
  }
}

std::vector<std::string> check_references(const Definition& definition, std::size_t step) {
  std::vector<std::string> mistakes;
  const std::vector<Step>& steps = definition.steps;
  const Var given = value_of(definition.input);
  Budget budget;
  (void)resolved(value_of(steps[step].input), [&](const std::string& reference) {
    const std::vector<std::string> words = words_of(std::string_view(reference).substr(2));
    try {
      if (mistakes.size() >= mistakes_max) return Var();
      if (words[0] == "input") return budget.spend(find(given, words, 1, reference));
      if (words[0] != "steps" || words.size() < 2)
        throw NotFound{
            fmt::format("{} must start with \"$.input\" or \"$.steps.NAME\"", quoted(reference))};
      const std::optional<std::size_t> from = place_of(steps, words[1]);
      if (!from) throw NotFound{fmt::format("{} refers to an unknown step", quoted(reference))};
      if (!steps_before(steps, step)[*from])
        throw NotFound{fmt::format("{} refers to step {}, which is not a dependency", quoted(reference),
                                   quoted(words[1]))};
    } catch (const NotFound& problem) {
      mistakes.push_back(fmt::format("step {}: {}", quoted(steps[step].name), problem.why));
    }
    return Var();
  });
  return mistakes;
}

}  // namespace vow::sagas
