#include "coordinator/state/saga/parser/object_reader.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "coordinator/state/saga/references.h"

namespace vow::sagas {

ObjectReader::ObjectReader(const json::Text& source, const ObjectReader& parent, std::string_view name)
    : ObjectReader(source,
                   fmt::format("{}{}\"{}\"", parent.location_, parent.location_.empty() ? "" : ", ", name),
                   parent.errors_) {}

ObjectReader::~ObjectReader() {
  for (const auto& member : members_) {
    if (errors_.size() >= max_errors) return;
    if (std::ranges::find(known_, member.first) != known_.end()) continue;
    const std::vector<std::string> known_names(known_.begin(), known_.end());
    add_error(unknown_name_error("member", member.first, known_names));
  }
}

std::optional<json::Text> ObjectReader::get_any(std::string_view name) {
  known_.push_back(name);

  std::optional<json::Text> result;
  for (const auto& [member_name, value] : members_) {
    if (member_name != name) continue;
    if (result) add_error(fmt::format("duplicate member \"{}\"", name));
    result = value;
  }
  return result;
}

std::optional<json::Text> ObjectReader::get(std::string_view name) {
  const std::optional<json::Text> value = get_any(name);
  return value && value->type() != json::Text::Type::null ? value : std::nullopt;
}

std::optional<json::Text> ObjectReader::get(std::string_view name, json::Text::Type type,
                                            std::string_view expected) {
  const std::optional<json::Text> value = get(name);
  if (!value || value->type() == type) return value;
  add_type_error(name, expected);
  return std::nullopt;
}

std::optional<std::string> ObjectReader::get_string(std::string_view name) {
  const std::optional<json::Text> value = get(name, json::Text::Type::string, "a string");
  return value ? std::optional(value->to_string()) : std::nullopt;
}

std::optional<std::vector<std::string>> ObjectReader::get_strings(std::string_view name,
                                                                  std::string_view expected,
                                                                  std::size_t max_count) {
  const std::optional<json::Text> list = get(name, json::Text::Type::array, expected);
  if (!list) return std::nullopt;

  const std::vector<json::Text> elements = list->elements();
  if (elements.size() > max_count) {
    add_error(fmt::format("\"{}\" has {} elements, but the limit is {}", name, elements.size(), max_count));
    return std::nullopt;
  }

  std::vector<std::string> strings;
  for (const json::Text& element : elements) {
    if (element.type() != json::Text::Type::string) {
      add_type_error(name, expected);
      return std::nullopt;
    }
    strings.push_back(element.to_string());
  }
  return strings;
}

std::optional<std::uint64_t> ObjectReader::get_duration_ms(std::string_view name) {
  const std::optional<json::Text> value = get(name, json::Text::Type::string, "a string");
  return value ? to_duration_ms(name, *value) : std::nullopt;
}

std::string ObjectReader::get_json(std::string_view name) {
  const std::optional<json::Text> value = get(name);
  return value ? value->compact() : std::string();
}

std::optional<std::uint64_t> ObjectReader::to_duration_ms(std::string_view name, const json::Text& value) {
  const std::string text = value.to_string();
  const std::optional<std::uint64_t> ms = parse_duration_ms(text);
  if (ms && *ms <= max_duration_ms) return ms;
  add_error(fmt::format("\"{}\" is {}, but must be {}", name, vow::quoted(text),
                        ms ? "at most 3650d" : "a duration such as \"500ms\" or \"10m\""));
  return std::nullopt;
}

void ObjectReader::add_error(std::string_view message) {
  if (errors_.size() < max_errors)
    errors_.push_back(fmt::format("{}{}{}", location_, location_.empty() ? "" : ": ", message));
}

void ObjectReader::add_type_error(std::string_view name, std::string_view expected) {
  add_error(fmt::format("\"{}\" must be {}", name, expected));
}

}  // namespace vow::sagas
