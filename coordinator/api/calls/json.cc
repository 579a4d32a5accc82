#include "coordinator/api/calls/json.h"

#include <algorithm>

#include "common/base/strings.h"

namespace vow::api {
namespace {

template <class T>
const T* get_if(const json::Value& value) {
  return value.type() == typeid(T) ? &value.extract<T>() : nullptr;
}

}  // namespace

bool read_value(const Field&, const json::Value& from, bool& to) {
  if (const auto* unquoted = get_if<Unquoted>(from)) {
    to = unquoted->text != "false";
    return !to || unquoted->text.empty() || unquoted->text == "true";
  }

  const bool* const value = get_if<bool>(from);
  to = value != nullptr && *value;
  return value != nullptr;
}

bool read_value(const Field& field, const json::Value& from, std::int32_t& to) {
  std::int64_t number = 0;
  if (!read_value(field, from, number)) return false;
  to = static_cast<std::int32_t>(number);
  return to == number;
}

// Thrift has no unsigned type, so an `as_string` field keeps a uint64 in an i64 and may use all 64 bits.
bool read_value(const Field& field, const json::Value& from, std::int64_t& to) {
  if (const auto* number = get_if<Poco::Int64>(from)) {
    to = *number;
    return to >= 0 || !field.as_string;
  }

  std::optional<std::uint64_t> large;
  if (const auto* number = get_if<Poco::UInt64>(from)) large = *number;
  if (const auto* unquoted = get_if<Unquoted>(from)) large = parse_number(unquoted->text);
  if (const auto* text = get_if<std::string>(from); text && field.as_string) large = parse_number(*text);

  to = static_cast<std::int64_t>(large.value_or(0));
  return large && (to >= 0 || field.as_string);
}

bool read_value(const Field& field, const json::Value& from, std::string& to) {
  if (const auto* unquoted = get_if<Unquoted>(from))
    to = sanitize_utf8(unquoted->text);
  else if (field.is_json)
    to = json::print(from);
  else if (const auto* text = get_if<std::string>(from))
    to = *text;
  else
    return false;
  return true;
}

std::string describe_value(const json::Value& value) {
  if (const auto* text = get_if<std::string>(value)) return vow::quoted(*text);
  if (const auto* unquoted = get_if<Unquoted>(value)) return vow::quoted(unquoted->text);

  const auto* raw = get_if<json::Raw>(value);
  if (get_if<json::Object>(value) || (raw && raw->text.starts_with('{'))) return "an object";
  if (get_if<json::Array>(value) || (raw && raw->text.starts_with('['))) return "a list";
  if (raw && raw->text.find_first_of(".eE") != std::string::npos)
    return "a number with a fraction or an exponent";
  if (raw) return "a number that is out of range";
  return json::print(value);
}

bool has_only_known_fields(std::span<const Field> known, const json::Object& object, ValidationError& error) {
  std::vector<std::string> names;
  for (const Field& field : known) names.emplace_back(field.name);
  for (const auto& [name, value] : *object)
    if (std::ranges::count(names, name) == 0) return error.set(unknown_name_error("field", name, names));
  return true;
}

std::string encode_string(const Field& field, const std::string& text) {
  return field.is_json && !text.empty() ? json::value_or_string(text) : json::quote(text);
}

}  // namespace vow::api
