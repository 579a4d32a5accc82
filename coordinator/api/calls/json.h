// JSON conversion for any IDL struct. Values are decoded from their text, without an intermediate tree.
#pragma once

#include <optional>
#include <variant>

#include "common/json/text.h"
#include "coordinator/api/calls/limits.h"

namespace vow::api {

// Path and query parameters.
using Parameters = std::vector<std::pair<std::string, std::string>>;

// The value of a parameter, which may represent either a number or a string.
struct Unquoted {
  std::string_view text;
};
using Input = std::variant<json::Text, Unquoted>;

// Requests are read strictly. A response may come from a newer server, so a lenient reader skips unknown
// fields, keeps the default for an unknown enumerator, and accepts lists of any length.
enum class ParseMode : std::uint8_t { strict, lenient };

// Each overload returns false if `from` has the wrong type.
[[nodiscard]] bool read_value(const Field& field, const Input& from, bool& to);
[[nodiscard]] bool read_value(const Field& field, const Input& from, std::int32_t& to);
[[nodiscard]] bool read_value(const Field& field, const Input& from, std::int64_t& to);
[[nodiscard]] bool read_value(const Field& field, const Input& from, std::string& to);
// Describes a value for an "expected ..., got ..." message.
[[nodiscard]] std::string describe_value(const Input& value);

// The next two functions return nullopt after setting `error`. The IDL bounds the size of their results.

// Returns the elements of a list. Its length is checked first.
[[nodiscard]] std::optional<std::vector<json::Text>> split_list(const Field& field, const Input& from,
                                                                ParseMode mode, ValidationError& error);
// Returns the value of each known field, if the object or the parameters have one.
[[nodiscard]] std::optional<std::vector<std::optional<Input>>> split_object(std::span<const Field> known,
                                                                            const Input& from,
                                                                            const Parameters& parameters,
                                                                            ParseMode mode,
                                                                            ValidationError& error);

template <ParseMode mode, class T>
bool read_field(const Field& field, const Input& from, T& to, ValidationError& error);

// Decodes a struct from an object and the parameters. Limits other than the length of lists are checked
// separately.
template <ParseMode mode = ParseMode::strict, class T>
bool from_json(const Input& from, T& to, ValidationError& error, const Parameters& parameters = {}) {
  const auto values = split_object(fields_of(to), from, parameters, mode, error);
  if (!values) return false;

  // The methods of `error` record the problem and return false. Its path is built while the recursion returns.
  auto next = values->begin();
  return fill_fields(to, [&](const Field& field, auto& member, auto mark_as_set) {
    const std::optional<Input>& value = *next++;
    if (!value) return !field.is_required || error.missing(field) || error.in_field(field);

    mark_as_set();
    return read_field<mode>(field, *value, member, error) || error.in_field(field);
  });
}

template <ParseMode mode, class T>
bool read_field(const Field& field, const Input& from, T& to, ValidationError& error) {
  if constexpr (std::is_enum_v<T>) {
    // Read an enum by name. A lenient reader keeps the default for an unknown one.
    std::string text;
    const bool is_text = read_value(field, from, text);
    for (const auto& [number, enum_name] : enum_names(to)) {
      if (!is_text || text != enum_name) continue;
      to = static_cast<T>(number);
      return true;
    }
    return (is_text && mode == ParseMode::lenient) ||
           error.expected(field.expected_element, describe_value(from));
  } else if constexpr (requires { read_value(field, from, to); }) {
    return read_value(field, from, to) || error.expected(field.expected_element, describe_value(from));
  } else if constexpr (is_list<T>) {
    const auto elements = split_list(field, from, mode, error);
    if (!elements) return false;

    for (const json::Text& element : *elements) {
      if (!read_field<mode>(field, element, to.emplace_back(), error)) return error.in_element(to.size() - 1);
    }
    return true;
  } else {
    return from_json<mode>(from, to, error);
  }
}

[[nodiscard]] std::string encode_string(const Field& field, const std::string& text);

template <class T>
void append_json(std::string& out, const T& value, const Field& field) {
  if constexpr (std::is_same_v<T, bool>) {
    out += value ? "true" : "false";
  } else if constexpr (std::is_enum_v<T>) {
    const auto it = enum_names(value).find(value);
    out += it == enum_names(value).end() ? std::to_string(value) : json::quote(it->second);
  } else if constexpr (std::is_integral_v<T>) {
    out += field.as_string ? json::quote(std::to_string(static_cast<std::uint64_t>(value)))
                           : std::to_string(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    out += encode_string(field, value);
  } else if constexpr (is_list<T>) {
    out += '[';
    for (const auto& element : value) {
      if (&element != &value.front()) out += ',';
      append_json(out, element, field);
    }
    out += ']';
  } else {
    out += '{';
    const std::size_t empty_size = out.size();
    visit_fields(value, [&](const Field& item, const auto& member, bool is_set) {
      if (!is_set && item.is_optional) return true;

      if (out.size() > empty_size) out += ',';
      out.append("\"").append(item.name).append("\":");
      append_json(out, member, item);
      return true;
    });
    out += '}';
  }
}

template <class T>
std::string to_json(const T& value) {
  std::string out;
  append_json(out, value, Field());
  return out;
}

}  // namespace vow::api
