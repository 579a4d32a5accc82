// JSON conversion for any IDL struct.
#pragma once

#include "coordinator/api/calls/limits.h"
#include "coordinator/common/json/json.h"

namespace vow::api {

// A path or query parameter, which may represent either a number or a string.
struct Unquoted {
  std::string text;
};

// Each overload returns false if `from` has the wrong type.
[[nodiscard]] bool read_value(const Field& field, const json::Value& from, bool& to);
[[nodiscard]] bool read_value(const Field& field, const json::Value& from, std::int32_t& to);
[[nodiscard]] bool read_value(const Field& field, const json::Value& from, std::int64_t& to);
[[nodiscard]] bool read_value(const Field& field, const json::Value& from, std::string& to);
// Describes a value for an "expected ..., got ..." message.
[[nodiscard]] std::string shown(const json::Value& value);
[[nodiscard]] bool has_only(std::span<const Field> known, const json::Object& object, Mistake& mistake);
[[nodiscard]] std::string text_as_json(const Field& field, const std::string& text);

// Requests are read strictly. A response may come from a newer server, so a lenient reader skips unknown fields,
// keeps the default for an unknown enumerator, and accepts lists of any length.
enum class Reading : std::uint8_t { strict, lenient };

// Decodes any value that fits `to`; limits are checked separately. Pass Field() for a top-level struct.
template <Reading reading = Reading::strict, class T>
bool from_json(const Field& field, const json::Value& from, T& to, Mistake& mistake) {
  constexpr bool is_strict = reading == Reading::strict;
  if constexpr (std::is_enum_v<T>) {
    std::string text;
    const bool is_text = read_value(field, from, text);
    for (const auto& [number, word] : enum_names(to)) {
      if (!is_text || text != word) continue;
      to = static_cast<T>(number);
      return true;
    }
    return (is_text && !is_strict) || mistake.expected(field.expected_element, shown(from));
  } else if constexpr (requires { read_value(field, from, to); }) {
    return read_value(field, from, to) || mistake.expected(field.expected_element, shown(from));
  } else if constexpr (is_list<T>) {
    if (from.type() != typeid(json::Array)) return mistake.expected(field.expected, shown(from));
    const json::Array& list = from.extract<json::Array>();
    if (is_strict && list->size() > field.count)
      return mistake.expected(field.expected, std::to_string(list->size()) + " elements");
    for (const json::Value& each : *list)
      if (!from_json<reading>(field, each, to.emplace_back(), mistake))
        return mistake.in_element(to.size() - 1);
    return true;
  } else {
    if (from.type() != typeid(json::Object)) return mistake.expected("an object", shown(from));
    const json::Object& object = from.extract<json::Object>();
    if (is_strict && !has_only(fields_of(to), object, mistake)) return false;
    return fill_fields(to, [&](const Field& each, auto& inner, auto mark_as_set) {
      const std::string name(each.name);
      if (!object->has(name)) return !each.is_required || mistake.missing(each) || mistake.in(each);
      mark_as_set();
      return from_json<reading>(each, object->get(name), inner, mistake) || mistake.in(each);
    });
  }
}

template <class T>
std::string to_json(const T& value, const Field& field = {}) {
  std::string inner;  // elements or members
  if constexpr (std::is_same_v<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::is_enum_v<T>) {
    const auto word = enum_names(value).find(value);
    return word == enum_names(value).end() ? std::to_string(value) : text_as_json(field, word->second);
  } else if constexpr (std::is_integral_v<T>) {
    if (field.as_string) return text_as_json(field, std::to_string(static_cast<std::uint64_t>(value)));
    return std::to_string(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    return text_as_json(field, value);
  } else if constexpr (is_list<T>) {
    for (const auto& each : value) inner.append(inner.empty() ? "" : ",").append(to_json(each, field));
    return '[' + inner + ']';
  } else {
    visit_fields(value, [&](const Field& each, const auto& member, bool is_set) {
      if (is_set || !each.is_optional)
        inner.append(inner.empty() ? "\"" : ",\"")
            .append(each.name)
            .append("\":")
            .append(to_json(member, each));
      return true;
    });
    return '{' + inner + '}';
  }
}

}  // namespace vow::api
