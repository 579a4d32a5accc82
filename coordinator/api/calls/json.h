// JSON conversion for any IDL struct.
#pragma once

#include "common/json/json.h"
#include "coordinator/api/calls/limits.h"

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
[[nodiscard]] std::string describe_value(const json::Value& value);
[[nodiscard]] bool has_only_known_fields(std::span<const Field> known, const json::Object& object,
                                         ValidationError& error);
[[nodiscard]] std::string encode_string(const Field& field, const std::string& text);

// The longest list that any request may have. Requests are converted one array or object at a time, and the
// counts in the IDL bound the resulting structs, so this limit bounds the memory of decoding.
inline constexpr std::size_t max_request_children = 10'000;

// Requests are read strictly. A response may come from a newer server, so a lenient reader skips unknown
// fields, keeps the default for an unknown enumerator, and accepts lists of any length.
enum class ParseMode : std::uint8_t { strict, lenient };

// Decodes any value that fits `to`; limits are checked separately. Pass Field() for a top-level struct.
// Only lists and structs are expanded, so a field that holds JSON receives a json::Raw value unchanged.
template <ParseMode mode = ParseMode::strict, class T>
bool from_json(const Field& field, const json::Value& from, T& to, ValidationError& error) {
  // The methods of `error` record the problem and return false, so `ok || error.expected(...)` yields `ok`.
  constexpr bool is_strict = mode == ParseMode::strict;
  [[maybe_unused]] constexpr std::size_t max_children = is_strict ? max_request_children : json::any_size;
  if constexpr (std::is_enum_v<T>) {
    // Read an enum by name. A lenient reader keeps the default for an unknown one.
    std::string text;
    const bool is_text = read_value(field, from, text);
    for (const auto& [number, enum_name] : enum_names(to)) {
      if (!is_text || text != enum_name) continue;
      to = static_cast<T>(number);
      return true;
    }
    return (is_text && !is_strict) || error.expected(field.expected_element, describe_value(from));
  } else if constexpr (requires { read_value(field, from, to); }) {
    return read_value(field, from, to) || error.expected(field.expected_element, describe_value(from));
  } else if constexpr (is_list<T>) {
    // Read a list. Its length is checked before any element is decoded.
    json::Value expanded;
    if (const auto result = json::expand(from, expanded, max_children); !result)
      return error.expected(field.expected, result.error());
    if (expanded.type() != typeid(json::Array)) return error.expected(field.expected, describe_value(from));
    const json::Array& list = expanded.extract<json::Array>();
    if (is_strict && list->size() > field.count)
      return error.expected(field.expected, std::to_string(list->size()) + " elements");
    for (const json::Value& item : *list)
      if (!from_json<mode>(field, item, to.emplace_back(), error)) return error.in_element(to.size() - 1);
    return true;
  } else {
    // Read a struct. The path of an error is built while the recursion returns.
    json::Value expanded;
    if (const auto result = json::expand(from, expanded, max_children); !result)
      return error.set(result.error());
    if (expanded.type() != typeid(json::Object)) return error.expected("an object", describe_value(from));
    const json::Object& object = expanded.extract<json::Object>();
    if (is_strict && !has_only_known_fields(fields_of(to), object, error)) return false;
    return fill_fields(to, [&](const Field& item, auto& inner, auto mark_as_set) {
      const std::string name(item.name);
      if (!object->has(name)) return !item.is_required || error.missing(item) || error.in_field(item);
      mark_as_set();
      return from_json<mode>(item, object->get(name), inner, error) || error.in_field(item);
    });
  }
}

template <class T>
std::string to_json(const T& value, const Field& field = {}) {
  std::string inner;  // elements or members
  if constexpr (std::is_same_v<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::is_enum_v<T>) {
    const auto it = enum_names(value).find(value);
    return it == enum_names(value).end() ? std::to_string(value) : encode_string(field, it->second);
  } else if constexpr (std::is_integral_v<T>) {
    if (field.as_string) return encode_string(field, std::to_string(static_cast<std::uint64_t>(value)));
    return std::to_string(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    return encode_string(field, value);
  } else if constexpr (is_list<T>) {
    for (const auto& item : value) inner.append(inner.empty() ? "" : ",").append(to_json(item, field));
    return '[' + inner + ']';
  } else {
    visit_fields(value, [&](const Field& item, const auto& member, bool is_set) {
      if (is_set || !item.is_optional)
        inner.append(inner.empty() ? "\"" : ",\"")
            .append(item.name)
            .append("\":")
            .append(to_json(member, item));
      return true;
    });
    return '{' + inner + '}';
  }
}

}  // namespace vow::api
