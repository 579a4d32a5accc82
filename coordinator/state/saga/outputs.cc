#include "coordinator/state/saga/outputs.h"

#include <map>
#include <vector>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/json/text.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {
namespace {

bool is_empty_body(std::string_view body) {
  return body.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

Result<json::Text, std::string> parse_body(std::string_view body) {
  if (is_empty_body(body)) return json::Text();
  const auto value = json::Text::parse(body);
  if (!value) return Failure{"the body is not JSON: " + value.error()};
  return *value;
}

// Returns an object with those of the paths that exist. An index becomes a member name, so references are unaffected.
std::string select_paths(const json::Text& value, const std::vector<std::string_view>& paths) {
  std::map<std::string_view, std::vector<std::string_view>> by_first_segment;
  for (const std::string_view path : paths) {
    if (path.empty()) return value.compact();
    const std::size_t dot = path.find('.');
    by_first_segment[path.substr(0, dot)].push_back(dot == std::string_view::npos ? std::string_view()
                                                                                  : path.substr(dot + 1));
  }
  // One pass finds all segments. The last of duplicate members wins, as in a reference.
  std::map<std::string, json::Text, std::less<>> found;
  for (auto& [member, child] : value.members()) {
    if (by_first_segment.contains(member)) found.insert_or_assign(std::move(member), child);
  }
  const std::vector<json::Text> elements = value.elements();
  std::string object;
  for (const auto& [segment, rest] : by_first_segment) {
    if (const auto it = found.find(segment); it != found.end()) {
      json::add_member(object, segment, select_paths(it->second, rest));
    } else if (const auto index = parse_number(segment); index && *index < elements.size()) {
      json::add_member(object, segment, select_paths(elements[*index], rest));
    }
  }
  return object.empty() ? "{}" : object;
}

}  // namespace

StepOutput unusable_output(std::string_view reason) {
  StepOutput output(sanitize_utf8(reason.substr(0, max_output_error_bytes)));
  output.is_unusable = true;
  return output;
}

StepOutput select_output(const Step& step, std::string_view body) {
  if (is_empty_body(body)) return {};
  const auto value = parse_body(body);
  if (!value) return unusable_output(value.error());
  const std::vector<std::string_view> paths(step.output.begin(), step.output.end());
  std::string output = paths.empty() ? value->compact() : select_paths(*value, paths);
  if (output.size() > max_output_bytes)
    return unusable_output(fmt::format("its {} bytes exceed the limit of {}; select fields with \"output\"",
                                       output.size(), format_size(max_output_bytes)));
  output.shrink_to_fit();
  return output;
}

Result<bool, std::string> is_rejected(const Step& step, std::string_view body) {
  if (!step.reject_when) return false;
  const auto reference = parse_reference(step.reject_when->reference);
  if (!reference) return Failure{reference.error()};
  const auto value = parse_body(body);
  if (!value) return Failure{value.error()};
  return evaluate_condition(*step.reject_when, follow(*value, *reference));
}

std::string to_string(const Condition& condition) {
  return fmt::format("{} {} {}", condition.reference,
                     operator_names().at(static_cast<std::size_t>(condition.op)), condition.literal);
}

}  // namespace vow::sagas
