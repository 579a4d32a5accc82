#include "common/process/setting_values.h"

#include <algorithm>
#include <cctype>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"
#include "common/base/units.h"

namespace vow::config {
namespace {

std::string format_bounds(const ValueType& type, std::string (*format)(std::uint64_t)) {
  return fmt::format("{} to {}", format(type.min_value), format(type.max_value));
}

std::string format_count(std::uint64_t number) { return std::to_string(number); }

template <class T>
bool store(const std::optional<T>& value, Target target) {
  if (value) *std::get<T*>(target) = *value;
  return value.has_value();
}

bool assign_number(const ValueType& type, std::optional<std::uint64_t> number, Target target) {
  if (!number || *number < type.min_value || *number > type.max_value) return false;
  return store(number, target);
}

}  // namespace

std::string variable_name(std::string_view key) {
  std::string variable = "VOW_";
  for (const char c : key)
    variable += c == '.' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

bool assign(const ValueType& type, std::string_view text, Target target) {
  switch (type.kind) {
    case Kind::string:
      return store<std::string>(std::string(text), target);
    case Kind::boolean:
      return (text == "true" || text == "false") && store<bool>(text == "true", target);
    case Kind::count:
      return assign_number(type, parse_number(text), target);
    case Kind::size:
      return assign_number(type, parse_size_bytes(text), target);
    case Kind::duration:
      return assign_number(type, parse_duration_ms(text), target);
    case Kind::address:
      return store<Endpoint>(text.empty() && type.may_be_empty ? Endpoint() : parse_endpoint(text), target);
    case Kind::addresses:
      return store(parse_endpoints(text), target);
    case Kind::choice:
      return std::ranges::count(type.choices, text) > 0 && store<std::string>(std::string(text), target);
  }
  return false;
}

std::string allowed_values(const ValueType& type) {
  switch (type.kind) {
    case Kind::string:
      return "a string";
    case Kind::boolean:
      return "true or false";
    case Kind::count:
      return "an integer, " + format_bounds(type, format_count);
    case Kind::size:
      return "a size such as 64MB or 1GiB, " + format_bounds(type, format_size);
    case Kind::duration:
      return "a duration such as 250ms, 10s or 2h, " + format_bounds(type, format_duration);
    case Kind::address:
      return "an address such as 127.0.0.1:7400 or [::1]:7400";
    case Kind::addresses:
      return "addresses such as a:7401,b:7401,c:7401";
    case Kind::choice:
      return fmt::format("one of {}", fmt::join(type.choices, ", "));
  }
  return {};
}

}  // namespace vow::config
