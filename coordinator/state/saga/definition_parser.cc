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
class Members {
 public:
  Members(const Poco::JSON::Object& from, std::string place, std::vector<std::string>& mistakes)
      : from_(from), place_(std::move(place)), mistakes_(mistakes) {}
  ~Members() {
    for (const std::string& name : from_.getNames()) {
      if (std::find(known_.begin(), known_.end(), name) == known_.end())
        wrong(no_such("member", name, known_));
    }
  }
  Members(const Members&) = delete;
  Members& operator=(const Members&) = delete;

  // Returns nullopt if the member is absent or null.
  std::optional<Var> take(const std::string& name) {
    known_.push_back(name);
    const Var value = from_.get(name);
    return value.isEmpty() ? std::nullopt : std::optional(value);
  }
  // `expected` describes the type for the error message.
  template <class Type>
  std::optional<Type> take_as(const std::string& name, std::string_view what) {
    const std::optional<Var> value = take(name);
    if (!value) return std::nullopt;
    if (value->type() == typeid(Type)) return value->template extract<Type>();
    wrong(fmt::format("\"{}\" must be {}", name, what));
    return std::nullopt;
  }
  std::optional<std::string> text(const std::string& name) { return take_as<std::string>(name, "a string"); }
  std::optional<std::uint64_t> duration_ms(const std::string& name) {
    const std::optional<std::string> given = text(name);
    const std::optional<std::uint64_t> ms = given ? parse_duration_ms(*given) : std::nullopt;
    if (given && !ms)
      wrong(fmt::format("\"{}\" is {}, but must be a duration such as \"500ms\" or \"10m\"", name, quoted(*given)));
    return ms;
  }
  // Returns the member as JSON, or an empty string if it is absent.
  std::string value(const std::string& name) {
    const std::optional<Var> given = take(name);
    return given ? json::print(*given) : std::string();
  }
  void wrong(const std::string& what) {
    if (mistakes_.size() < mistakes_max) mistakes_.push_back(place_.empty() ? what : place_ + ": " + what);
  }

 private:
  const Poco::JSON::Object& from_;
  const std::string place_;
  std::vector<std::string>& mistakes_;
  std::vector<std::string> known_;
};

struct Written {
  Step step;
  std::optional<std::vector<std::string>> after;  // step names
};

Retry read_retry(const Poco::JSON::Object& from, const std::string& place,
                 std::vector<std::string>& mistakes) {
  Members members(from, place, mistakes);
  Retry retry;
  if (const auto attempts = members.take("max_attempts")) {
    const auto number = parse_number(attempts->isInteger() ? attempts->convert<std::string>() : "");
    if (!number || *number == 0 || *number > 1'000'000) members.wrong("\"max_attempts\" must be an integer from 1 to 1000000");
    retry.attempts = static_cast<std::uint32_t>(number.value_or(retry.attempts));
  }
  retry.first_pause_ms = members.duration_ms("first_pause").value_or(retry.first_pause_ms);
  retry.longest_pause_ms =
      members.duration_ms("longest_pause").value_or(std::max(retry.first_pause_ms, retry.longest_pause_ms));
  return retry;
}

Written read_step(const Poco::JSON::Object& from, std::size_t nth, std::vector<std::string>& mistakes) {
  const Var name = from.get("name");
  const std::string place = name.isString() ? fmt::format("step {}", quoted(name.extract<std::string>()))
                                            : fmt::format("step {}", nth + 1);
  Members members(from, place, mistakes);
  Written written;
  Step& step = written.step;
  step.name = members.text("name").value_or("");
  if (step.name.size() > 64) {
    members.wrong("\"name\" is longer than 64 characters");
    step.name.resize(64);
  }
  step.call = members.text("call").value_or("");
  step.compensate = members.text("compensate");
  if (step.compensate == "none") step.compensate = "";
  step.input = members.value("input");
  step.is_pivot = members.take_as<bool>("pivot", "true or false").value_or(false);
  if (const auto retry = members.take_as<Object>("retry", "an object"))
    step.retry = read_retry(**retry, place, mistakes);
  if (const auto after = members.take_as<Array>("after", "a list of names")) {
    written.after.emplace();
    for (const Var& each : **after) {
      if (each.isString()) {
        written.after->push_back(each.extract<std::string>());
      } else {
        members.wrong("\"after\" must be a list of names");
      }
    }
  }
  return written;
}

std::vector<Step> linked(std::vector<Written> written, std::vector<std::string>& mistakes) {
  std::vector<std::string> names;
  for (const Written& each : written) names.push_back(each.step.name);
  std::vector<Step> steps;
  for (std::size_t i = 0; i < written.size(); ++i) {
    Step& step = steps.emplace_back(std::move(written[i].step));
    if (!written[i].after) {
      if (i > 0) step.after = {i - 1};
      continue;
    }
    for (const std::string& name : *written[i].after) {
      const auto at = std::find(names.begin(), names.end(), name);
      if (mistakes.size() >= mistakes_max) return steps;
      if (at == names.end()) {
        mistakes.push_back(fmt::format("step {}: {}", quoted(step.name), no_such("step", name, names)));
      } else {
        step.after.push_back(static_cast<std::size_t>(at - names.begin()));
      }
    }
  }
  return steps;
}

}  // namespace

Result<Definition, std::vector<std::string>> read_list(const Poco::JSON::Object& from, std::uint64_t owner) {
  std::vector<std::string> mistakes;
  Definition list;
  list.owner = owner;
  {
    Members members(from, "", mistakes);
    list.name = members.text("name").value_or("");
    list.timeout_ms = members.duration_ms("timeout").value_or(list.timeout_ms);
    list.input = members.value("input");
    std::vector<Written> written;
    if (const auto steps = members.take_as<Array>("steps", "a list")) {
      if ((*steps)->size() > steps_max)
        members.wrong(fmt::format("the saga has {} steps, but the limit is {}", (*steps)->size(), steps_max));
      for (const Var& each : **steps) {
        if (written.size() == steps_max) break;
        if (each.type() == typeid(Object)) {
          written.push_back(read_step(*each.extract<Object>(), written.size(), mistakes));
        } else {
          members.wrong("\"steps\" must be a list of objects");
        }
      }
    }
    list.steps = linked(std::move(written), mistakes);
  }
  if (mistakes.empty()) mistakes = check(list);
  if (mistakes.empty()) {
    for (std::size_t i = 0; i < list.steps.size(); ++i) {
      for (std::string& each : check_references(list, i)) mistakes.push_back(std::move(each));
    }
  }
  if (const std::size_t bytes = list.bytes(); bytes > list_bytes_max)
    mistakes.push_back(fmt::format("the saga has {} bytes, but the limit is {}: pass large data by reference",
                                   bytes, list_bytes_max));
  if (!mistakes.empty()) return Failure{std::move(mistakes)};
  return list;
}

}  // namespace vow::sagas
