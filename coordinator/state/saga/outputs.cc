#include "coordinator/state/saga/outputs.h"

#include <algorithm>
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

// Returns an object with those of the paths that exist. An index becomes a member name, so references are
// unaffected.
std::string select_paths(const json::Text& value, const std::vector<std::string_view>& paths) {
  std::map<std::string_view, std::vector<std::string_view>> by_first_segment;
  for (const std::string_view path : paths) {
    if (path.empty()) return value.compact();
    const std::size_t dot = path.find('.');
    const std::string_view rest = dot == std::string_view::npos ? std::string_view() : path.substr(dot + 1);
    by_first_segment[path.substr(0, dot)].push_back(rest);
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
      continue;
    }
    // With leading zeros, many paths could select and scan the same element.
    const auto index = parse_number(segment);
    if (index && *index < elements.size() && segment == std::to_string(*index)) {
      json::add_member(object, segment, select_paths(elements[*index], rest));
    }
  }
  return object.empty() ? "{}" : object;
}

}  // namespace

StepOutput unusable_output(std::string_view reason) {
  // The replacement of invalid bytes lengthens the text, so it is cut again, between two characters.
  const std::string text = sanitize_utf8(reason.substr(0, max_output_error_bytes));
  const auto is_continuation = [](char c) { return (static_cast<unsigned char>(c) & 0xc0) == 0x80; };
  std::size_t size = std::min(text.size(), max_output_error_bytes);
  while (size < text.size() && is_continuation(text[size])) --size;

  StepOutput output(text.substr(0, size));
  output.is_unusable = true;
  return output;
}

StepOutput select_output(const Step& step, std::string_view body) {
  if (is_empty_body(body)) return {};
  const auto value = parse_body(body);
  if (!value) return unusable_output(value.error());

  const std::vector<std::string_view> paths(step.output.begin(), step.output.end());
  std::string output = paths.empty() ? value->compact() : select_paths(*value, paths);
  if (output.size() > max_output_bytes) {
    return unusable_output(fmt::format("its {} bytes exceed the limit of {}; select fields with \"output\"",
                                       output.size(), format_size(max_output_bytes)));
  }

  // The saga keeps the output, and is charged only for its size.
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

// All paths of "output" share one scan for each level.
std::size_t body_scans(const Step& step) {
  const auto dots = [](std::string_view path) {
    return static_cast<std::size_t>(std::ranges::count(path, '.'));
  };
  std::size_t levels = 0;
  for (const std::string& path : step.output) levels = std::max(levels, 1 + dots(path));

  const std::size_t condition_scans = step.reject_when ? 1 + dots(step.reject_when->reference) : 0;
  return 2 + levels + condition_scans;
}

std::string to_string(const Condition& condition) {
  return fmt::format("{} {} {}", condition.reference,
                     operator_names().at(static_cast<std::size_t>(condition.op)), condition.literal);
}

}  // namespace vow::sagas
