#include "coordinator/api/calls/json.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::api {
namespace {

using Type = json::Text::Type;

// Returns null unless the input is JSON of this type.
const json::Text* as_json(const Input& input, Type type) {
  const auto* const text = std::get_if<json::Text>(&input);
  return text != nullptr && text->type() == type ? text : nullptr;
}

// Returns the value of a JSON number that is a negative 64-bit integer.
std::optional<std::int64_t> parse_negative(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number >= 0) return std::nullopt;
  return number;
}

std::string describe_number(std::string_view text) {
  if (text.find_first_of(".eE") != std::string_view::npos) return "a number with a fraction or an exponent";
  if (!parse_number(text) && !parse_negative(text)) return "a number that is out of range";
  return std::string(text);
}

std::string unknown_field_error(std::string_view name, std::span<const Field> known) {
  std::vector<std::string> names;
  for (const Field& field : known) names.emplace_back(field.name);
  return unknown_name_error("field", std::string(name), names);
}

}  // namespace

bool read_value(const Field&, const Input& from, bool& to) {
  if (const auto* unquoted = std::get_if<Unquoted>(&from)) {
    to = unquoted->text != "false";
    return !to || unquoted->text.empty() || unquoted->text == "true";
  }

  const json::Text* const value = as_json(from, Type::boolean);
  to = value != nullptr && value->view() == "true";
  return value != nullptr;
}

bool read_value(const Field& field, const Input& from, std::int32_t& to) {
  std::int64_t number = 0;
  if (!read_value(field, from, number)) return false;
  to = static_cast<std::int32_t>(number);
  return to == number;
}

// Thrift has no unsigned type, so an `as_string` field keeps a uint64 in an i64 and may use all 64 bits.
bool read_value(const Field& field, const Input& from, std::int64_t& to) {
  const json::Text* const number = as_json(from, Type::number);
  if (const auto negative = number != nullptr ? parse_negative(number->view()) : std::nullopt) {
    to = *negative;
    return !field.as_string;
  }

  std::optional<std::uint64_t> value;
  if (number != nullptr) value = parse_number(number->view());
  if (const auto* unquoted = std::get_if<Unquoted>(&from)) value = parse_number(unquoted->text);
  if (const auto* text = as_json(from, Type::string); text && field.as_string)
    value = parse_number(text->to_string());

  to = static_cast<std::int64_t>(value.value_or(0));
  return value && (to >= 0 || field.as_string);
}

bool read_value(const Field& field, const Input& from, std::string& to) {
  if (const auto* unquoted = std::get_if<Unquoted>(&from)) {
    to = sanitize_utf8(unquoted->text);
    return true;
  }

  const auto& text = std::get<json::Text>(from);
  const bool is_string = text.type() == Type::string;
  if (!is_string && !field.is_json) return false;

  // A string is quoted again, so that unnecessary escapes do not count towards the limit on its size.
  to = text.to_string();
  if (is_string && field.is_json) to = json::quote(to);
  return true;
}

std::string describe_value(const Input& value) {
  if (const auto* unquoted = std::get_if<Unquoted>(&value)) return vow::quoted(unquoted->text);

  const auto& text = std::get<json::Text>(value);
  if (text.type() == Type::string) return vow::quoted(text.to_string());
  if (text.type() == Type::object) return "an object";
  if (text.type() == Type::array) return "a list";
  if (text.type() == Type::number) return describe_number(text.view());
  return std::string(text.view());
}

std::optional<std::vector<json::Text>> split_list(const Field& field, const Input& from, ParseMode mode,
                                                  ValidationError& error) {
  const json::Text* const list = as_json(from, Type::array);
  if (list == nullptr) {
    error.expected(field.expected, describe_value(from));
    return std::nullopt;
  }

  // Each element takes at least two bytes, so a short list needs no counting.
  const bool may_be_too_long = mode == ParseMode::strict && list->view().size() / 2 > field.count;
  if (const std::size_t count = may_be_too_long ? list->child_count() : 0; count > field.count) {
    error.expected(field.expected, std::to_string(count) + " elements");
    return std::nullopt;
  }
  return list->elements();
}

std::optional<std::vector<std::optional<Input>>> split_object(std::span<const Field> known, const Input& from,
                                                              const Parameters& parameters, ParseMode mode,
                                                              ValidationError& error) {
  const json::Text* const object = as_json(from, Type::object);
  if (object == nullptr) {
    error.expected("an object", describe_value(from));
    return std::nullopt;
  }

  std::vector<std::optional<Input>> values(known.size());
  const bool is_strict = mode == ParseMode::strict;
  const auto add = [&](std::string_view name, const Input& value) {
    if (error.is_set()) return;

    const auto field = std::ranges::find(known, name, &Field::name);
    if (field == known.end()) {
      if (is_strict) error.set(unknown_field_error(name, known));
      return;
    }

    // Another parser might keep either value of a duplicate.
    std::optional<Input>& slot = values[static_cast<std::size_t>(field - known.begin())];
    if (slot && is_strict) error.set(fmt::format("{}: specified more than once", vow::quoted(name)));
    slot = value;
  };

  object->visit_members(add);
  for (const auto& [name, text] : parameters) add(name, Unquoted{text});
  if (error.is_set()) return std::nullopt;
  return values;
}

std::string encode_string(const Field& field, const std::string& text) {
  return field.is_json && !text.empty() ? json::value_or_string(text) : json::quote(text);
}

}  // namespace vow::api
